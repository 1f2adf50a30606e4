import { expect, test } from 'vitest'
import type { ConsumeBatchesOptions } from '../../src/events.ts'
import { group } from './group.ts'
import type { Site } from './site.ts'

const POLL_MS = 100

function loseSavesTo({ transport }: Site, id: string): void {
  const original = { ...transport }
  transport.progress = (peer, call) =>
    peer.id === id && call.add ? Promise.reject(new Error('lost')) : original.progress!(peer, call)
}

/** Shares a consumer between `a1` and `a2`. No save reaches `a2`, so it has the keys of `a1` only if it asks. */
async function startLosingSaves(options: ConsumeBatchesOptions = {}) {
  const members = await group()
  const { site, env } = members
  await members.work('a1', 'a2')
  loseSavesTo(site, 'a2')
  for (const id of ['a1', 'a2']) members.consume(id, { pollMs: POLL_MS, ...options })
  const keys: string[] = []
  const putAndPoll = async () => {
    keys.push(...(await site.put('a1', 20)))
    await env.advance(2 * POLL_MS)
  }
  await putAndPoll()
  return { ...members, keys, putAndPoll }
}

test('a member asks about the keys of slots that it has just got, since it may have missed their save', async () => {
  const { env, cluster, handled, keys, putAndPoll } = await startLosingSaves()
  await putAndPoll()
  await env.pass(cluster.worker('a1').stop())
  await env.advance(2000)
  expect(cluster.worker('a2').shareOfSlots()).toBe(1)
  expect(handled.toSorted()).toEqual(keys)
})

test('a member that takes over asks about each later page too, up to the last key of the former owner', async () => {
  const { site, env, cluster, work, consume, handled } = await group({ pageRows: 4 })
  await work('a1')
  loseSavesTo(site, 'a2')
  for (const id of ['a1', 'a2']) consume(id, { pollMs: POLL_MS, by: undefined })
  await env.advance(POLL_MS)
  const keys = await site.put('a1', 20)
  await env.advance(2 * POLL_MS)
  await work('a2')
  await env.pass(cluster.worker('a1').stop())
  await env.advance(2000)
  expect(cluster.worker('a2').shareOfSlots()).toBe(1)
  expect(handled).toEqual(keys)
})

test.each([
  ['within ten seconds', {}, 10_000],
  ['at its next recheck', { lateMs: 1000 }, 1000],
])('a member learns of lost saves %s', async (_, options, waitMs) => {
  const { env, copyOn, keys, putAndPoll } = await startLosingSaves(options)
  await putAndPoll()
  await env.advance(waitMs)
  expect((await copyOn('a2')).handled).toEqual(keys)
})

/** Runs a shared consumer on `a1` alone. `isAskedAbout` puts an event, and tells if a merge has named its key. */
async function startAlone() {
  const { site, env, work, consume } = await group()
  const asked: string[] = []
  const original = { ...site.transport }
  site.transport.progress = (peer, call) => {
    asked.push(...(call.check ?? []))
    return original.progress!(peer, call)
  }
  await work('a1')
  consume('a1', { pollMs: POLL_MS })
  await env.advance(2 * POLL_MS)
  const isAskedAbout = async () => {
    const [key] = await site.put('a1', 1)
    await env.advance(2 * POLL_MS)
    return asked.includes(key!)
  }
  expect(await isAskedAbout()).toBe(false)
  return { site, env, isAskedAbout }
}

test('a member asks about new keys for as long as another is silent', async () => {
  const { site, isAskedAbout } = await startAlone()
  site.away.add('a3')
  // This merge finds the member silent.
  await isAskedAbout()
  expect([await isAskedAbout(), await isAskedAbout()]).toEqual([true, true])
})

test('a member asks about new keys once after the members have changed', async () => {
  const { site, isAskedAbout } = await startAlone()
  await site.remove('a3')
  expect([await isAskedAbout(), await isAskedAbout()]).toEqual([true, false])
})

test('a member asks about all keys beside one of 0.9.0, which names no newest key', async () => {
  const { site, env, isAskedAbout } = await startAlone()
  const original = { ...site.transport }
  site.transport.progress = async (peer, call) => ({
    ...(await original.progress!(peer, call)),
    ...(peer.id === 'a3' && { newest: undefined }),
  })
  await env.advance(10_000)
  expect(await isAskedAbout()).toBe(true)
})
