import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import * as current from '../../src/client.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { tokenOf } from '../features/files/scene.ts'
import { releasedBuild, releasedClient } from '../released/builds.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { runningNode } from '../server/running.ts'
import { connected, untilOnline } from './connected.ts'
import { dataOf, NOWHERE, tablet } from './offline/tablet.ts'

const NODES = {
  '0.8.0': (await releasedBuild('abd2df5e')).createServer,
  '0.9.0': (await releasedBuild('c1dcbf44')).createServer,
  'this version': createServer,
}
const CLIENTS = { '0.9.0': await releasedClient('c1dcbf44'), 'this version': current }

const TOO_OLD = { code: 'SKERRY_NODE_TOO_OLD', status: 426 }

async function nodeOf(release: keyof typeof NODES, options: ServerOptions = {}): Promise<Server> {
  const node = await NODES[release]({ port: 0, memory: true, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

async function upgrade(old: Server): Promise<Server> {
  const port = Number(new URL(old.url).port)
  await old.close()
  return runningNode({ port })
}

/** A class of sockets that lists its instances. */
function listedSockets() {
  const sockets: WebSocket[] = []
  class Listed extends WebSocket {
    constructor(url: string, protocols?: string[]) {
      super(url, protocols)
      sockets.push(this)
    }
  }
  return { sockets, WebSocket: Listed }
}

const book = {
  run: (_read: unknown, seat: unknown) => [{ op: 'set', path: 'seats/a', data: seat }] as const,
}

test.each([
  ['0.9.0', 'this version'],
  ['this version', '0.9.0'],
] as const)('a client of %s and a node of %s sync both ways', async (ofClient, ofNode) => {
  const { connect, presence, runAction } = CLIENTS[ofClient]
  const { url, state } = await nodeOf(ofNode, { actions: { 'book/*': book } })
  const options = { WebSocket, offline: 'app', directory: scratchDir() }
  const open = (at: string, more = {}) => {
    const client = connect(at, { ...options, keep: ['stock/*'], ...more })
    onTestFinished(async () => void (await client.close()))
    return client
  }
  await state.set('stock/lamp', { left: 5 })
  const first = open(url)
  await first.sync.caughtUp()
  await first.close()

  const away = open(NOWHERE)
  await away.batch([
    { op: 'set', path: 'sales/1', data: { price: 3 } },
    { op: 'add', path: 'stock/lamp', data: { left: -1 } },
  ])
  await away.patch('sales/1', { isPaid: true })
  await runAction(away, 'book/*', book, { by: 'ada' })
  expect(await away.close()).toBe(3)
  await state.set('stock/rope', { left: 2 })

  const back = open(url)
  await back.sync.caughtUp()
  expect(back.sync.state).toMatchObject({ pending: 0, refused: [], lastError: undefined })
  const stored = await Promise.all(['sales/1', 'seats/a'].map((path) => state.get(path)))
  expect(stored).toMatchObject([{ data: { price: 3, isPaid: true } }, { data: { by: 'ada' } }])
  const stock = back.watch('stock/*', { where: { left: { ne: 0 } } })
  await state.add('stock/rope', { left: 1 })
  await expect.poll(() => dataOf(stock.value)).toEqual({ lamp: { left: 4 }, rope: { left: 3 } })

  const plain = open(url, { offline: false, keep: undefined })
  await plain.add('stock/lamp', { left: -1 })
  await plain.applied('stock/lamp', { version: 1n })
  await expect.poll(() => dataOf(stock.value)['lamp']).toEqual({ left: 3 })
  presence(plain, 'rooms/1', 'here')
  const room = presence(back, 'rooms/1')
  await expect.poll(() => room.value).toMatchObject([{ data: 'here' }])
})

test('the queued patches of a client of 0.8.0 are delivered, or kept with a reason', async () => {
  const { url, state } = await nodeOf('this version')
  await state.set('tasks/1', { tags: ['bug'], price: { net: 1 } })
  const options = { WebSocket, offline: 'app', directory: scratchDir() }
  const away = (await releasedClient('abd2df5e')).connect(NOWHERE, options)
  await away.patch('tasks/1', { tags: { urgent: true } })
  await away.patch('tasks/1', { 'price.net': 2 })
  await away.close()
  const { sync } = connected(url, options)
  await sync.caughtUp()
  expect((await state.get('tasks/1'))!.data).toEqual({ tags: { urgent: true }, price: { net: 1 } })
  expect(sync.state.refused).toMatchObject([
    { write: { data: { 'price.net': 2 } }, error: { code: 'SKERRY_CALL_MISTAKEN' } },
  ])
})

test('a node of 0.9.0 takes the protocol of this client, on a socket and in a check of the token', async () => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read'] }] })
  const { url } = await nodeOf('0.9.0', { tokenFile })
  const { sockets, WebSocket } = listedSockets()
  await untilOnline(connected(url, { token: tokenOf('ada'), WebSocket }))
  expect(sockets.map((socket) => socket.url)).toEqual([
    `${url.replace('http', 'ws')}/_skerry/live?protocol=2`,
  ])
  const stranger = connected(url, { token: tokenOf('eve') })
  await expect(stranger.get('a')).rejects.toMatchObject({ code: 'SKERRY_UNAUTHENTICATED' })
})

describe('at a node of 0.8.0', () => {
  test('an offline client works from its device, and delivers its writes after the upgrade', async () => {
    const device = tablet({ keep: ['stock/*'] })
    const before = await runningNode()
    await before.state.set('stock/lamp', { left: 5 })
    await device.visit(before)
    const old = await nodeOf('0.8.0')
    const { sockets, WebSocket } = listedSockets()
    const client = await device.start(old, { WebSocket })
    const watch = client.watch('stock/*')
    await expect(client.sync.caughtUp()).rejects.toMatchObject(TOO_OLD)
    await expect.poll(() => sockets[0]!.readyState).toBe(WebSocket.CLOSED)
    const photo = await client.files.put(new Blob(['a photo']))
    const written = await client.batch([
      { op: 'set', path: 'sales/1', data: { photo } },
      { op: 'set', path: 'sales/2', data: 2 },
    ])
    expect(written).toMatchObject([{ outcome: 'pending' }, { outcome: 'pending' }])
    expect([dataOf(watch.value), watch.failure]).toEqual([{ lamp: { left: 5 } }, undefined])
    expect(client.sync.state).toMatchObject({ online: false, pending: 1, refused: [] })
    expect(client.sync.state.lastError?.message).toContain(old.url)
    expect(await old.state.keys()).toEqual([])

    const node = await upgrade(old)
    await expect
      .poll(() => client.sync.state)
      .toMatchObject({ online: true, pending: 0, files: { unsent: 0 }, lastError: undefined })
    expect(await node.state.list('sales/*')).toHaveLength(2)
  })

  test('a watch of an offline client waits for data that the device lacks', async () => {
    const client = await tablet().start(await nodeOf('0.8.0'))
    const watch = client.watch('a')
    await expect(client.sync.caughtUp()).rejects.toMatchObject(TOO_OLD)
    await expect(client.get('a')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
    expect(watch.failure).toBeUndefined()
  })

  test('each call of a client without offline fails with the cause, and its watches resume after the upgrade', async () => {
    const old = await nodeOf('0.8.0')
    const client = connected(old.url)
    const watch = client.watch('a')
    const room = current.presence(client, 'rooms/1', 1)
    const calls = await Promise.allSettled([
      client.get('a'),
      client.set('a', 1),
      client.sync.caughtUp(),
      client.follow('a').next(),
      client.files.put(new Blob(['a photo'])),
    ])
    expect(calls).toMatchObject(Array(5).fill({ reason: TOO_OLD }))
    for (const error of [watch.failure, room.failure, client.sync.state.lastError])
      expect(error).toMatchObject(TOO_OLD)
    await expect(client.list('a/*')).rejects.toMatchObject(TOO_OLD)
    expect(await old.state.keys()).toEqual([])

    await (await upgrade(old)).state.set('a', 2)
    await expect.poll(() => [watch.value?.data, room.live]).toEqual([2, true])
    expect([watch.failure, client.sync.state.lastError]).toEqual([undefined, undefined])
  })

  test('a client with a second address uses that node', async () => {
    const [old, node] = await Promise.all([nodeOf('0.8.0'), runningNode()])
    await connected([old.url, node.url]).set('a', 1)
    expect([await old.state.keys(), await node.state.keys()]).toEqual([[], ['a']])
  })
})

describe('a 426', () => {
  /** Starts a server that refuses each request with the protocol of this client. */
  async function refusing(body: string): Promise<{ url: string; asked: () => number }> {
    let asked = 0
    const server = createHttpServer(({ url, headers }, response) => {
      if (!headers.upgrade) asked++
      response.writeHead(url!.endsWith('?protocol=2') ? 426 : 404).end(body)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => server.close().closeAllConnections())
    return { url: `127.0.0.1:${(server.address() as AddressInfo).port}`, asked: () => asked }
  }

  test('of a later node is shown with its cause, and costs no write', async () => {
    const refusal = { code: 'SKERRY_CLIENT_TOO_OLD', message: 'update the app' }
    const later = await refusing(JSON.stringify(refusal))
    await expect(connected(later.url).get('a')).rejects.toMatchObject({ ...refusal, status: 426 })
    const client = await tablet().start(later)
    await client.set('a', 1)
    await expect
      .poll(() => client.sync.state)
      .toMatchObject({ pending: 1, refused: [], lastError: refusal })
  })

  test('of a proxy counts as a node that does not answer', async () => {
    const proxy = await refusing('Upgrade Required')
    const { sync } = connected(proxy.url)
    const codes = new Set<string | undefined>()
    sync.subscribe(({ lastError }) => codes.add(lastError?.code))
    await expect.poll(proxy.asked).toBeGreaterThan(1)
    expect([...codes].filter(Boolean)).toEqual(['SKERRY_CLIENT_UNREACHED'])
  })
})
