import { expect, test, vi } from 'vitest'
import { sleep } from '../../src/core/sleep.ts'
import { Site } from './site.ts'

const HOUR_MS = 3_600_000

test('a restart takes puts while it counts a long list, and then repairs all of it', async () => {
  const site = await Site.of({ replicationFactor: 3, maxHints: 0 }, 'a1', 'a2', 'a3')
  site.away.add('a3')
  const keys = await site.put('a1', 1001)
  const disk = Object.assign(site.disks.get('a1')!.hints, { durable: true })
  const scan = disk.scan.bind(disk)
  vi.spyOn(disk, 'scan').mockImplementation(async function* (range) {
    if (range.from.includes(`shortfall/${keys[999]}`)) await sleep(site.env, 60_000)
    yield* scan(range)
  })
  const restarted = await site.start('a1')
  keys.push(site.nextKey())
  await restarted.put(keys.at(-1)!, 'meanwhile')
  await site.env.advance(61_000)
  expect(restarted.status().underReplicated).toBe(1002)
  site.away.clear()
  await site.env.advance(HOUR_MS)
  expect(keys.filter((key) => !site.holders(key).includes('a3'))).toEqual([])
  expect(restarted.status().underReplicated).toBe(0)
})
