import { EventEmitter, once } from 'node:events'
import { request } from 'node:http'
import { type Duplex, PassThrough } from 'node:stream'
import type { FastifyReply } from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import type { Entry } from '../../src/core/entry.ts'
import { createServer } from '../../src/index.ts'
import { nextSlice, turnEnd } from '../../src/runtime/event-loop.ts'
import { EVERYONE } from '../../src/server/access/access.ts'
import { Capacity, readQueue } from '../../src/server/access/capacity.ts'
import { FairSemaphore } from '../../src/core/fair-semaphore.ts'
import { listJson, listPieces } from '../../src/server/rest/lists.ts'
import { Inbox } from '../../src/server/sockets/inbox.ts'
import { runningNode } from './running.ts'

const [KIB, MIB] = [1024, 1024 * 1024]
const SOON = { interval: 2 }

function reply(destroyed = false, url = '/') {
  const raw = Object.assign(new EventEmitter(), {
    destroyed,
    setTimeout: vi.fn(),
    socket: { setTimeout: vi.fn() },
    destroy: vi.fn(),
  })
  const made = { raw, request: { principal: EVERYONE, ip: '127.0.0.1', routeOptions: { url } } }
  return made as typeof made & FastifyReply
}

/** Work that records its start, and ends when the test says so. */
function gates() {
  const [started, ends] = [[] as string[], new Map<string, () => void>()]
  const work = (name: string) => () => {
    started.push(name)
    return new Promise<void>((resolve) => ends.set(name, resolve))
  }
  const end = (name: string) => (ends.get(name)!(), turnEnd())
  return { started, work, end }
}

test('a caller gets an eighth of the heap, all callers a quarter, and one message a twelfth', async () => {
  const capacity = new Capacity(2400)
  for (const shares of [capacity.requests, capacity.answers]) {
    for (const name of ['a', 'a', 'b', 'c']) void shares.take(name, 1000)
    expect([shares.held, shares.waiting]).toEqual([600, 2])
  }
  expect(capacity.maxMessageCharacters).toBe(200)
})

test('a waiting large request is not overtaken by small ones, and a caller can reuse the share that it released', async () => {
  const shares = new FairSemaphore({ total: 4, each: 3 })
  const [first, second] = [await shares.take('a', 2), await shares.take('a', 1)]
  first()
  await shares.take('a', 2)
  void shares.take('b', 2)
  void shares.take('c', 1)
  expect([shares.held, shares.waiting]).toEqual([3, 2])
  second()
  expect([shares.held, shares.waiting]).toEqual([4, 1])
})

test.each(['finish', 'close'])(
  'a large response reserves its size once, until its %s',
  async (event) => {
    const [capacity, large] = [new Capacity(), reply()]
    await capacity.hold(reply(), 64 * KIB - 1)
    await capacity.hold(reply(true), MIB)
    for (const size of [64 * KIB, MIB]) await capacity.hold(large, size)
    expect(capacity.answers.held).toBe(64 * KIB)
    large.raw.emit(event)
    expect(capacity.answers.held).toBe(0)
  },
)

test.each<[string, (capacity: Capacity, asked: FastifyReply) => unknown]>([
  ['a large response', (capacity, asked) => capacity.hold(asked, 1024 * MIB)],
  ['a part of a stream', (capacity, asked) => capacity.reserve(asked, 1024 * MIB)],
  ['a scan', (capacity, asked) => capacity.scan(asked, () => new Promise(() => undefined))],
])('the caller of %s is disconnected if it reads nothing while others wait', async (_, take) => {
  const [capacity, asked] = [new Capacity(1024 * MIB), reply()]
  void take(capacity, asked)
  await turnEnd()
  const [[stuckMs, timeOut]] = asked.raw.setTimeout.mock.calls as [[number, () => void]]
  const cutsAfterTimeout = (writableLength: number) => {
    Object.assign(asked.raw, { writableLength })
    timeOut()
    return asked.raw.destroy.mock.calls.length
  }
  const alone = cutsAfterTimeout(1)
  for (const other of [reply(), reply()]) void take(capacity, other)
  expect([stuckMs, alone, cutsAfterTimeout(0), cutsAfterTimeout(1)]).toEqual([60_000, 0, 0, 1])
  // Each timeout that spares the caller sets the next one.
  expect(asked.raw.socket.setTimeout.mock.calls).toEqual([[60_000], [60_000]])
})

test('a caller runs at most two scans of a route at a time, and a scan is skipped if its caller has left', async () => {
  const [capacity, { started, work, end }] = [new Capacity(), gates()]
  const gone = Object.assign(reply(true), { send: vi.fn() })
  for (const name of 'abcd') void capacity.scan(name === 'c' ? gone : reply(), work(name))
  void capacity.scan(reply(), work('caller'), { ...EVERYONE, authenticated: true })
  void capacity.scan(reply(false, '/other'), work('route'))
  await expect.poll(() => started.join(), SOON).toBe('a,b,caller,route')
  await end('a')
  await expect.poll(() => started.join(), SOON).toBe('a,b,caller,route,d')
})

test.each([
  { heap: 304 * MIB, lists: [2, 3], scans: 5 },
  { heap: 1024 * MIB, lists: [4, 10], scans: 12 },
  { heap: 4096 * MIB, lists: [4, 16], scans: 16 },
])('a heap of $heap bytes allows $lists lists and $scans scans', async (places) => {
  const [capacity, { started, work }] = [new Capacity(places.heap), gates()]
  const held = ['one', undefined].map((caller) => {
    for (let at = 0; at < 20; at++) void capacity.lists.take(caller ?? `other ${at}`, 1)
    return capacity.lists.held
  })
  expect(held).toEqual(places.lists)
  for (let at = 0; at < 20; at++) void capacity.scan(reply(false, `/${at}`), work(`${at}`))
  await expect.poll(() => started.length, SOON).toBeGreaterThanOrEqual(places.scans)
  await nextSlice()
  expect(started).toHaveLength(places.scans)
})

test("a caller's small read does not queue behind its reads of long entries", () => {
  const state = { parts: { store: { lengthOf: (path: string) => (path === 'long' ? MIB : 0) } } }
  const capacity = new Capacity()
  const read = (path: string, data: string) =>
    capacity.entry(readQueue('c', state as never, path), () => ({ path, data }) as Entry, turnEnd)
  void read('long', 'x'.repeat(MIB))
  expect(read('long', '1')).toBeInstanceOf(Promise)
  expect(read('small', '1')).toEqual({ path: 'small', data: '1' })
})

test('a large entry waits for room, and a small or missing one does not', async () => {
  const [capacity, { started, work, end }] = [new Capacity(), gates()]
  const entry = (size: number) => ({ path: '', data: 'x'.repeat(size) }) as Entry
  const [small, large, room] = [entry(60 * KIB), entry(MIB), vi.fn(work('room'))]
  expect(capacity.entry('c', () => small, room)).toBe(small)
  expect(await capacity.entry('c', async () => undefined, room)).toBeUndefined()
  const got = vi.fn()
  const reading = Promise.resolve(capacity.entry('c', async () => large, room)).then(got)
  for (let turns = 0; turns < 5; turns++) await turnEnd()
  expect([started, got.mock.calls]).toEqual([['room'], []])
  expect(room).toHaveBeenCalledWith(2 * MIB)
  await end('room')
  await reading
  expect([got.mock.calls, capacity.entry('c', () => small, room)]).toEqual([[[large]], small])
})

test.each([[[0, 0]], [[0, 5]], [[0.1, 0.2, 0.3]]])(
  'the shares %j are released in full, and the whole quota is free again',
  async (amounts) => {
    const shares = new FairSemaphore({ total: 10, each: 10 })
    const releases = await Promise.all(amounts.map((amount) => shares.take('c', amount)))
    for (const release of releases.reverse()) release()
    expect(shares.held).toBe(0)
    await shares.take('c', 10)
  },
)

test('a message reserves three times its size until its last request ends, except the first 64 KiB of a socket', async () => {
  const [capacity, refused] = [new Capacity(), vi.fn()]
  const inbox = new Inbox(capacity, 'c', () => () => undefined, {
    joined() {},
    changed() {},
    refused,
  })
  const ping = (size: number) => '{"id":1,"op":"ping"}'.padEnd(size)
  const joined = `${MIB} ${MIB}\n${ping(MIB)}${ping(MIB)}`
  for (const text of ['{'.repeat(MIB), ping(40 * KIB), ping(30 * KIB), joined, ping(20 * KIB)])
    inbox.receive(Buffer.from(text))
  await expect.poll(() => inbox.waiting.length, SOON).toBe(5)
  expect(refused).toHaveBeenCalledOnce()
  const held = inbox.waiting.map(([, done]) => (done(), capacity.requests.held / 3))
  expect(held).toEqual([joined.length + 30 * KIB, joined.length, joined.length, 0, 0])
})

test('a socket that closes releases the memory of its messages, and leaves no watch', async () => {
  const node = await runningNode()
  const { requests } = node.app.capacity
  const releases = await Promise.all(['a', 'b'].map((name) => requests.take(name, Infinity)))
  const streams: Duplex[] = []
  node.app.server.on('upgrade', (_request, stream) => streams.push(stream))
  const socket = new WebSocket(`${node.url.replace('http', 'ws')}/_skerry/live?protocol=2`)
  await once(socket, 'message')
  socket.send('{"id":1,"op":"watch","path":"a"}'.padEnd(100 * KIB))
  await expect.poll(() => requests.waiting, SOON).toBe(1)
  streams[0]!.destroy()
  await once(socket, 'close')
  for (const release of releases) release()
  await expect.poll(() => requests.held, SOON).toBe(0)
  expect(node.state.text.subscribers).toBe(0)
})

test('a large body keeps its memory while its write waits, even if its client has gone', async () => {
  const node = await runningNode()
  const { requests } = node.app.capacity
  let release: (() => void) | undefined
  node.store.watch((_commit, delay) => delay?.(new Promise((resolve) => (release = resolve))))
  const received = once(node.app.server, 'request')
  const sent = request(`${node.url}/a`, { method: 'POST' }).end('1'.padEnd(MIB))
  const [, response] = (await received) as [unknown, EventEmitter]
  await expect.poll(() => release, SOON).toBeDefined()
  await Promise.all([once(sent.destroy(), 'error'), once(response, 'close')])
  await turnEnd()
  expect(requests.held).toBe(3 * MIB)
  release!()
  await expect.poll(() => requests.held, SOON).toBe(0)
})

test('a large body reserves three times its size until it is answered; one in chunks counts as the largest', async () => {
  const held: number[] = []
  const write = () => void held.push(node.app.capacity.requests.held)
  const node = await runningNode({ bodyLimitBytes: MIB, filters: { a: { write } } })
  const json = (size: number) => '1'.padEnd(size)
  for (const body of [json(64 * KIB), json(100 * KIB), new Blob(['1']).stream()]) {
    await (await fetch(`${node.url}/a`, { method: 'POST', body, duplex: 'half' })).text()
    await expect.poll(() => node.app.capacity.requests.held, SOON).toBe(0)
  }
  expect([...new Set(held)]).toEqual([0, 300 * KIB, 3 * MIB])
})

test.each([
  [0, 1, []],
  [1001, 1, [500, 500, 1]],
  [1000, 1, [500, 500]],
  [7, 100 * KIB, [3, 3, 1]],
])(
  'a list of %i entries of %i characters is printed in the pieces %j',
  async (length, size, sizes) => {
    const data = `"${'x'.repeat(size)}"`
    const entries = Array.from({ length }, (_, n) => ({
      path: `a/${n}`,
      created: 1n,
      updated: 0n,
      origin: '',
      data,
    }))
    const pieces: string[] = []
    for await (const piece of listPieces(entries)) pieces.push(piece)
    expect(pieces.slice(0, -1).map((piece) => piece.split('"path"').length - 1)).toEqual(sizes)
    const turned = vi.fn()
    setImmediate(turned)
    expect(JSON.parse(await listJson(entries))).toMatchObject(entries.map(({ path }) => ({ path })))
    expect(turned.mock.calls.length).toBe(Math.min(length, 1))
  },
)

test('a large entry that was garbage-collected while it waited for room is read again', async () => {
  vi.stubGlobal(
    'WeakRef',
    class {
      deref() {}
    },
  )
  onTestFinished(() => void vi.unstubAllGlobals())
  const versions = ['1', '2'].map((digit) => ({ path: 'a', data: digit.repeat(MIB) }) as Entry)
  const [, second] = versions
  const reading = new Capacity().entry(
    'c',
    () => versions.shift(),
    () => Promise.resolve(),
  )
  vi.unstubAllGlobals()
  expect(await reading).toBe(second)
})

test.each([0, MIB])(
  'interrupted downloads free their places, and the memory of a body of %i bytes',
  async (size) => {
    const node = await createServer({ port: 0, memory: true })
    onTestFinished(() => node.close())
    const { capacity } = node.app
    // Fastify 5.12.10 never settles an aborted reply. This makes earlier versions do the same.
    node.app.addHook('onRequest', async (_request, asked) => void (asked.then = () => undefined))
    node.app.post('/download', (_request, asked) => {
      const endless = new PassThrough()
      endless.write('first')
      return capacity.scan(asked, async () => asked.send(endless))
    })
    await node.listen()
    for (let run = 0; run < 3; run++) {
      const answer = await fetch(`${node.url}/download`, { method: 'POST', body: '1'.padEnd(size) })
      expect(answer.status).toBe(200)
      await answer.body!.cancel()
      await expect.poll(() => capacity.requests.held, SOON).toBe(0)
    }
  },
)

test('a download that begins after its client has gone frees its place and its memory', async () => {
  const node = await createServer({ port: 0, memory: true })
  onTestFinished(() => node.close())
  const { capacity } = node.app
  node.app.post('/download', (_request, asked) =>
    capacity.scan(asked, async () => {
      await once(asked.raw.destroy(), 'close')
      return asked.send(new PassThrough())
    }),
  )
  await node.listen()
  for (let run = 0; run < 3; run++) {
    await expect(
      fetch(`${node.url}/download`, { method: 'POST', body: '1'.padEnd(MIB) }),
    ).rejects.toThrow('fetch failed')
    await expect.poll(() => capacity.requests.held, SOON).toBe(0)
  }
})

test.each(['before', 'during'])(
  'an awaited reply ends if the client disconnects %s the response',
  async (when) => {
    const node = await createServer({ port: 0, memory: true })
    onTestFinished(() => node.close())
    let hasEnded = false
    node.app.get('/download', async (_request, asked) => {
      if (when === 'before') await once(asked.raw.destroy(), 'close')
      const body = new PassThrough()
      body.write('first part')
      await asked.send(body)
      hasEnded = true
    })
    await node.listen()
    await Promise.allSettled([fetch(`${node.url}/download`).then(({ body }) => body!.cancel())])
    await expect.poll(() => hasEnded, SOON).toBe(true)
  },
)
