import { once } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Deferred } from '../../src/core/deferred.ts'
import { sleep } from '../../src/core/sleep.ts'
import { generateKey } from '../../src/events.ts'
import { diagnoseEvents } from '../../src/events/server/findings.ts'
import { silent } from '../../src/server/log.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { trio } from './trio.ts'

async function withEvents() {
  const scene = await trio()
  Object.assign(scene.env, { newCallTracker: machineEnv.newCallTracker })
  for (const n of [0, 1, 2]) await scene.coordinator.put(scene.key(n), n, 'ALL')
  return scene
}

async function nested(depth: number, close: () => Promise<void>): Promise<void> {
  await (depth === 0 ? close() : nested(depth - 1, close))
}

test.each<[string, (close: () => Promise<void>, pause: Promise<void>) => Promise<unknown>]>([
  ['directly', (close) => close()],
  ['through many functions', (close) => nested(30, close)],
  ['with other work', (close, pause) => Promise.allSettled([close(), pause])],
  ['in a chain', async (close, pause) => pause.then(close).finally(() => undefined)],
  [
    'later',
    async (close, pause) => {
      const closed = close()
      await pause
      await closed
    },
  ],
])(
  'a handler can await the close of its consumer %s, and its event counts as handled',
  async (_, wait) => {
    const { coordinator, env, pass } = await withEvents()
    const handled: unknown[] = []
    const consumer = coordinator.consume('c', async ({ event }) => {
      await sleep(env, 10)
      await wait(() => consumer.close(), sleep(env, 1000))
      handled.push(event)
    })
    await pass(8000, 1000)
    expect(handled).toEqual([0])
    coordinator.consume('c', ({ event }) => handled.push(event))
    await pass()
    expect(handled).toEqual([0, 1, 2])
  },
)

test.each([
  ['inside', 20_000],
  ['outside', 20_000],
])('a close from %s that the handler does not await waits for it', async (caller, workMs) => {
  const { coordinator, env, pass } = await withEvents()
  const steps: string[] = []
  const close = (): void => void consumer.close().then(() => steps.push('closed'))
  const consumer = coordinator.consume('c', async () => {
    if (caller === 'inside') close()
    await sleep(env, workMs)
    steps.push('handled')
  })
  await pass()
  if (caller === 'outside') close()
  await pass(workMs + 1000, 1000)
  expect(steps).toEqual(['handled', 'closed'])
})

test("a handler can await its close whatever the application's settings for stack traces", async () => {
  const { coordinator, pass } = await withEvents()
  const settings = { stackTraceLimit: 0, prepareStackTrace: () => 'hidden' }
  const read = () => Object.keys(settings).map((key) => [key, Reflect.get(Error, key)] as const)
  const saved = Object.fromEntries(read())
  onTestFinished(() => void Object.assign(Error, saved))
  Object.assign(Error, settings)
  const consumer = coordinator.consume('c', (): Promise<void> => consumer.close())
  await pass(2000, 1000)
  expect(coordinator.consumers).toEqual([])
  expect(read()).toEqual(Object.entries(settings))
})

test.each([
  [20_000, ['handled', 'closed']],
  [60_000, ['warned', 'handled', 'closed']],
])('a close during a handler of %i ms goes through %j', async (workMs, expected) => {
  const { coordinator, env, pass } = await withEvents()
  const steps: string[] = []
  coordinator.on('consumerSlowClose', () => steps.push('warned'))
  const consumer = coordinator.consume('c', () =>
    sleep(env, workMs).then(() => steps.push('handled')),
  )
  await pass()
  void consumer.close().then(() => steps.push('closed'))
  await pass(61_000, 250)
  expect(steps).toEqual(expected)
})

test("a handler that closes another consumer waits for that consumer's handler", async () => {
  const { coordinator, env, pass } = await withEvents()
  const steps: string[] = []
  const slow = coordinator.consume('slow', () =>
    sleep(env, 20_000).then(() => steps.push('handled')),
  )
  await pass()
  coordinator.consumeBatches('other', () => slow.close().then(() => steps.push('closed')))
  await pass(21_000, 1000)
  expect(steps).toEqual(['handled', 'closed'])
})

test('a handler can await the close of its node, and its progress is saved', async () => {
  const cluster = { slots: 8, leaseMs: LONG_LEASE_MS, handoverTimeoutMs: 600_000 }
  const node = await runningNode({ events: PATIENT_EVENTS, cluster })
  await node.events.put(generateKey(), 1)
  const failed = vi.fn()
  node.events.on('error', failed)
  await node.events.consume('last', () => node.close(), { from: '' }).ended
  expect(failed).not.toHaveBeenCalled()
})

test('a shutdown closes the coordinator only after a handler that awaits it has returned', async () => {
  const { coordinator, env, pass } = await withEvents()
  const steps: string[] = []
  coordinator.consume('c', async () => {
    await coordinator.endConsumers(0)
    // Like a node, this waits for the coordinator only for a limited time.
    await Promise.race([coordinator.close().then(() => steps.push('closed')), sleep(env, 2000)])
    steps.push('handled')
  })
  await pass(4000, 250)
  expect(steps).toEqual(['handled', 'closed'])
})

test('a failed shutdown is reported to its caller while a consumer runs', async () => {
  const { coordinator } = await withEvents()
  coordinator.consume('c', vi.fn())
  const shutdown = Promise.reject(new Error('the disk failed'))
  await expect(coordinator.awaitShutdown(shutdown)).rejects.toThrow('the disk failed')
})

test('a shutdown waits for handlers up to its limit, and lets them put events', async () => {
  const { coordinator, env, key, pass } = await withEvents()
  coordinator.consumeBatches('slow', () =>
    sleep(env, 20_000).then(() => coordinator.put(key(9), 9)),
  )
  coordinator.consumeBatches('overdue', () => sleep(env, 40_000))
  await pass()
  const ending = coordinator.endConsumers(30_000)
  await pass(30_000, 5000)
  expect(await ending).toEqual(['overdue'])
  expect(await coordinator.get(key(9))).toMatchObject({ event: 9 })
})

test('a stopping node warns of a handler that outlasts handoverTimeoutMs', async () => {
  const warned = new Deferred<void>()
  const warn = vi.fn((fields: object) => 'consumer' in fields && warned.resolve())
  const cluster = { slots: 8, leaseMs: LONG_LEASE_MS, handoverTimeoutMs: 1 }
  const node = await runningNode({ events: PATIENT_EVENTS, cluster, logger: { ...silent, warn } })
  await node.events.put(generateKey(), 1)
  const handler = vi.fn(() => warned.promise)
  node.events.consume('billing', handler, { from: '' })
  await expect.poll(() => handler).toHaveBeenCalled()
  await node.close()
  expect(warn).toHaveBeenCalledWith(
    { consumer: 'billing' },
    expect.stringContaining('handled again'),
  )
})

test('the finding of a stuck batch names its range, and blames no single event', async () => {
  const { coordinator, key, pass } = await withEvents()
  coordinator.consumeBatches('c', () => Promise.reject(new Error('no price')))
  await pass(60_000, 10_000)
  const finding = diagnoseEvents('a', coordinator.status(), 0).findings!.find(
    ({ kind }) => kind === 'consumer',
  )!
  expect(finding.says).toContain(`a batch of 3 events, from ${key(0)} to ${key(2)}`)
  expect(finding.advice).toContain('batchSize: 1')
  expect(finding.command).toBeUndefined()
})

test.each<[string, (signal: AbortSignal) => Promise<unknown>, string[]]>([
  ['its reason', (signal) => once(signal, 'abort').then(() => signal.throwIfAborted()), []],
  ['an AbortError of Node', (signal) => once(new EventTarget(), 'answer', { signal }), []],
  [
    'another error',
    (signal) => once(signal, 'abort').then(() => Promise.reject(new Error('down'))),
    ['down'],
  ],
])('a handler that the signal ends with %s gets its event again', async (_, wait, reported) => {
  const { coordinator, pass } = await withEvents()
  const errors: string[] = []
  coordinator.on('error', (error) => errors.push((error as Error).message))
  const consumer = coordinator.consume(
    'c',
    ({ event }): unknown => event === 1 && wait(consumer.signal),
  )
  await pass()
  expect(consumer.signal.aborted).toBe(false)
  await Promise.all([consumer.close(), pass()])
  expect(errors).toEqual(reported)

  const handled: unknown[] = []
  coordinator.consume('c', ({ event }) => handled.push(event))
  await pass()
  expect(handled).toEqual([1, 2])
})

test("the stop of a node aborts its consumers' signals before it waits for them", async () => {
  const server = await runningNode({
    cluster: { name: 'one', leaseMs: LONG_LEASE_MS, handoverTimeoutMs: 3_600_000 },
    events: { ...PATIENT_EVENTS, replicationFactor: 1 },
  })
  await server.joined()
  await server.events.put(generateKey(), 'bill')
  const began = new Deferred<void>()
  const consumer = server.events.consume('c', (): unknown => {
    began.resolve()
    return once(new EventTarget(), 'answer', { signal: consumer.signal })
  })
  await began.promise
  await server.close()
  await consumer.ended
  expect(consumer.signal.aborted).toBe(true)
})
