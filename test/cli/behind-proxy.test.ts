import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, request, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { releasedBuild } from '../released/builds.ts'
import { listening } from '../released/stored.ts'
import { runningNode } from '../server/running.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

const LIST = 'list articles/* --where tags:keys:has:green'
const SEARCH = 'count articles/* --search tea --search-fields name'
const DELETE = 'delete articles/* --where tags:keys:has:green'
const MERGE = 'import ENTRIES'
const REPLACE = 'import TABLE --into articles/*'

/** Runs a command, with a small file in the place of ENTRIES or TABLE. */
function runAt(url: string, command: string) {
  const files: Record<string, string> = {
    ENTRIES: '{"path":"articles/pot","created":1,"updated":0,"data":{}}\n',
    TABLE: 'id,name\ncup,Cup\n',
  }
  const args = command.split(' ').map((word) => {
    if (files[word] === undefined) return word
    const file = join(scratchDir(), word === 'TABLE' ? 'table.csv' : 'entries.ndjson')
    writeFileSync(file, files[word])
    return file
  })
  return run([...args, '--url', url])
}

async function served(listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function releasedNode() {
  const { createServer } = await releasedBuild('c1dcbf44')
  return listening(createServer({ port: 0, memory: true }))
}

test.each([
  ['this release', () => runningNode()],
  ['0.9.0', releasedNode],
])('the commands work at a node of %s, behind a proxy for their routes alone', async (_, start) => {
  const node = await start()
  await node.state.set('articles/tea', { tags: { green: true } })
  await node.state.set('articles/cup', { name: 'Mug' })
  const proxy = await served((asked, response) => {
    const { url = '', method, headers } = asked
    if (!/^\/(articles|_skerry\/(node|batch|import|compare))\b/.test(url))
      return void response.writeHead(404).end()
    asked.pipe(
      request(node.url + url, { method, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
      ),
    )
  })
  for (const command of [LIST, SEARCH, DELETE, MERGE, REPLACE])
    expect(await runAt(proxy, command), command).toMatchObject({ code: 0 })
  expect((await node.state.keys()).sort()).toEqual(['articles/cup', 'articles/pot'])
  expect((await node.state.get('articles/cup'))?.data).toMatchObject({ name: 'Cup' })
})
