import { once } from 'node:events'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { END_HEADER } from '../../src/core/headers.ts'
import type { Server } from '../../src/index.ts'
import { versionKey } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { Caller } from '../rules/caller.ts'
import { runningNode } from './running.ts'
import { openVolume } from '../support/volume.ts'

async function ask({ url }: Server, request: string, body?: string | Uint8Array, headers = {}) {
  const [method, target] = request.split(' ')
  const response = await fetch(`${url}${target}`, { method, body, headers })
  const text = await response.text()
  return {
    status: response.status,
    text,
    code: /"code":"SKERRY_(\w+)"/.exec(text)?.[1],
    headers: response.headers,
  }
}

/** A live socket with all messages that it has received after the greeting. */
async function live(node: Server) {
  const { socket } = await new Caller(node, '').open('/_skerry/live?protocol=2')
  const heard: string[] = []
  socket.on('message', (message: Buffer) => heard.push(message.toString()))
  const hears = (text: string) => expect.poll(() => heard.join(), { interval: 5 }).toContain(text)
  return { socket, heard, hears, send: (request: object) => socket.send(JSON.stringify(request)) }
}

test('malformed requests are refused with their code', async () => {
  const node = await runningNode({ keys: ['a/*'] })
  const line = '{"path":"a/1","created":1,"data":1}\n'
  for (const [code, ...request] of [
    ['RANGE_INVALID', 'GET /_skerry/changes?since=x'],
    ['RANGE_INVALID', 'GET /_skerry/changes?after=-1'],
    ['PATH_RESERVED', 'GET /metrics/*'],
    ['REQUEST_INVALID', 'GET /_skerry/export', undefined, { [END_HEADER]: 'two words' }],
    ['IMPORT_INVALID', 'POST /_skerry/import', line.repeat(10_001)],
    ['IMPORT_INVALID', 'POST /_skerry/import', line.replace('"data"', '"by":1,"data"')],
    ['REQUEST_INVALID', 'POST /_skerry/forget', '"node"'],
    ['BATCH_INVALID', 'POST /_skerry/batch', '[{"op":"delete"}]'],
    ['JSON_INVALID', 'POST /_pivot/pivot/a/1'],
    ['JSON_INVALID', 'POST /_pivot/pivot/a/1', Buffer.from('{"data":"\xff"}', 'latin1')],
    ['JSON_INVALID', 'POST /_pivot/pivot/a/1', '{"created":-1,"data":1}'],
    ['REQUEST_INVALID', 'DELETE /_pivot/pivot/a/1/-1'],
  ] satisfies [string, string, (string | Buffer)?, object?][])
    expect((await ask(node, ...(request as [string]))).code, request[0]).toBe(code)
  expect(await node.state.keys()).toEqual([])
})

test('an export has one line for an entry with line breaks', async () => {
  const node = await runningNode()
  await node.state.text.set('a', '[1,\r\n2]')
  expect((await ask(node, 'GET /_skerry/export')).text).toMatch(/^.*"data":\[1, {2}2\]\}\n$/)
})

test('the origin * lets any page in, with the headers that it asks for', async () => {
  const origin = 'https://any.example'
  const open = await runningNode({ allowedOrigins: ['*'], insecure: true })
  const closed = await runningNode()
  const asked = {
    origin,
    'access-control-request-method': 'PATCH',
    'access-control-request-headers': 'if-match',
  }
  expect(
    Object.fromEntries((await ask(open, 'OPTIONS /a', undefined, asked)).headers),
  ).toMatchObject({
    'access-control-allow-origin': origin,
    'access-control-allow-methods': 'PATCH',
    'access-control-allow-headers': 'if-match',
    vary: 'origin',
  })
  expect((await ask(open, 'OPTIONS /a', undefined, { origin })).status).toBe(405)
  expect((await ask(closed, 'HEAD /healthz', undefined, { origin })).status).toBe(200)
})

test('a stopping node is healthy but not ready, and accepts no requests', async () => {
  const node = await runningNode()
  let found: unknown[] = []
  node.onClose('stopping', async () => {
    const answers = await Promise.all(
      ['/healthz', '/readyz', '/a'].map((path) => ask(node, `GET ${path}`)),
    )
    await node.drain(3_600_000)
    found = answers.map(({ status }) => status)
  })
  await node.close()
  expect(found).toEqual([200, 503, 503])
})

test('a node reports its full disk in the readiness check, and lists its damaged entries', async () => {
  let damaged!: (key: string) => void
  const engine = Object.assign(new MemoryEngine(), {
    trouble: undefined as { kind: 'full'; why: string } | undefined,
    watchDamage: (listener: typeof damaged) => void (damaged = listener),
  })
  const node = await runningNode({
    memory: undefined,
    store: { openVolume, open: (env, given) => LocalStore.open(engine, env, given) },
  })
  damaged(versionKey('a'))
  for (const write of [node.state.patch('a', {}), node.state.set('a', 1, { ifNoneMatch: '*' })])
    await expect(write).rejects.toMatchObject({ code: 'SKERRY_ENTRY_DAMAGED' })
  expect(node.status()).toMatchObject({ damagedCount: 1, damaged: ['a'] })
  await node.state.set('a', 1)
  engine.trouble = { kind: 'full', why: 'no space' }
  expect((await ask(node, 'GET /readyz')).code).toBe('STORE_FULL')
  expect(node.status()).toMatchObject({ damagedCount: 0, ready: false, diskError: 'no space' })
})

describe('a live socket', () => {
  test('has at most 1,000 watches, and one more after an unwatch', async () => {
    const node = await runningNode()
    const { send, hears } = await live(node)
    for (let id = 1; id <= 1001; id++) send({ id, op: 'watch', path: 'a' })
    await hears('1001\n{"error":{"code":"SKERRY_SUBSCRIPTIONS_FULL"')
    send({ id: 1, op: 'unwatch' })
    for (const id of [2, 1002]) send({ id, op: 'watch', path: 'a' })
    await hears('1002\n{"result":null}')
    expect(node.state.text.subscribers).toBe(1000)
  })

  test('is notified that its watch has ended when the store cannot be read', async () => {
    const node = await runningNode()
    const { send, hears } = await live(node)
    vi.spyOn(node.store, 'visit').mockRejectedValueOnce(new Error('EIO'))
    send({ id: 1, op: 'watch', path: 'a/*' })
    await hears('1\n{"ended":true}')
  })

  test.each(['version', 'client', 'path'])(
    'is closed for a %s that is not a string',
    async (name) => {
      const { send, socket } = await live(await runningNode())
      send({ id: 1, op: 'watch', path: 'a', [name]: [] })
      expect((await once(socket, 'close'))[0]).toBe(1008)
    },
  )

  test('accepts only well-formed reports of refused writes, which count until it closes', async () => {
    const node = await runningNode()
    const { send, hears, socket } = await live(node)
    const wrong = [
      { count: -1 },
      { path: 1 },
      { code: 'x'.repeat(1025) },
      { more: 'x'.repeat(16_384) },
    ]
    send({ id: 9, op: 'ping', data: { count: 2, path: 'x'.repeat(1024) } })
    for (const [id, report] of wrong.entries()) {
      send({ id, op: 'ping', data: { count: 1, ...report } })
      await hears(`${id}\n{"error":{"code":"SKERRY_LIVE_MESSAGE_INVALID"`)
    }
    expect(node.status().refusedWrites.count).toBe(2)
    socket.close()
    await expect.poll(() => node.status().refusedWrites.count, { interval: 5 }).toBe(0)
  })
})

test.each([
  ['auto', {}, ''],
  ['auto', { 'x-forwarded-for': '192.0.2.1' }, 'permessage-deflate'],
  ['auto', { forwarded: 'for=192.0.2.1' }, 'permessage-deflate'],
  ['never', { forwarded: 'for=192.0.2.1' }, ''],
] as const)(
  'with compress: %s, a socket with %j gets the extension "%s" and whole frames',
  async (compress, headers, extension) => {
    const node = await runningNode({ compress, insecure: true })
    let seed = 1
    const noise = Array.from({ length: 20_000 }, () => (seed = (seed * 48_271) % 2_147_483_647))
    for (const data of ['x'.repeat(1100), noise]) {
      await node.state.set('a', data)
      const socket = new WebSocket(`${node.url.replace('http', 'ws')}/a`, { headers })
      onTestFinished(() => socket.terminate())
      const [frame, isBinary] = (await once(socket, 'message')) as [Buffer, boolean]
      expect([socket.extensions, isBinary, JSON.parse(frame.toString())]).toMatchObject([
        extension,
        true,
        { data: { data } },
      ])
    }
  },
)
