import { once } from 'node:events'
import { createServer, type RequestListener, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { gzipSync } from 'node:zlib'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type WebSocket, WebSocketServer } from 'ws'
import { peerClient } from '../../../src/features/pivot/server/client.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

const GZIP = { 'content-encoding': 'gzip' }
const VERSION = '{"snapshot":true,"version":"1f","data":{}}'

/** Starts a server on loopback, and a client for it. */
async function serving(listener: RequestListener = () => undefined, env?: VirtualEnv) {
  const server = createServer(listener)
  const sockets = new WebSocketServer({ server })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const client = peerClient(env && { env })
  onTestFinished(async () => {
    await client.close()
    for (const socket of sockets.clients) socket.terminate()
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  })
  const get = (maxBytes: number, timeoutMs = 600_000) =>
    client.request({ method: 'GET', url, timeoutMs, maxBytes })
  const accepted = async () => ((await once(sockets, 'connection')) as [WebSocket])[0]
  return { server, sockets, client, url, get, accepted }
}

test.each([true, false])('an answer is limited by its plain size (gzip: %s)', async (isPacked) => {
  const body = 'x'.repeat(1000)
  const { get } = await serving(({ headers }, response) => {
    if (!isPacked) response.end(body)
    else if (headers['accept-encoding'] !== 'gzip') response.end('not asked for')
    else response.writeHead(200, GZIP).end(gzipSync(body))
  })
  expect(await get(1000)).toEqual({ status: 200, body })
  await expect(get(999)).rejects.toThrow('longer than 999 bytes')
})

test('a compressed answer that breaks off fails, and one that is too long loses its connection', async () => {
  const packed = gzipSync('x'.repeat(1000))
  const ended: Promise<unknown>[] = []
  const { get } = await serving((_request, response) => {
    const isFirst = ended.push(once(response, 'close')) === 1
    response.writeHead(200, GZIP).write(packed.subarray(0, -4), () => isFirst && response.destroy())
  })
  await expect(get(1000)).rejects.toThrow(/closed|terminated|aborted/)
  await expect(get(999)).rejects.toThrow('longer than')
  await ended[1]
})

test('a request without an answer ends at its time limit, or when the client is closed', async () => {
  const { server, client, get } = await serving()
  const waiting = expect(get(1)).rejects.toThrow('the node is stopping')
  await once(server, 'request')
  await expect(get(1, 1)).rejects.toThrow(/timeout/)
  await client.close().then(() => waiting)
})

test.each([
  ['keeps', () => 1, ['1', '1', '1']],
  ['forgets', (sockets: number) => sockets, ['~3', '~3', '~6']],
])(
  'the id of a Go server that %s versions says whether only a restart changes it',
  async (_, versionOf, ids) => {
    const { sockets, client, url } = await serving()
    const opened: WebSocket[] = []
    sockets.on('connection', (socket) =>
      socket.send(VERSION.replace('1f', `${versionOf(opened.push(socket))}`)),
    )
    const names = [await client.processAt!(url), await client.processAt!(url)]
    opened[2]!.terminate()
    expect([...names, await client.processAt!(url)]).toEqual(ids)
    await Promise.all([once(opened[5]!, 'close'), client.close()])
  },
)

test('a socket that is being opened when the client is closed does not stay', async () => {
  const { client, url, accepted } = await serving()
  const [name, socket] = [client.processAt!(url), await accepted()]
  const closed = once(socket, 'close')
  await client.close()
  socket.send(VERSION)
  expect(await name).toBeUndefined()
  await closed
})

test('a server that reports no version is known by a socket to its clock, and the other one ends', async () => {
  const { sockets, client, url } = await serving()
  const closed = new Map<string | undefined, Promise<unknown>>()
  sockets.on('connection', (socket, request) => {
    closed.set(request.url, once(socket, 'close'))
    socket.send('1767225600000000000')
  })
  const name = await client.processAt!(url)
  await closed.get('/skerry/process')
  expect([...[...closed.keys()].slice(1), await client.processAt!(url)]).toEqual([
    '/skerry/process',
    '/',
    name,
  ])
  expect(name).toMatch(/^~/)
})

test.each([
  ['a slow answer', 0, 20_000, 20_000, true],
  ['a slow request', 100_000, 1, 9_000, true],
  ['an answer that trickles', 0, 1, 20_000, false],
  ['an answer that stalls', 0, 50_000, 30_000, false],
])('bytes that move extend the time limit: %s', async (...[, sent, piece, pauseMs, arrives]) => {
  const env = new VirtualEnv()
  const { server, client, url } = await serving(undefined, env)
  const body = 'x'.repeat(sent)
  const asked = client.request({ method: 'POST', url, body, timeoutMs: 30_000, maxBytes: 1e6 })
  const outcome = asked.then(({ body }) => body.length, String)
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
  const timers = vi.spyOn(env, 'setTimer')
  env.advance(sent)
  for (let n = 0; n < 2; n++) {
    const read = new Promise<void>((resolve) =>
      timers.mockImplementationOnce((...given) => (resolve(), env.setTimer(...given))),
    )
    response.write('x'.repeat(piece))
    await Promise.race([read, outcome])
    env.advance(pauseMs)
  }
  response.end()
  expect(await outcome).toEqual(arrives ? 2 * piece : expect.stringContaining('timeout'))
})
