import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'
import { NODE_HEADER } from '../../src/core/headers.ts'
import { HINTS_HEADER, SOURCE_HEADER } from '../../src/core/query/words.ts'
import { run } from './in-process.ts'

export type Answer = object | string | readonly [status: number, body: string, headers?: object]

const HEADERS = { [NODE_HEADER]: 'node', [SOURCE_HEADER]: 'index', [HINTS_HEADER]: '[]' }

/** Runs a command against a server that gives these answers in turn, and then the last one again. */
export async function ran(command: string, ...answers: Answer[]) {
  const asked: string[] = []
  const server = createServer((request, response) => {
    void text(request).then((sent) => {
      const answer = answers[asked.length] ?? answers.at(-1) ?? {}
      const isProbe = /^\/_skerry\/(node|events\/-)$/.test(request.url!)
      if (!isProbe)
        asked.push(`${request.method} ${decodeURIComponent(request.url!)} ${sent}`.trim())
      const isWhole = Array.isArray(answer) && typeof answer[0] === 'number'
      const json = typeof answer === 'string' ? answer : JSON.stringify(answer)
      const [status, body, headers] = (isWhole ? answer : [200, json]) as [number, string, object?]
      const own = status === 200 && HEADERS
      response.writeHead(status, { ...own, ...headers }).end(body)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const { code, stdout, stderr } = await run(command.split(' '), { SKERRY_URL: url })
  const lines = stdout.split('\n').map((line) => line.replace(/ {2,}|\t/g, ' | ').trim())
  return { code, asked, stderr, lines: lines.filter((line) => line !== '') }
}
