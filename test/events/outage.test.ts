import { expect, test, vi } from 'vitest'
import { Records } from '../../src/events/log/records.ts'
import { resolveOptions } from '../../src/events/options.ts'
import { UnderReplicatedEvents } from '../../src/events/repair/under-replicated.ts'
import { diagnoseEvents } from '../../src/events/server/findings.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from './sim/env.ts'
import { Disk, Life } from './sim/node.ts'
import { Site } from './site.ts'
import { trio } from './trio.ts'

const HOUR_MS = 3_600_000

test('under-replicated events have a limit only if it is set, or their list is in memory', () => {
  const env = new VirtualEnv()
  const engine = new Disk(env).mount(new Life(env, () => 0))
  const given = [{ engine }, { engine, maxUnderReplicated: 5 }, { engine: new MemoryEngine() }, {}]
  const limits = given.map((options) => resolveOptions({ env, ...options }).maxUnderReplicated)
  expect(limits).toEqual([Infinity, 5, 1_000_000, 1_000_000])
})

test('the status is urgent from half of the limit', async () => {
  const { coordinator, key } = await trio({ maxUnderReplicated: 4 })
  coordinator.setAvailable('c', false)
  const found = []
  for (let n = 0; n < 4; n++) {
    await coordinator.put(key(n), n)
    await coordinator.settled()
    found.push(...diagnoseEvents('a', coordinator.status(), 0).findings!)
  }
  expect(found.map(({ urgency }) => urgency)).toEqual(['later', 'now', 'now', 'now'])
  expect(found[1]!.says).toMatch(/^will refuse all puts .* 4 under-replicated events, and has 2/)
  expect(found[3]!.says).toMatch(/^refuses all puts/)
})

test('retries during an outage read only its last hour, and the member then gets every event', async () => {
  const site = await Site.of({ replicationFactor: 3, hintWindowMs: 1000 }, 'a1', 'a2', 'a3')
  site.away.add('a3')
  const keys = []
  for (const count of [100, 100, 1]) {
    keys.push(...(await site.put('a1', count)))
    await site.env.advance(HOUR_MS)
  }
  site.rows = 0
  const write = vi.spyOn(site.disks.get('a1')!.hints, 'write')
  await site.env.advance(HOUR_MS)
  expect(site.rows).toBeLessThan(20)
  expect(write).not.toHaveBeenCalled()
  expect((await site.start('a1')).status()).toMatchObject({ hints: 0, underReplicated: 201 })
  site.away.clear()
  await site.env.advance(HOUR_MS)
  expect(keys.filter((key) => !site.holders(key).includes('a3'))).toEqual([])
  expect(site.at('a1').status().underReplicated).toBe(0)
})

test('an event that a full disk could not list is repaired all the same', async () => {
  const { coordinator, engine, logs, key, pass } = await trio()
  const write = vi.spyOn(engine, 'write').mockRejectedValue(new Error('the disk is full'))
  coordinator.setAvailable('c', false)
  await coordinator.put(key(), 1)
  await pass()
  expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 1 })
  write.mockRestore()
  coordinator.setAvailable('c', true)
  await coordinator.settled()
  expect([await logs.c.get(key()), coordinator.status().underReplicated]).toEqual([1, 0])
})

test('the count is exact although the list changes before and during the read of a page', async () => {
  const [records, env] = [new Records(new MemoryEngine()), new VirtualEnv()]
  const event = (key: string) => ({ key, holders: [], missing: 1, reason: '' })
  const earlier = new UnderReplicatedEvents(records, env)
  for (const key of 'bcde') await earlier.set(event(key))
  const list = new UnderReplicatedEvents(records, env)
  await Promise.all([list.remove('b'), list.set(event('c')), list.set(event('f'))])
  await Promise.all([list.countPage(), list.remove('d'), list.set(event('a'))])
  await Promise.all([list.set(event('e')), list.set(event('g'))])
  while (!list.isCounted) await list.countPage()
  expect([list.size, [...'abcdefg'].filter((key) => list.has(key))]).toEqual([5, [...'acefg']])
})
