import { expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { sleep } from '../../src/core/sleep.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { Records } from '../../src/events/log/records.ts'
import { RECENT_KEYS, WriteMarks } from '../../src/events/log/write-marks.ts'
import type { BatchHandler } from '../../src/events/consumers/options.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { until } from '../support/redis-server.ts'
import { VirtualEnv } from './sim/env.ts'
import { Site } from './site.ts'
import { trio } from './trio.ts'

const HOUR_MS = 3_600_000

/** A consumer on `a1` that has handled 50 events of `a2`. `old` makes keys below those. */
async function caughtUp() {
  const site = await Site.of({ pageRows: 2 }, 'a1', 'a2')
  const [startMs, handled] = [wallMs(site.env), [] as unknown[]]
  await site.put('a2', 50)
  const consumer = site.at('a1').consume('c', ({ event }) => handled.push(event))
  await site.env.advance(60_000)
  handled.length = site.rows = 0
  return { site, consumer, handled, old: (n: number) => keyAt(startMs - HOUR_MS + n) }
}

test('the next poll fetches events with old keys, and none of the handled ones after them', async () => {
  const { site, handled, old } = await caughtUp()
  for (const n of [4, 1, 3, 0, 2]) await site.at('a2').put(old(n), n)
  await site.env.advance(1000)
  expect([handled, site.rows]).toEqual([[0, 1, 2, 3, 4], 5])
})

test('an old key that a peer stored just before its restart is found at the next poll', async () => {
  const { site, handled, old } = await caughtUp()
  await site.at('a2').put(old(0), 'late')
  await site.start('a2')
  await site.env.advance(1000)
  expect(handled).toEqual(['late'])
})

test('the events that a peer stored while it was unreachable come with its first answer', async () => {
  const { coordinator, away, logs, key, pass } = await trio()
  const handler = vi.fn()
  coordinator.consume('c', handler)
  await pass()
  away.add('c')
  await logs.c.put(key(), 1)
  await pass(30_000, 1000)
  away.clear()
  await pass(1000)
  expect(handler).toHaveBeenCalledOnce()
})

test('a peer that ignores marks is polled for recent keys only, and rechecked after `lateMs`', async () => {
  const { coordinator, transport, logs, key, pass } = await trio()
  transport.range.mockImplementation(({ id }, range) =>
    logs[id as 'b'].rangeReplicas({ ...range, since: undefined, lateFrom: undefined }),
  )
  const handled: unknown[] = []
  coordinator.consume('c', ({ event }) => handled.push(event))
  await pass(20_000, 1000)
  await logs.b.put(key(), 'late')
  await logs.b.put(key(15_000), 'a little late')
  await pass(579_000)
  expect(handled).toEqual(['a little late'])
  await pass(1000)
  expect(handled).toEqual(['a little late', 'late'])
})

test('after a restart, new events come before and between the batches of the recheck', async () => {
  const { site, consumer, handled, old } = await caughtUp()
  await consumer.close()
  for (let n = 0; n < 4; n++) await site.at('a2').put(old(n), n)
  await site.env.advance(3 * HOUR_MS)
  await site.at('a2').put(site.nextKey(), 'backlog')
  const position = () => new Records(site.disks.get('a1')!.hints, 'consumers/').get('at/c')
  const seen = new Set<string>()
  let calls = 0
  const restarted = await site.start('a1')
  restarted.consume('c', async ({ event }) => {
    seen.add(`${++calls} call, position '${position()}'`)
    handled.push(event)
    if (event === 0) await site.at('a2').put(site.nextKey(), 'new')
    await sleep(site.env, 1000)
    calls--
  })
  await site.env.advance(10_000)
  expect(handled).toEqual(['backlog', 0, 'new', 1, 2, 3])
  expect([...seen]).toEqual(["1 call, position ''"])
  expect(position()).not.toBe('')
})

test('a mark yields all keys since, until the log has forgotten any of them', async () => {
  const marks = new WriteMarks(new VirtualEnv())
  const write = async (count: number) => {
    const done = Promise.resolve()
    for (let n = 0; n < count; n++) marks.written(String(n), '1', done)
    await done
    return marks.mark()
  }
  const [first, second, third] = [marks.mark(), await write(RECENT_KEYS), await write(RECENT_KEYS)]
  await write(1)
  const counts = [first, second, third, ''].map((mark) => marks.listSince(mark)?.length)
  expect(counts).toEqual([undefined, RECENT_KEYS + 1, 1, undefined])
})

test('a poll over HTTP gets an old key that only a peer has', async () => {
  const [cluster, events] = [{ slots: 8, leaseMs: LONG_LEASE_MS }, PATIENT_EVENTS]
  const a = await runningNode({ id: 'a', events, cluster })
  const b = await runningNode({ id: 'b', events, cluster: { ...cluster, registry: a.url } })
  await until(() => [a, b].every((node) => node.events.status().peers === 1))
  const handled: unknown[] = []
  a.events.consume('c', ({ event }) => handled.push(event), { from: '', pollMs: 5 })
  for (const hours of [1, 2, 3]) {
    await b.events.put(keyAt(Date.now() - hours * HOUR_MS), hours)
    await until(() => handled.length === hours)
  }
  expect(handled).toEqual([1, 2, 3])
})

test.for([
  { batchSize: 1, crashAt: 1, repeated: [1] },
  { batchSize: 1, crashAt: 3, repeated: [3] },
  { batchSize: 2, crashAt: 3, repeated: [1, 3] },
  { batchSize: 2, crashAt: 5, repeated: [5, 'recent'] },
])('the interrupted call with $repeated is the first after a restart', async (given) => {
  const { batchSize, crashAt, repeated } = given
  const { site, consumer, old } = await caughtUp()
  await consumer.close()
  const interrupt: BatchHandler = (events) => {
    if (events.some(({ event }) => event === crashAt)) throw new Error('not saved')
  }
  site.at('a1').on('error', vi.fn()).consumeBatches('c', interrupt, { batchSize })
  await site.env.advance(1000)
  for (const n of [1, 3, 5]) await site.at('a2').put(old(n), n)
  await site.at('a2').put(site.nextKey(), 'recent')
  await site.env.advance(1000)
  const restarted = await site.start('a1')
  for (const n of [0, 2, 6]) await site.at('a2').put(old(n), n)
  await site.at('a2').put(site.nextKey(), 'new')
  const calls: unknown[][] = []
  restarted.consumeBatches('c', (all) => calls.push(all.map(({ event }) => event)), { batchSize })
  await site.env.advance(1000)
  expect(calls[0]).toEqual(repeated)
  expect(calls.flat()).toEqual([...new Set([...calls.flat(), 0, 2, 5, 6, 'recent', 'new'])])
})

test('after a start, the lag does not return to 0 before the late events are handled', async () => {
  const { site, consumer, handled, old } = await caughtUp()
  await consumer.close()
  await site.at('a2').put(old(0), 'late')
  await site.at('a2').put(site.nextKey(), 'new')
  await site.env.advance(1000)
  const range = site.transport.range.bind(site.transport)
  site.transport.range = (...given) => sleep(site.env, 50).then(() => range(...given))
  const next = site.at('a1').consume('c', ({ event }) => handled.push(event))
  while (handled.length === 0 || next.status().lagMs > 0) await site.env.advance(20)
  expect(handled).toEqual(['new', 'late'])
})

test('a stopped consumer is no longer measured once its log is closed', async () => {
  const { site, consumer } = await caughtUp()
  await consumer.close()
  await site.env.advance(1000)
  const read = vi.spyOn(site.log('a1'), 'rangeReplicas')
  site.log('a1').close()
  await site.env.advance(30_000)
  expect(read).not.toHaveBeenCalled()
})
