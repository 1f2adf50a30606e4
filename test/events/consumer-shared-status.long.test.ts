import { expect, test, vi } from 'vitest'
import { sharingFindings } from '../../src/events/server/sharing.ts'
import { group } from './group.ts'

test('too few members, events without an owner and job keys without a function are reported', async () => {
  const { site, env, cluster, work, consume } = await group()
  const few = vi.fn()
  site.at('a1').on('consumerFewMembers', few)
  for (const id of ['a1', 'a2']) consume(id, { pollMs: 10_000 })
  await site.put('a1', 1)
  const findings = async () => {
    await env.advance(70_000)
    const found = sharingFindings('a1', site.at('a1').status(), () => cluster.status().members)
    return found.map(({ says }) => says).join()
  }
  expect(await findings()).toContain('No member owns')
  await work('a1')
  expect(await findings()).toBe('')
  await cluster.distribute(['feed'])
  expect(await findings()).toContain('holds job keys, but runs no jobs')
  await env.pass(cluster.worker('a1').run(vi.fn()))
  expect(await findings()).toBe('')
  await work('a3')
  expect(await findings()).toContain('does not run on a3')
  expect(few.mock.calls).toEqual([['totals', 2]])
})

test('neither a member that is down nor a short handover with an old event is reported', async () => {
  const { site, env, cluster, work, consume } = await group()
  const [few, late] = [vi.fn(), site.nextKey()]
  site.at('a1').on('consumerFewMembers', few)
  await work('a1')
  const [first] = ['a1', 'a2'].map((id) => consume(id, { pollMs: 10_000 }))
  await env.advance(1000)
  site.away.add('a3')
  await env.advance(120_000)
  await env.pass(cluster.worker('a1').stop())
  await env.pass(site.at('a1').put(late, 1))
  await env.advance(15_000)
  expect(first!.status().lagMs).toBeGreaterThan(120_000)
  expect(sharingFindings('a1', site.at('a1').status(), () => cluster.status().members)).toEqual([])
  expect(few).not.toHaveBeenCalled()
  site.away.clear()
  await env.advance(40_000)
  expect(few.mock.calls).toEqual([['totals', 2]])
})

test('a consumer whose worker has been replaced is reported, though another member has a share', async () => {
  const { site, env, cluster, work, consume } = await group()
  await work('a1', 'a2')
  consume('a1', { pollMs: 10_000 })
  const other = consume('a2', { pollMs: 10_000 })
  await env.pass(cluster.worker('a1').stop())
  await work('a1')
  await site.put('a1', 20)
  await env.advance(70_000)
  const status = { ...site.at('a1').status(), peerConsumers: [{ ...other.status(), node: 'a2' }] }
  const [finding] = sharingFindings('a1', status, () => cluster.status().members)
  expect(finding?.says).toContain('No member owns')
})

test('a blocked consumer advises starting only the members that are down', async () => {
  const { site, env, work, consume } = await group()
  await work('a1')
  site.away.add('a2').add('a3')
  const consumer = consume('a1')
  await env.advance(2000)
  expect(consumer.status().shared?.blocked).toMatch(/on a2 and a3; calls to a2 and a3 fail[^;]*$/)
  site.at('a1').setAvailable('a3', false)
  await env.advance(2000)
  expect(consumer.status().shared?.blocked).toMatch(/; start a3; calls to a2 fail/)
})
