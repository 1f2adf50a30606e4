import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createServer } from '../../src/index.ts'
import { sendAll } from '../../src/server/http/ending.ts'
import { sendPieces } from '../../src/server/rest/compression.ts'

type Send = (request: FastifyRequest, reply: FastifyReply, pieces: AsyncIterable<string>) => unknown

const pieces: Send = (_request, reply, all) => sendPieces(reply, all)

const WAYS: [way: string, Send, headers: Record<string, string>][] = [
  ['a list', pieces, { 'accept-encoding': 'identity' }],
  ['a compressed list', pieces, { 'accept-encoding': 'gzip' }],
  ['a download', sendAll, {}],
  ['a download with an end marker', sendAll, { 'x-skerry-end': 'end' }],
]

/** Begins to read an endless response, whose source fails on request. */
async function reading(send: Send, headers: Record<string, string>) {
  const source = { failure: undefined as Error | undefined, hasEnded: false }
  async function* endless(): AsyncGenerator<string> {
    try {
      while (source.failure === undefined)
        yield await new Promise((resolve) => setImmediate(resolve, `${Math.random()}`.repeat(1000)))
      throw source.failure
    } finally {
      source.hasEnded = true
    }
  }
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const node = await createServer({ port: 0, memory: true, logger })
  onTestFinished(() => node.close())
  node.use({
    name: 'endless',
    routes: (app) => void app.get('/_endless', (request, reply) => send(request, reply, endless())),
  })
  await node.listen()
  const [response] = (await once(
    get(`${node.url}/_endless`, { headers, agent: false }),
    'response',
  )) as [IncomingMessage]
  return { source, logger, response: response.on('error', () => undefined) }
}

test.each(WAYS)('%s whose source fails is aborted, and the error is logged', async (_, ...way) => {
  const { source, logger, response } = await reading(...way)
  source.failure = new Error('the disk failed')
  await expect(response.toArray()).rejects.toThrow('aborted')
  const about = { url: '/_endless', err: { cause: source.failure } }
  expect(logger.error.mock.calls).toMatchObject([[about, 'a request failed']])
})

test.each(WAYS)('%s whose caller leaves ends its source, and logs no error', async (_, ...way) => {
  const { source, logger, response } = await reading(...way)
  response.destroy()
  await expect.poll(() => source.hasEnded).toBe(true)
  expect(logger.error).not.toHaveBeenCalled()
})
