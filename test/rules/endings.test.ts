import { once } from 'node:events'
import { connect } from 'node:net'
import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Env } from '../../src/core/env.ts'
import type { Server } from '../../src/index.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { EVERYONE } from '../../src/server/access/access.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { Upgrades } from '../../src/server/sockets/upgrade.ts'
import { backupBytes } from '../../src/store/disk/backup.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { Partials } from '../../src/sync/large-entries/partials.ts'
import { connected } from '../client/connected.ts'
import { runningNode } from '../server/running.ts'
import { Caller } from './caller.ts'
import { openVolume } from '../support/volume.ts'

// Each thing that begins ends: timers, subscriptions, scans, parts, and the shares and places of callers.

/** Begins to watch `a/*`; the result ends that. */
const WATCHES: Readonly<Record<string, (node: Server) => Promise<() => unknown>>> = {
  'a plain socket that breaks': async (node) => {
    const { socket } = await new Caller(node, '').open('/a/*')
    return () => socket.terminate()
  },
  'a watch of a client': async ({ url }) => {
    const watch = connected(url).watch('a/*')
    return () => watch.close()
  },
  'a client that is closed': async ({ url }) => {
    const client = connected(url)
    client.watch('a/*')
    return () => client.close()
  },
  'a loop in the process': async ({ state }) => {
    const values = state.watch('a/*')[Symbol.asyncIterator]()
    await values.next()
    return () => values.return()
  },
  'a watch of an offline client': async ({ url }) => {
    const watch = connected(url, { offline: true }).watch('a/*')
    return () => watch.close()
  },
}

test.each(Object.entries(WATCHES))('%s leaves no subscription at the node', async (_, watch) => {
  const node = await runningNode()
  const subscribers = async () =>
    /^skerry_subscribers (\d+)$/m.exec(await new Caller(node, '').ask('GET', '/metrics'))?.[1]
  const end = await watch(node)
  await expect.poll(subscribers).toBe('1')
  await end()
  await expect.poll(subscribers).toBe('0')
})

test('nodes that are closed leave no timer, whichever part has set it', async () => {
  const timers = new Set<Error>()
  const setTimer: Env['setTimer'] = (delayMs, callback) => {
    const origin = new Error(`a timer of ${delayMs} ms`)
    timers.add(origin)
    const cancel = machineEnv.setTimer(delayMs, () => timers.delete(origin) && callback())
    return () => timers.delete(origin) && cancel()
  }
  const env = { ...machineEnv, setTimer }
  const filters = { 'a/*': { ttlMs: 3_600_000 } }
  const office = await runningNode(
    { filters, keys: ['a/*'], cluster: {}, events: { replicationFactor: 1 } },
    env,
  )
  const shop = await runningNode({ leader: office.url, keys: ['a/*'] }, env)
  for (const node of [office, shop]) await WATCHES['a plain socket that breaks']!(node)
  await shop.state.set('a/1', 1)
  await expect.poll(() => office.state.get('a/1')).toBeDefined()
  await new Caller(office, '').ask('POST', '/_skerry/events', '1')
  await new Caller(office, '').ask('GET', '/_skerry/status')
  expect(timers.size).toBeGreaterThan(5)
  for (const node of [office, shop]) await node.close()
  await expect.poll(() => [...timers].map(({ stack }) => stack), { timeout: 3000 }).toEqual([])
})

/** An engine that counts its open scans and walks, with two large entries. */
async function countingEngine() {
  const engine = Object.assign(new MemoryEngine(), { open: 0 })
  // A scan holds its snapshot from the call on, even if nobody reads it.
  function counted<T>(chunks: AsyncIterable<T>): AsyncIterable<T> {
    const source = chunks[Symbol.asyncIterator]()
    let isOpen = true
    engine.open++
    const closedIfDone = (result: IteratorResult<T>): IteratorResult<T> => {
      if (result.done === true && isOpen) engine.open--
      isOpen &&= result.done !== true
      return result
    }
    const iterator: AsyncIterator<T> = {
      next: () => source.next().then(closedIfDone),
      return: () => source.return!().then(closedIfDone),
    }
    return { [Symbol.asyncIterator]: () => iterator }
  }
  const [scan, walk] = [engine.scan.bind(engine), engine.walk.bind(engine)]
  engine.scan = (range) => counted(scan(range))
  engine.walk = (asked) => counted(walk(asked))
  const node = await runningNode({
    memory: undefined,
    store: { openVolume, open: (env, given) => LocalStore.open(engine, env, given) },
  })
  for (const path of ['a/1', 'a/2']) await node.state.set(path, 'x'.repeat(3_000_000))
  return { engine, node }
}

test('a backup whose reader goes away leaves no scan open', async () => {
  const { engine } = await countingEngine()
  const bytes = backupBytes(engine)
  await bytes.next()
  expect(engine.open).toBeGreaterThan(1)
  await bytes.return(undefined)
  await expect.poll(() => engine.open).toBe(0)
})

test('a caller that goes away leaves no scan open and holds no share, on any route', async () => {
  const { engine, node } = await countingEngine()
  const { requests, answers, lists } = node.app.capacity
  const held = () => [engine.open, requests.held, answers.held, lists.held]
  const asked = [...node.routes.keys].flatMap((route) =>
    ['a/1', 'a/*'].map((path) => route.replace('*', path)),
  )
  for (const line of new Set(asked)) {
    const socket = connect(Number(new URL(node.url).port), '127.0.0.1')
    const body = line.startsWith('GET') ? '' : 'content-length: 100000\r\nexpect: 100-continue\r\n'
    socket.write(`${line} HTTP/1.1\r\nhost: localhost\r\n${body}\r\n`)
    await once(socket, 'data')
    socket.destroy()
    await expect.poll(held, { message: line, interval: 5 }).toEqual([0, 0, 0, 0])
  }
  for (const [op, path] of [
    ['get', 'a/1'],
    ['list', 'a/*'],
  ] as const) {
    await node.state.set('a/1', op.repeat(100_000))
    await new Caller(node, '').tell(op, path)
    await expect.poll(held, { message: op }).toEqual([0, 0, 0, 0])
  }
})

test('a link that has ended takes no more parts of large entries', async () => {
  const office = await runningNode()
  const shop = await runningNode({ leader: office.url })
  await expect.poll(() => office.status().sync.links).toMatchObject([{ open: true }])
  const leave = vi.spyOn(Partials.prototype, 'leave')
  onTestFinished(() => leave.mockRestore())
  await shop.close()
  await expect.poll(() => new Set(leave.mock.contexts).size).toBe(2)
})

test('a caller that is gone before it is let in keeps no place for sockets', async () => {
  const targets = { state: { assertOpen: () => undefined } }
  const access = { admit: () => turnEnd().then(() => EVERYONE) }
  const bounds = { maxSockets: 10, maxSocketsPerClient: 1, compress: 'never' } as const
  const upgrades = new Upgrades(targets as never, access as never, bounds, undefined as never)
  const request = { url: '/a', method: 'GET', headers: {}, socket: { remoteAddress: '::1' } }
  const [gone, next] = [new PassThrough(), new PassThrough()]
  upgrades.handle(request as never, gone, Buffer.alloc(0))
  gone.destroy()
  await turnEnd().then(turnEnd)
  upgrades.handle(request as never, next, Buffer.alloc(0))
  // It gets as far as the handshake, for which it lacks the headers.
  expect(String(await once(next, 'data'))).toMatch(/^HTTP\/1.1 400 /)
})
