import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import type { Entry } from '../../src/client.ts'
import { createServer } from '../../src/index.ts'
import { Cutter } from '../browser/cutter.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { connected, untilOnline } from './connected.ts'
import { greetingJson } from '../../src/core/protocol/greeting.ts'
import { separated } from '../../src/core/protocol/joined.ts'
import { HELLO } from './greeting.ts'

interface Numbered {
  n: number
}

function portOf(url: string): number {
  return Number(new URL(url).port)
}

test('reads and writes go over one socket, and times are exact', async () => {
  const server = await runningNode()
  const client = connected(server.url)
  expect(await client.get('users/ada')).toBeNull()
  expect(await client.set('users/ada', { name: 'Ada' })).toEqual({
    ...{ path: 'users/ada', index: 'ada', outcome: 'written' },
  })
  await client.patch('users/ada', { born: 1815, name: null })
  const entry = await client.get('users/ada')
  const stored = await server.state.text.get('users/ada')
  expect(entry).toEqual({
    ...{ path: 'users/ada', index: 'ada', data: { born: 1815 } },
    ...{ created: stored!.created, updated: stored!.updated },
  })
  const pushed = await client.push('users/*', 'x')
  expect(pushed.path).toBe(`users/${pushed.index}`)
  expect((await client.list('users/*')).map(({ path }) => path)).toEqual([
    ...[pushed.path, 'users/ada'],
  ])
  await client.delete('users/*')
  expect(await client.list('users/*')).toEqual([])
  expect(server.status().sockets).toBe(1)
})

test('an error of the node is an error of the client, with code and status', async () => {
  const server = await runningNode()
  const client = connected(server.url)
  await expect(client.set('a//b', 1)).rejects.toMatchObject({
    ...{ name: 'ClientError', code: 'SKERRY_PATH_INVALID', status: 400 },
  })
  await expect(client.patch('nothing', {})).rejects.toMatchObject({ code: 'SKERRY_NOT_FOUND' })
  await expect(client.set('a', undefined)).rejects.toMatchObject({
    code: 'SKERRY_VALUE_INVALID',
  })
  const failed = new Promise((resolve) => client.watch('a//*', undefined, resolve))
  expect(await failed).toMatchObject({ code: 'SKERRY_PATH_INVALID' })
})

test('writes to one path take effect in the order in which they were made', async () => {
  const server = await runningNode()
  const client = connected(server.url)
  const writes: Promise<unknown>[] = []
  for (let n = 0; n < 200; n++) {
    writes.push(client.set(`a/${n % 5}`, { n }))
    if (n === 150) writes.push(client.delete('a/*'))
  }
  await Promise.all(writes)
  const list = await client.list<Numbered>('a/*')
  expect(list.map(({ data }) => data.n).sort()).toEqual([195, 196, 197, 198, 199])
})

test('a watch calls back and iterates, and ends when its loop is left', async () => {
  const server = await runningNode()
  const client = connected(server.url)
  const seen: unknown[] = []
  const watch = client.watch<Numbered>('a', (entry) => seen.push(entry?.data.n ?? null))
  await expect.poll(() => seen).toEqual([null])
  expect(watch.live).toBe(true)
  await client.set('a', { n: 1 })
  await expect.poll(() => seen).toEqual([null, 1])
  const iterated: number[] = []
  for await (const entry of client.watch<Numbered>('a')) {
    if (entry !== null) iterated.push(entry.data.n)
    if (iterated.length === 3) break
    await client.set('a', { n: iterated.length + 1 })
  }
  expect(iterated).toEqual([1, 2, 3])
  watch.close()
  await expect.poll(() => server.status().sockets).toBe(1)
  await client.set('a', { n: 9 })
  expect(seen).not.toContain(9)
})

test('after a disconnect a watch gets only the missed changes, and requests made meanwhile are answered', async () => {
  const server = await runningNode()
  const cutter = await Cutter.open(portOf(server.url))
  const frames: string[] = []
  class Tapped extends WebSocket {
    constructor(url: string, protocols?: string[]) {
      super(url, protocols)
      this.on('message', (data: Buffer) => {
        if (data.includes('"snapshot":')) frames.push(data.toString())
      })
    }
  }
  const client = connected(cutter.host, { WebSocket: Tapped })
  const watch = client.watch<Numbered>('box/*')
  await untilOnline(client)
  // A list that is much longer than the change that the watch will miss.
  await client.set('box/a', { n: 1, filler: 'x'.repeat(1000) })
  await expect.poll(() => watch.value?.length).toBe(1)
  cutter.cut()
  await untilOnline(client, false)
  expect(watch.live).toBe(false)
  frames.length = 0
  const asked = client.list<Numbered>('box/*')
  await server.state.text.set('box/b', '{"n":2}')
  cutter.mend()
  expect(await asked).toHaveLength(2)
  await expect.poll(() => watch.value?.map(({ path }) => path)).toEqual(['box/b', 'box/a'])
  expect(watch.live).toBe(true)
  expect(frames).toHaveLength(1)
  expect(frames[0]).toContain('"snapshot":false')
})

test('after a restart of the node, unchanged entries keep their object identity', async () => {
  const data = await directory()
  const first = await runningNode({ data, memory: false })
  const port = portOf(first.url)
  const client = connected(first.url)
  for (const name of ['a', 'b', 'c']) {
    await first.state.set(`box/${name}`, { parts: [{ name }, { n: 2 }] })
  }
  const told: (readonly Entry<{ parts: object[] }>[])[] = []
  const watch = client.watch<{ parts: object[] }>('box/*', (list) => told.push(list))
  await expect.poll(() => watch.live).toBe(true)
  await first.close()
  await expect.poll(() => watch.live).toBe(false)
  const second = await runningNode({ data, port, memory: false })
  await expect.poll(() => watch.live).toBe(true)
  expect(told).toHaveLength(1)
  await second.close()
  await expect.poll(() => watch.live).toBe(false)
  const third = await createServer({ data, port })
  onTestFinished(() => third.close())
  await third.state.set('box/b', { parts: [{ name: 'b' }, { n: 3 }] })
  await third.listen()
  await expect.poll(() => told.length).toBe(2)
  const [before, after] = told
  expect(after!.map((entry, at) => entry === before![at])).toEqual([true, false, true])
  expect(after![1]!.data.parts[0]).toBe(before![1]!.data.parts[0])
})

test('a write whose answer is lost fails with that reason, and is not repeated', async () => {
  const server = await runningNode()
  const cutter = await Cutter.open(portOf(server.url))
  const client = connected(cutter.host)
  await untilOnline(client)
  const unwatch = server.store.watch(() => cutter.drop())
  onTestFinished(unwatch)
  await expect(client.push('a/*', 1)).rejects.toMatchObject({ code: 'SKERRY_CONNECTION_LOST' })
  await untilOnline(client)
  expect(await server.state.text.list('a/*')).toHaveLength(1)
})

test('O10: a watch recovers with a fresh snapshot from a frame that is out of sequence or cannot be applied', async () => {
  const server = await runningNode()
  const client = connected(server.url)
  await client.set('a/1', { n: 1 })
  const watch = client.watch<Numbered>('a/*')
  await expect.poll(() => watch.value?.length).toBe(1)
  // The copy goes wrong behind the watch's back: the next patch does not fit it.
  ;(watch.value as Entry<Numbered>[]).length = 0
  await client.delete('a/1')
  await client.set('a/2', { n: 2 })
  await expect.poll(() => watch.value?.map(({ data }) => data.n)).toEqual([2])
})

test('after random disconnects and writes, each watch equals the node’s data', async () => {
  const server = await runningNode()
  const cutter = await Cutter.open(portOf(server.url))
  const clients = [0, 1, 2].map(() => connected(cutter.host))
  const watches = clients.flatMap((client) => [client.watch('r/*'), client.watch('r/3')])
  let random = 4711
  const next = (below: number): number => {
    random = (Math.imul(random, 1664525) + 1013904223) >>> 0
    return Math.floor((random / 2 ** 32) * below)
  }
  for (let step = 0; step < 1500; step++) {
    const path = `r/${next(8)}`
    const turn = next(100)
    if (turn < 60)
      await server.state.text.set(path, `{"n":${step},"text":"${'x'.repeat(next(400))}"}`)
    else if (turn < 75) await server.state.text.delete(path)
    else if (turn < 76) await server.state.text.delete('r/*')
    else if (turn < 78) cutter.drop()
    else await server.state.text.list('r/*')
  }
  await server.state.text.set('r/3', '"the end"')
  const list = await connected(server.url).list('r/*')
  const entry = list.find(({ path }) => path === 'r/3')
  for (const [n, watch] of watches.entries()) {
    await expect.poll(() => watch.value).toEqual(n % 2 === 0 ? list : entry)
  }
})

test('the number of requests that wait for a connection is limited', async () => {
  const client = connected('127.0.0.1:1')
  const all = Array.from({ length: 1001 }, () => client.get('a').catch((error: unknown) => error))
  expect(await all.at(-1)).toMatchObject({ code: 'SKERRY_CLIENT_BUSY' })
  void client.close()
  expect(await all[0]).toMatchObject({ code: 'SKERRY_CLIENT_CLOSED' })
  await expect(client.get('a')).rejects.toMatchObject({ code: 'SKERRY_CLIENT_CLOSED' })
})

test('closing the client ends its iterators', async () => {
  const server = await runningNode()
  const client = connected(server.url)
  const values = client.watch('a')[Symbol.asyncIterator]()
  expect((await values.next()).value).toBeNull()
  const last = values.next()
  void client.close()
  expect((await last).done).toBe(true)
})

test('a path that is not a string is refused by the client, and does not end its connection', async () => {
  const server = await runningNode()
  const client = connected(server.url)
  await untilOnline(client)
  const path = undefined as unknown as string
  const invalid = { code: 'SKERRY_CLIENT_OPTION_INVALID' }
  const write = client.set('a', 1)
  await expect(client.get(path)).rejects.toMatchObject(invalid)
  await expect(client.set(path, 1)).rejects.toMatchObject(invalid)
  expect(() => client.watch(path)).toThrow(expect.objectContaining(invalid))
  expect(await write).toMatchObject({ outcome: 'written' })
  expect(client.sync.state.online).toBe(true)
})

test('a value that JSON cannot represent is refused by the client, online and offline', async () => {
  const server = await runningNode()
  const cyclic: { self?: unknown } = {}
  cyclic.self = cyclic
  for (const offline of [false, 'values']) {
    const client = connected(server.url, { offline })
    for (const value of [undefined, NaN, 1n, cyclic, { a: [() => 1] }]) {
      const invalid = { code: 'SKERRY_VALUE_INVALID' }
      await expect(client.set('a', value)).rejects.toMatchObject(invalid)
      await expect(client.patch('a', value)).rejects.toMatchObject(invalid)
    }
  }
  expect(await server.state.keys()).toEqual([])
})

test('a write too large for any node is refused at once, and the connection stays open', async () => {
  const server = await runningNode()
  const large = 'é'.repeat(9_000_000)
  for (const offline of [false, 'large']) {
    const client = connected(server.url, { offline })
    await untilOnline(client)
    const lost: unknown[] = []
    client.sync.subscribe(({ online }) => online || lost.push(online))
    await expect(client.set('a', large)).rejects.toMatchObject({
      ...{ code: 'SKERRY_WRITE_TOO_LARGE', status: 413 },
    })
    expect((await client.set('a', 1)).outcome).toBe('written')
    expect(lost).toEqual([])
  }
})

test('a list of more than 100 MiB leaves the other watches of its client alone', async () => {
  const node = new WebSocketServer({ port: 0, host: '127.0.0.1' })
  onTestFinished(() => node.close())
  await once(node, 'listening')
  const large = Buffer.alloc(101 * 1024 * 1024, ' ')
  node.on('connection', (socket) => {
    socket.send(`0\n${greetingJson(HELLO, 1n)}`)
    socket.on('message', (data: Buffer) => {
      for (const request of separated(data.toString())) {
        const { id, path } = JSON.parse(request) as { id: number; path: string }
        if (path === 'pieces') continue
        socket.send(`${id}\n{"snapshot":true,"version":"1","data":[`, { fin: false })
        if (path === 'large/*') socket.send(large, { binary: false, fin: false })
        socket.send(']}', { fin: true })
      }
    })
  })
  const client = connected(`127.0.0.1:${(node.address() as AddressInfo).port}`)
  const watches = [client.watch('large/*'), client.watch('small/*')]
  await expect.poll(() => watches.map(({ live }) => live)).toEqual([true, true])
})

test.each([false, true])('each entry can be serialised; offline: %s', async (offline) => {
  const server = await runningNode()
  const client = connected(server.url, { offline })
  const [one, all] = [client.watch('a/1'), client.watch('a/*')]
  await client.set('a/1', { n: 1 })
  await client.patch('a/1', { n: 2 })
  const { created, updated } = (await server.state.get('a/1'))!
  const plain = { path: 'a/1', index: '1', created, updated, data: { n: 2 } }
  await expect.poll(() => [one.value, all.value]).toEqual([plain, [plain]])
  const entries = [await client.get('a/1'), ...(await client.list('a/*')), one.value, all.value![0]]
  expect(structuredClone(entries)).toStrictEqual(Array(4).fill(plain))
  const json = { ...plain, created: `${created}`, updated: `${updated}` }
  expect(JSON.parse(JSON.stringify(entries))).toEqual(Array(4).fill(json))
  const { value: change } = await client.follow('a/*').next()
  expect(JSON.parse(JSON.stringify(change))).toMatchObject(json)
})
