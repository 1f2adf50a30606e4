import { expect, test, vi } from 'vitest'
import { sleep } from '../../src/core/sleep.ts'
import { type ConsumedEvent, generateKey } from '../../src/events.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { FAST, pair, skerry } from './consumer-pair.ts'
import { group, IDS } from './group.ts'

const HOUR_MS = 3_600_000
const SLOW = { pollMs: 600_000 }
/** Short, since a new registry grants no slot for one lease. A lone worker that loses its lease repeats nothing. */
const LEASE_MS = 2000

test('a backlog beyond the remembered events keeps the order of each device through a join and a stop', async () => {
  const { site, env, cluster, work } = await group()
  await work('a1', 'a2')
  for (let part = 0; part < 12; part++) {
    const events = Array.from({ length: 2000 }, (_, n) => ({ device: n % 40 }))
    await site.at('a1').putMany(events.map((event) => ({ key: site.nextKey(), event })))
    await env.advance(20_000)
  }
  const byDevice = Array.from({ length: 40 }, (): string[] => [])
  const consume = (id: string, batchMs: number) => {
    const handler = async (events: ConsumedEvent[]) => {
      await sleep(env, batchMs)
      for (const { key, event } of events) byDevice[(event as { device: number }).device]!.push(key)
    }
    return site
      .at(id)
      .consumeBatches('totals', handler, { worker: cluster.worker(id), by: 'device' })
  }
  const fast = consume('a1', 1)
  consume('a2', 5000)
  await env.advance(3000)
  await work('a3')
  await env.advance(3000)
  consume('a3', 500)
  await env.advance(3000)
  await env.pass(cluster.worker('a2').stop())
  await env.advance(60_000)
  expect(byDevice.map(({ length }) => length)).toEqual(byDevice.map(() => 600))
  expect(byDevice.filter((keys) => keys.join() !== keys.toSorted().join()).length).toBe(0)
  expect(fast.status().lagMs).toBe(0)
})

test('over HTTP, a single registry and a blocked member are reported, and retire passes shared progress', async () => {
  const { a, b, count } = await pair()
  const unshared = a.events.consume('totals', vi.fn(), FAST)
  const shared = b.events.consume('totals', vi.fn(), { ...FAST, worker: b.cluster.worker('b') })
  expect(count('the one node that hosts the registry')).toBe(1)
  const status = async () => (await skerry(a, 'status')).stdout.replaceAll(/\s+/g, ' ')
  await expect.poll(status).toContain("on b is blocked: a runs it without the option 'worker'")
  await unshared.close()
  await expect.poll(status).toContain('totals on b: running, share 0%')
  await expect.poll(async () => (await skerry(a, 'retire b')).code).toBe(0)
  await shared.close()
  expect(await a.events.forgetConsumer('totals')).toBe(true)
  const position = { key: '', isStart: true }
  for (const call of [[], { name: 'x', add: ['k'] }, { name: 'x', position, add: [1] }]) {
    const request = { method: 'POST', body: JSON.stringify(call) }
    expect((await fetch(`${b.url}/_skerry/events/replicas/progress`, request)).status).toBe(400)
  }
  expect(await b.events.consumerNames()).toEqual([])
})

test('a member without the consumer prunes its copy, and counts for a failover', async () => {
  const { site, env, cluster, work, consume, handled, copyOn } = await group()
  await work('a1', 'a2')
  const keys = await site.put('a1', 10)
  const [first] = [consume('a1', SLOW), consume('a2', SLOW)]
  await env.advance(1000)
  expect((await copyOn('a3')).handled).toEqual(keys)
  await env.advance(3 * HOUR_MS)
  for (const id of IDS) expect((await copyOn(id)).handled).toEqual([])
  await env.pass(Promise.all([first.close(), cluster.worker('a1').stop()]))
  site.away.add('a1')
  keys.push(...(await site.put('a2', 10)))
  await env.advance(SLOW.pollMs)
  expect(handled.toSorted()).toEqual(keys)
})

test('retention reports the events that no member has handled, and not those whose save a member has missed', async () => {
  const { site, env, work, consume } = await group({ retention: 'PT2H' })
  await work('a1')
  const standby = consume('a2')
  const owner = consume('a1')
  await env.advance(1000)
  await env.pass(standby.close())
  site.away.add('a2')
  await site.put('a1', 5)
  await env.advance(2000)
  site.away.clear()
  await site.put('a1', 1)
  await env.advance(2000)
  await env.pass(owner.close())
  await site.put('a1', 2)
  await env.advance(4.5 * HOUR_MS)
  const again = consume('a2')
  await env.advance(1000)
  expect(again.status()).toMatchObject({ lagMs: 0, expired: { events: 2 } })
})

test.each([
  ['devcie', 1],
  ['device', 0],
])("the node warns only if its first events all lack the field '%s'", async (by, warnings) => {
  const { a, count } = await pair(LEASE_MS)
  const events = Array.from({ length: 50 }, (_, n) => (n === 5 ? { device: n } : {}))
  await a.events.putMany(events.map((event) => ({ key: generateKey(), event })))
  const [worker, handler] = [a.cluster.worker('a'), vi.fn()]
  a.events.consume('totals', handler, { ...FAST, worker, by })
  await worker.start()
  await expect.poll(() => handler).toHaveBeenCalledTimes(51)
  expect(count(`field '${by}'`)).toBe(warnings)
})

test('a handover does not wait for a handler that awaits the close of its node', async () => {
  const cluster = { slots: 8, leaseMs: LEASE_MS, handoverTimeoutMs: HOUR_MS }
  const node = await runningNode({ cluster, events: PATIENT_EVENTS })
  const worker = (await node.joined()).worker(node.id)
  await worker.start()
  await node.events.put(generateKey(), 'stop')
  let hasClosed = false
  const handler = async () => {
    await node.close()
    hasClosed = true
  }
  const consumer = node.events.consume('totals', handler, { ...FAST, worker })
  await expect.poll(() => hasClosed).toBe(true)
  await consumer.ended
})

/** A group with three pages of progress, of which each takes 10 s to reach the empty disk of a3. */
async function withSlowCopy() {
  const scene = await group(PATIENT_EVENTS)
  const { site, env, work, consume } = scene
  await work('a1')
  consume('a1')
  const add = Array.from({ length: 6000 }, site.nextKey)
  await site.at('a1').answerProgress({ name: 'totals', add, position: { key: '', isStart: true } })
  await env.advance(1000)
  await site.remove('a3')
  await site.start('a3')
  const calls = vi.spyOn(site.transport, 'progress').mockImplementation(async ({ id }, call) => {
    if (call.listFrom !== undefined) await sleep(env, 10_000)
    return site.at(id).answerProgress(call)
  })
  return { ...scene, calls }
}

test('a long copy of the progress shows in the status, and does not delay a stop', async () => {
  const { site, env, consume, copyOn } = await withSlowCopy()
  const [consumer, closed, failed] = [consume('a3'), vi.fn(), vi.fn()]
  site.at('a3').on('error', failed)
  await env.advance(15_000)
  const { shared } = consumer.status()
  void consumer.close().then(closed)
  await env.advance(10_000)
  expect(closed).toHaveBeenCalled()
  expect(shared?.blocked).toContain('still copying')
  const again = consume('a3')
  await env.advance(90_000)
  expect([(await copyOn('a3')).copy, again.status().shared?.blocked]).toEqual(['full', undefined])
  expect(failed).not.toHaveBeenCalled()
})

test('saves during a long copy cause no burst of calls at its end', async () => {
  const { site, env, calls, copyOn } = await withSlowCopy()
  const position = { key: '', isStart: true }
  for (let save = 0; save < 200; save++)
    await site.at('a3').answerProgress({ name: 'totals', add: [site.nextKey()], position })
  await env.advance(90_000)
  expect((await copyOn('a3')).copy).toBe('full')
  expect(calls.mock.calls.length).toBeLessThan(100)
})

test('one call forgets a progress whose deletion outlasts the timeout of a call', async () => {
  const { site, env } = await group()
  const add = Array.from({ length: 6000 }, site.nextKey)
  for (const id of IDS)
    await site.at(id).answerProgress({ name: 'totals', add, position: { key: '', isStart: true } })
  await env.advance(1000)
  const disk = site.disks.get('a2')!.hints
  const write = disk.write.bind(disk)
  vi.spyOn(disk, 'write').mockImplementation(async (...given) => {
    await sleep(env, 200)
    return write(...given)
  })
  expect(await env.pass(site.at('a1').forgetConsumer('totals'))).toBe(true)
  for (const id of IDS) expect(await site.at(id).consumerNames()).toEqual([])
})
