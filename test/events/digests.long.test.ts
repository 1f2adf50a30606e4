import { expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { Site } from './site.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const EVENTS = 120

/** Three nodes with ten events in each of twelve closed hours, over three months. */
async function aged(replicationFactor: number) {
  const site = await Site.of({ replicationFactor, pageRows: 5 }, 'a1', 'a2', 'a3')
  const keys: string[] = []
  for (let at = 0; at < EVENTS; at++) {
    const [day, hour] = [1 + 15 * (at % 6), Math.floor(at / 6) % 2]
    const key = keyAt(wallMs(site.env) - day * DAY_MS + hour * HOUR_MS + at)
    await site.log('a1').writeReplica(key, String(at))
    keys.push(key)
  }
  await rest(site)
  return { site, keys }
}

/** Sweeps until the copies are made, and the digests are read and remembered. */
async function rest(site: Site): Promise<void> {
  for (let sweeps = 0; sweeps < 3; sweeps++) await sweep(site)
}

/** Returns the report of a sweep, and the number of rows that it has fetched. */
async function sweep(site: Site, options = {}) {
  site.rows = 0
  const report = await site.at('a1').repair(options)
  await site.env.advance(0)
  return { ...report, rows: site.rows }
}

const lose = (site: Site, id: string, key: string) =>
  site.disks.get(id)!.events.write([{ key: `events/log/${key}` }])

test.each([2, 3])('with %d replicas, a sweep of an unchanged log fetches no row', async (count) => {
  const { site, keys } = await aged(count)
  for (const key of keys) expect(site.holders(key)).toHaveLength(count)
  const range = vi.spyOn(site.transport, 'range')
  expect(await sweep(site)).toMatchObject({ events: EVENTS, copied: 0, rows: 0 })
  expect(range).toHaveBeenCalledTimes(2)
  expect(await sweep(site, { full: true })).toMatchObject({ rows: EVENTS * (count - 1) })
})

test.each([2, 3])('with %d replicas, a late event has only its hour compared', async (count) => {
  const { site, keys } = await aged(count)
  const late = `${keys[7]!.slice(0, -1)}9`
  await site.log('a2').writeReplica(late, '1')
  const { rows, ...report } = await sweep(site)
  expect(report).toMatchObject({ events: EVENTS + 1, copied: count - 1 })
  expect(rows).toBeLessThanOrEqual(10 * (count - 1) + 2)
  expect(site.holders(late)).toHaveLength(count)
})

test('a range of keys is counted exactly', async () => {
  const { site, keys } = await aged(2)
  const sorted = keys.toSorted()
  expect(await sweep(site, { from: sorted[3], to: sorted[97] })).toMatchObject({ events: 94 })
})

test.each([2, 3])('with %d replicas, the scrub finds a lost old event', async (count) => {
  const { site, keys } = await aged(count)
  await lose(site, 'a1', keys[5]!)
  expect(await sweep(site)).toMatchObject({ copied: 0 })
  await site.env.advance(DAY_MS + 1)
  expect(await sweep(site)).toMatchObject({ copied: 1 })
})

test('damage that a read has found, a full sweep and a decommission wait for no scrub', async () => {
  const { site, keys } = await aged(3)
  for (const key of keys.slice(0, 2)) await lose(site, 'a2', key)
  site.log('a2').damaged([`events/log/${keys[0]}`])
  expect(await sweep(site)).toMatchObject({ copied: 1 })
  expect(await sweep(site, { full: true })).toMatchObject({ copied: 1 })
  await site.start('a4')
  await site.at('a1').decommission()
  await rest(site)
  await lose(site, 'a2', keys[2]!)
  expect(await site.at('a1').decommission()).toMatchObject({ copied: 1 })
})

test('different events under one key are reported by each sweep', async () => {
  const { site, keys } = await aged(3)
  await lose(site, 'a2', keys[0]!)
  await site.log('a2').writeReplica(keys[0]!, '"other"')
  await rest(site)
  expect(await sweep(site)).toMatchObject({ conflicts: 1 })
})

test('an outage is counted from memory, and a removal is not', async () => {
  const { site, keys } = await aged(2)
  const held = keys.filter((key) => site.holders(key).includes('a3')).length
  site.away.add('a3')
  await sweep(site)
  expect(await sweep(site)).toMatchObject({ unconfirmed: held, unreachable: ['a3'], rows: 0 })
  await site.remove('a3')
  await site.at('a1').settled()
  await sweep(site)
  for (const key of keys) expect(site.holders(key)).toEqual(['a1', 'a2'])
})

test('a node without digests is compared event by event', async () => {
  const { site, keys } = await aged(3)
  const range = site.transport.range.bind(site.transport)
  site.transport.range = (peer, asked) => range(peer, { ...asked, summarize: undefined })
  await lose(site, 'a2', keys[0]!)
  expect(await sweep(site)).toMatchObject({ events: EVENTS, copied: 1 })
})
