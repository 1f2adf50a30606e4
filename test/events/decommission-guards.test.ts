import { expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { Site } from './site.ts'

test('a second call joins the running decommission', async () => {
  const site = await Site.of({ replicationFactor: 1 }, 'a1', 'a2')
  await site.put('a1', 5)
  const [first, second] = await Promise.all([1, 2].map(() => site.at('a1').decommission()))
  expect(second).toBe(first)
})

test('a member that is removed during the last pass does not count as a replica', async () => {
  const site = await Site.of({ replicationFactor: 1 }, 'a1', 'a2', 'a3')
  const key = site.nextKey()
  for (const id of ['a1', 'a2']) await site.log(id).put(key, 1)
  const onProgress = ({ events }: { events: number }) => {
    if (events > 0) site.at('a1').dropPeer({ id: 'a2' })
  }
  await site.at('a1').decommission({ onProgress })
  expect(site.holders(key)).toContain('a3')
})

test('a decommission fails if a member stops answering during it', async () => {
  const site = await Site.of({ replicationFactor: 1 }, 'a1', 'a2')
  await site.put('a1', 5)
  const onProgress = () => site.away.add('a2')
  await expect(site.at('a1').decommission({ onProgress })).rejects.toThrow('no answer from a2')
})

test('a node keeps refusing events if a repeated decommission is refused', async () => {
  const site = await Site.of({ replicationFactor: 1 }, 'a1', 'a2')
  await site.at('a1').decommission()
  vi.spyOn(site.log('a1'), 'setLeaving').mockImplementationOnce(
    async () => void site.away.add('a2'),
  )
  await expect(site.at('a1').decommission()).rejects.toThrow('no answer from a2')
  expect(site.log('a1').isLeaving).toBe(true)
})

test('a node that does not know all members yet is not decommissioned', async () => {
  const site = await Site.of({ replicationFactor: 1 }, 'a1', 'a2')
  site.at('a1').knowsPeers = false
  await expect(site.at('a1').decommission()).rejects.toThrow('does not know the other members')
})

test('a decommission copies an event that a member has lost since its digest was taken', async () => {
  const site = await Site.of({ replicationFactor: 1 }, 'a1', 'a2')
  const key = keyAt(wallMs(site.env) - 2 * 86_400_000)
  await site.log('a1').writeReplica(key, '1')
  await site.at('a1').decommission()
  for (let sweeps = 0; sweeps < 3; sweeps++) {
    await site.at('a1').repair()
    await site.env.advance(0)
  }
  await site.disks.get('a2')!.events.write([{ key: `events/log/${key}` }])
  await site.at('a1').decommission()
  expect(site.holders(key)).toContain('a2')
})
