import { expect, test, vi } from 'vitest'
import type { PlacedPeer } from '../../src/events/peers/peers.ts'
import { DatabaseLinks } from '../../src/events/server/database-links.ts'
import type { Links } from '../../src/server/links/links.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

/** The links of the member a, while b answers and c is down. */
function member() {
  const [env, askAll] = [new VirtualEnv(), vi.fn().mockResolvedValue([])]
  const context = { known: new Map<string, object>(), admitted: new Map<string, object>() }
  const database = new DatabaseLinks(env, 'a')
  database.attach({ running: true, sync: { context, inquiries: { askAll } } } as unknown as Links)
  const peer = { id: 'b' } as PlacedPeer
  return {
    ...{ env, askAll, database, known: context.known },
    link: (nodeId: string, leads = false) =>
      context.admitted.set(nodeId, { open: true, leads, peer: { nodeId } }),
    why: (...linkedWith: string[]) =>
      database.whyBehind({ replies: [{ peer, handled: [], linkedWith }], silent: ['c'] }),
  }
}

test('each new link to a member must catch up once', async () => {
  const { env, askAll, link, why } = member()
  link('shop')
  expect(await why('a')).toContain('linked with b again')
  env.advance(3_600_000)
  expect(await why('a')).toContain('linked with b again')
  for (const inquiries of [2, 4]) {
    link('b')
    askAll.mockResolvedValueOnce(['b'])
    expect(await why('a')).toContain('catching up')
    expect([await why('a'), await why('a')]).toEqual([undefined, undefined])
    expect(askAll).toHaveBeenCalledTimes(inquiries)
  }
})

test('a link to a leader stands in for those to members', async () => {
  const { link, why } = member()
  link('office', true)
  expect(await why('a')).toBeUndefined()
})

test('an unknown member waits for a link only beside linked ones, and not forever', async () => {
  const { env, why } = member()
  expect(await why()).toBeUndefined()
  expect(await why('c')).toContain('first link')
  env.advance(40_000)
  expect(await why('c')).toBeUndefined()
})

test('no link is due with a member that is down or forgotten', async () => {
  const { database, known, why } = member()
  known.set('b', { forgotten: true }).set('c', { forgotten: false })
  expect(database.peersAmong(['b', 'c', 'd'])).toEqual(['c'])
  expect(await why('c')).toBeUndefined()
})
