import { EventEmitter, once } from 'node:events'
import { PassThrough, Readable } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { separated } from '../../src/core/protocol/joined.ts'
import type { Server } from '../../src/index.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { SocketTargets } from '../../src/server/sockets/targets.ts'
import type { EndReason } from '../../src/state/live/subscription.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { Caller } from '../rules/caller.ts'
import { Client, refusal } from './client.ts'
import { containing, logbook } from './logbook.ts'
import { runningNode } from './running.ts'

const SOON = { interval: 2 }
const LARGE = 'x'.repeat(100_000)

/** A client's socket, with all that it has received as pairs of id and JSON. */
async function live({ url }: Server) {
  const socket = new WebSocket(`${url.replace('http', 'ws')}/_skerry/live?protocol=2`)
  onTestFinished(() => socket.terminate())
  const heard: [id: number, body: unknown][] = []
  socket.on('message', (data: Buffer) => {
    for (const text of separated(data.toString())) {
      const [id, json] = text.split('\n')
      heard.push([Number(id), JSON.parse(json!)])
    }
  })
  await once(socket, 'message')
  const send = (...requests: object[]): void => {
    const texts = requests.map((request) => JSON.stringify(request))
    const lengths = texts.length > 1 ? `${texts.map(({ length }) => length).join(' ')}\n` : ''
    socket.send(lengths + texts.join(''))
  }
  const answer = (id: number) =>
    vi.waitUntil(() => heard.find(([one]) => one === id)?.[1], { ...SOON, timeout: 30_000 })
  return {
    socket,
    heard,
    send,
    answer,
    closed: once(socket, 'close').then(([code]) => code as number),
  }
}

test('a client is greeted with all that it needs, and gets the time on request', async () => {
  const node = await runningNode({ id: 'n', maxClockDriftMs: 7 }, new VirtualEnv())
  const { heard, send, answer } = await live(node)
  const all = ['**']
  const hello = {
    ...{ node: 'n', epoch: node.store.epoch, maxClockDriftMs: 7, principal: '' },
    alone: true,
    presence: true,
    stops: true,
    groups: true,
    nullIsMissing: true,
    totals: true,
    deliveryBytes: 1024 * 1024,
    rights: { read: all, write: all, delete: all, monitor: all, admin: all },
  }
  const time = Number(node.store.time())
  expect(heard).toEqual([[0, { hello, time }]])
  send({ id: 1, op: 'ping', path: 'time' })
  expect(await answer(1)).toEqual({ result: time })
})

test('a client is notified once that its node has lost its leader', async () => {
  const office = await runningNode({ id: 'office' })
  const node = await runningNode({ leader: office.url })
  const links = () => node.status().sync.links.map(({ open, unrepaired }) => [open, unrepaired])
  await expect.poll(links, SOON).toEqual([[true, []]])
  const { heard, send, answer } = await live(node)
  const measure = () => node.app.inject('/_skerry/status')
  await measure()
  await office.close()
  await expect.poll(() => node.status().sync.waiting[0]?.failures, SOON).toBeGreaterThan(0)
  for (const id of [1, 2]) {
    await measure()
    send({ id, op: 'ping' })
    await answer(id)
  }
  expect(heard.filter(([id]) => id === 0).map(([, body]) => body)).toMatchObject([
    { hello: { leader: { id: 'office', inStep: true } } },
    { leader: { id: 'office', inStep: false } },
  ])
})

test('256 requests of a socket run at a time, and the rest follow as these end', async () => {
  const node = await runningNode()
  const ends: (() => void)[] = []
  vi.spyOn(node.state.text, 'read').mockImplementation(
    () => new Promise((resolve) => ends.push(() => resolve(undefined))),
  )
  const { send, answer } = await live(node)
  const get = { id: 1, op: 'get', path: 'a' }
  for (const length of [100, 100, 57]) send(...Array.from({ length }, () => get))
  await expect.poll(() => ends.length, SOON).toBeGreaterThan(200)
  expect(ends).toHaveLength(256)
  send({ id: 300, op: 'ping' })
  for (const end of ends.splice(0)) end()
  expect(await answer(300)).toEqual({ result: null })
  expect(ends).toHaveLength(1)
})

test('a small request does not overtake a large one, and nothing stays reserved for either', async () => {
  const node = await runningNode()
  const { send, answer } = await live(node)
  send({ id: 1, op: 'set', path: 'a/1', data: LARGE })
  send({ id: 2, op: 'set', path: 'a/2', data: LARGE, commit: 'ONE', timeoutMs: 1 })
  send({ id: 3, op: 'set', path: 'a/1', data: `${LARGE}!` })
  send({ id: 4, op: 'delete', path: 'a/2' })
  expect([await answer(3), await answer(4)]).toEqual([
    { result: { path: 'a/1', index: '1' } },
    { result: 1 },
  ])
  expect(await answer(2)).toMatchObject({ error: { code: 'SKERRY_COMMIT_UNREACHED', path: 'a/2' } })
  const { requests, answers, lists } = node.app.capacity
  const take = vi.spyOn(answers, 'take')
  send({ id: 5, op: 'get', path: 'a/1' }, { id: 6, op: 'list', path: 'a/*' })
  const entry = { data: `${LARGE}!` }
  expect([await answer(5), await answer(6)]).toMatchObject([{ result: entry }, { result: [entry] }])
  expect([take.mock.calls.length, requests.held, answers.held, lists.held]).toEqual([2, 0, 0, 0])
})

test('a large message that is not a request closes the socket', async () => {
  const { send, closed } = await live(await runningNode())
  send({ op: 'set', path: 'a', data: LARGE })
  expect(await closed).toBe(1008)
})

test('a fault of the node in a request is logged with its operation', async () => {
  const { logger, lines } = logbook()
  const node = await runningNode({ logger })
  vi.spyOn(node.store, 'write').mockRejectedValue(new Error('a defect'))
  const { send, answer } = await live(node)
  send({ id: 1, op: 'set', path: 'a', data: 1 })
  expect(await answer(1)).toMatchObject({ error: { code: 'SKERRY_INTERNAL', status: 500 } })
  expect(lines).toMatchObject([['error', 'a request failed', { operation: 'set' }]])
})

/** Ends the next subscription of the node, for a reason that takes much data or time to bring about. */
function endingWith({ state }: Server, reason: EndReason): void {
  const watch = state.text.watch.bind(state.text)
  vi.spyOn(state.text, 'watch').mockImplementationOnce((path, subscriber, ...rest) => {
    void turnEnd().then(() => subscriber.ended(reason))
    return watch(path, subscriber, ...rest)
  })
}

test('a watch that is too large ends with an error, and one that is stuck ends its socket', async () => {
  const node = await runningNode()
  const { send, heard, closed } = await live(node)
  endingWith(node, 'large')
  send({ id: 1, op: 'watch', path: 'a/*' })
  const error = { code: 'SKERRY_WATCH_TOO_LARGE', message: containing('a/*') }
  await expect.poll(() => heard.at(-1), SOON).toMatchObject([1, { error }])
  endingWith(node, 'stuck')
  send({ id: 2, op: 'watch', path: 'a/*' })
  expect(await closed).toBe(1013)
  endingWith(node, 'large')
  expect(await (await Client.open(node.url, 'a/*')).closed).toBe(1009)
})

test('a subscription with a query that can not be watched is refused before the upgrade', async () => {
  const { url } = await runningNode()
  for (const query of ['limit=0', 'order=up'])
    expect(await refusal(url, `a/*?${query}`)).toEqual({
      status: 400,
      code: 'SKERRY_RANGE_INVALID',
    })
})

test('the first subprotocol is chosen if none is bearer, and renewal is announced', async () => {
  const socket = new WebSocket(`${(await runningNode()).url.replace('http', 'ws')}/a`, ['x', 'y'])
  const [[{ headers }]] = (await Promise.all([once(socket, 'upgrade'), once(socket, 'open')])) as [
    [{ headers: object }],
    unknown,
  ]
  socket.terminate()
  expect(headers).toMatchObject({ 'sec-websocket-protocol': 'x', 'skerry-renewal': 'bearer' })
})

test('a socket builds one list at a time, and none once it has closed', async () => {
  const node = await runningNode()
  const ends: (() => void)[] = []
  const page = { entries: [], source: 'scan', hints: [] } as never
  vi.spyOn(node.state.text, 'pageInPieces').mockImplementation(
    () => new Promise((resolve) => ends.push(() => resolve(page))),
  )
  const { send, answer, socket } = await live(node)
  send(...[1, 2, 3].map((id) => ({ id, op: 'list', path: 'a/*' })), { id: 4, op: 'ping' })
  await answer(4)
  expect(ends).toHaveLength(1)
  ends[0]!()
  await answer(1)
  socket.terminate()
  await expect.poll(() => node.status().sockets, SOON).toBe(0)
  ends[1]!()
  await turnEnd()
  expect([ends.length, node.app.capacity.lists.held]).toEqual([2, 0])
})

test('a list that is read in pieces comes whole, unless it outgrows a message', async () => {
  const node = await runningNode()
  const entry = await node.state.text.set('a/1', '1')
  vi.spyOn(node.state.text, 'pageInPieces').mockImplementation(async () => {
    return { entries: Readable.from([[entry], [], [entry]]), source: 'scan', hints: [] } as never
  })
  const { send, answer } = await live(node)
  send({ id: 1, op: 'list', path: 'a/*' })
  expect(await answer(1)).toMatchObject({ result: [{ data: 1 }, { data: 1 }] })
  Object.assign(node.app.capacity, { maxMessageCharacters: 100 })
  send({ id: 2, op: 'list', path: 'a/*' })
  expect(await answer(2)).toMatchObject({ error: { code: 'SKERRY_WATCH_TOO_LARGE' } })
})

test('a delete of a glob and a batch keep their order among the writes of their socket', async () => {
  const node = await runningNode()
  const { send, answer } = await live(node)
  send({ id: 1, op: 'set', path: 'a/1', data: LARGE })
  send({ id: 2, op: 'delete', path: 'a/*' })
  send({ id: 3, op: 'set', path: 'a/2', data: LARGE })
  send({ id: 4, op: 'batch', data: [{ op: 'delete', path: 'a/2', ifMatch: '*' }] })
  expect([await answer(2), await answer(4)]).toEqual([{ result: 1 }, { result: ['a/2'] }])
})

test('upgrades that are still being checked count towards the limit of sockets', async () => {
  const node = await runningNode({ maxSockets: 1 })
  const streams = [new PassThrough(), new PassThrough()]
  for (const stream of streams)
    node.app.server.emit('upgrade', { url: '/a//b', headers: {}, socket: {} }, stream, Buffer.of())
  const answers = await Promise.all(streams.map((stream) => once(stream, 'data').then(String)))
  expect(answers).toEqual([containing('PATH_INVALID'), containing('SOCKETS_FULL')])
})

test('the clock skips its ticks while the subscriber is behind', () => {
  const env = new VirtualEnv()
  const socket = Object.assign(new EventEmitter(), { OPEN: 1, readyState: 1, send: vi.fn() })
  new SocketTargets({ env } as never).subscribeToClock(socket as never)
  for (const state of [
    { bufferedAmount: 4096 },
    { bufferedAmount: 4097 },
    { bufferedAmount: 0, readyState: 2 },
  ]) {
    Object.assign(socket, state)
    env.advance(1000)
  }
  expect([socket.send.mock.calls.length, socket.listenerCount('pong')]).toEqual([2, 1])
})

test.each(['a', '_skerry/live?protocol=2'])('a socket on /%s is pinged', async (path) => {
  const env = new VirtualEnv()
  const { socket } = await new Caller(await runningNode({}, env), '').open(`/${path}`)
  env.advance(30_000)
  await once(socket, 'ping')
})

test('a delete waits for its commit level as other writes do', async () => {
  const node = await runningNode()
  await node.state.set('a', 1)
  const { send, answer } = await live(node)
  send({ id: 1, op: 'delete', path: 'a', commit: 'ONE', timeoutMs: 1 })
  expect([await answer(1), await node.state.get('a')]).toMatchObject([
    { error: { code: 'SKERRY_COMMIT_UNREACHED' } },
    null,
  ])
})

test.each([-3000, 3000])(
  'after a step of the clock by %i ms, a device must ask for the time before it delivers',
  async (stepMs) => {
    const env = new VirtualEnv()
    const node = await runningNode({}, env)
    const idle = await live(node)
    const selling = await live(node)
    const other = await live(node)
    for (const device of [idle, selling]) {
      device.send({ id: 1, op: 'ping', path: 'time' })
      await device.answer(1)
    }
    env.stepClock(stepMs)
    const data = [{ kind: 'set', stamp: 1, path: 'sale', data: 1 }]
    const delivery = { op: 'deliver', client: 'a'.repeat(32), data }
    selling.send({ id: 2, ...delivery })
    expect(await selling.answer(2)).toMatchObject({ error: { code: 'SKERRY_STAMP_AHEAD' } })
    env.advance(1000)
    for (const { heard } of [idle, selling])
      await expect.poll(() => heard, SOON).toContainEqual([0, { clock: true }])
    other.send({ id: 1, op: 'get', path: 'sale' })
    expect(await other.answer(1)).toEqual({ result: null })
    expect(other.heard).not.toContainEqual([0, { clock: true }])
    selling.send({ id: 3, op: 'ping', path: 'time' }, { id: 4, ...delivery })
    expect(await selling.answer(4)).toEqual({ result: [{ outcome: 'written' }] })
  },
)
