import { expect, test, vi } from 'vitest'
import { IDS } from './group.ts'
import { Site } from './site.ts'

/** Starts an unshared consumer on `a1`, where every node should have every event. It polls once a second. */
async function startPolling() {
  const site = await Site.of({ replicationFactor: 3, pageRows: 4 }, ...IDS)
  const handled: unknown[] = []
  site.at('a1').on('error', () => undefined)
  site.at('a1').consume('totals', ({ event }) => handled.push(event))
  await site.env.advance(1500)
  const putOn = async (ids: readonly string[], event: number, key = site.nextKey()) => {
    for (const id of ids) await site.log(id).put(key, event)
    return key
  }
  /** Runs `act` once `id` has read its next page. */
  const afterNextPage = (id: string, act: () => unknown) => {
    const original = { ...site.transport }
    const once = vi.fn().mockImplementationOnce(act)
    site.transport.range = async (peer, asked) => {
      const page = await original.range(peer, asked)
      if (peer.id === id) await once()
      return page
    }
  }
  return { site, env: site.env, handled, putOn, afterNextPage }
}

test('a poll gets the events that this node lacks or has in another form, in order', async () => {
  const { site, env, handled, putOn } = await startPolling()
  for (const n of [1, 2, 3, 4, 5, 6, 7]) await putOn(n === 6 ? ['a3'] : IDS, n)
  await env.advance(1000)
  expect(handled).toEqual([1, 2, 3, 4, 5, 6, 7])
  // All members must see the same form, or they could disagree on the event's owner.
  await putOn(['a2', 'a3'], 8, await putOn(['a1'], 9))
  await env.advance(1000)
  expect([handled.slice(7), site.at('a1').status().conflicts]).toEqual([[8], 1])
})

test('a late event that arrives between the checksums and the texts of a poll comes with the next one', async () => {
  const { site, env, handled, putOn, afterNextPage } = await startPolling()
  const lateKey = site.nextKey()
  await putOn(['a2'], 2)
  afterNextPage('a2', () => putOn(['a2'], 1, lateKey))
  await env.advance(2000)
  expect(handled).toEqual([2, 1])
})

test('a poll skips no event when both peers fail between their checksums and their texts', async () => {
  const { site, env, handled, putOn, afterNextPage } = await startPolling()
  for (const n of [1, 2, 3, 4, 5, 6]) await putOn(n === 2 ? ['a2', 'a3'] : IDS, n)
  for (const id of ['a2', 'a3']) afterNextPage(id, () => site.away.add(id))
  await env.advance(1000)
  site.away.clear()
  await env.advance(1000)
  expect(handled).toEqual([1, 2, 3, 4, 5, 6])
})

test("a poll takes an event from the peers if this node's disk fails", async () => {
  const { site, env, handled, putOn } = await startPolling()
  await putOn(IDS, 1)
  vi.spyOn(site.disks.get('a1')!.events, 'get').mockImplementation(() => {
    throw new Error('the disk fails')
  })
  await env.advance(1000)
  expect(handled).toEqual([1])
})
