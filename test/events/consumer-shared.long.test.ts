import { expect, test, vi } from 'vitest'
import { sleep } from '../../src/core/sleep.ts'
import type { ConsumedEvent } from '../../src/events.ts'
import { FAST, pair, skerry } from './consumer-pair.ts'
import { group, IDS } from './group.ts'

const HOUR_MS = 3_600_000
const SLOW = { pollMs: 600_000 }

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
