import { expect, test, vi } from 'vitest'
import { sharingFindings } from '../../src/events/server/sharing.ts'
import { group, IDS } from './group.ts'

const HOUR_MS = 3_600_000
const SLOW = { pollMs: 600_000 }

test('no position passes the events of a member without the consumer, which all others show as lag', async () => {
  const { site, env, work, consume, handled } = await group()
  await work(...IDS)
  const keys = await site.put('a1', 30)
  const [first] = [consume('a1', SLOW), consume('a2', SLOW)]
  await env.advance(3 * HOUR_MS)
  expect(first.status()).toMatchObject({ lagMs: 3 * HOUR_MS, shared: { share: 1 / 3 } })
  consume('a3', { from: site.nextKey() })
  await env.advance(1000)
  expect([handled.toSorted(), first.status().lagMs]).toEqual([keys, 0])
})

test('a rolling deploy keeps the progress of an unshared consumer, and waits for one value of `by`', async () => {
  const { site, env, work, consume, handled } = await group()
  await work('a1', 'a2')
  const old = consume('a1', { worker: undefined, by: undefined })
  const shared = consume('a2')
  const blockedAfterPuts = async () => {
    keys.push(...(await site.put('a2', 10)))
    await env.advance(2000)
    return shared.status().shared?.blocked
  }
  const keys: string[] = []
  expect(await blockedAfterPuts()).toBe("a1 runs it without the option 'worker'")
  await env.pass(old.close())
  site.away.add('a1')
  expect(await blockedAfterPuts()).toContain('needs the progress on a1')
  site.away.clear()
  const other = consume('a1', { by: 'device' })
  expect(await blockedAfterPuts()).toContain("another value of the option 'by'")
  expect(handled).toHaveLength(10)
  await env.pass(other.close())
  consume('a1')
  expect([await blockedAfterPuts(), handled.toSorted()]).toEqual([undefined, keys])
})

test('the interrupted batch of an unshared consumer is left to its owner', async () => {
  const { site, env, work, consume, handled } = await group()
  await work('a2')
  const keys = await site.put('a1', 3)
  const old = site.at('a1').consumeBatches('totals', vi.fn().mockRejectedValue(new Error('down')))
  await env.advance(100)
  await env.pass(old.close())
  consume('a1')
  await env.advance(2000)
  expect(handled).toEqual([])
  consume('a2')
  await env.advance(2000)
  expect(handled).toEqual(keys)
})

test('an earlier start on one member reaches the others', async () => {
  const { site, env, work, consume, handled } = await group()
  await work('a1', 'a2')
  const keys = await site.put('a1', 20)
  await env.advance(60_000)
  consume('a1', { from: keys[10] })
  await env.advance(3000)
  consume('a2', { from: keys[2] })
  await env.advance(3000)
  expect(handled.toSorted()).toEqual(keys.slice(2))
})

test('a save without a majority is retried without the handler, and holds back the next event', async () => {
  const { site, env, cluster, work } = await group()
  await work('a1')
  await site.put('a1', 2)
  const handler = vi.fn().mockImplementationOnce(() => site.away.add('a2').add('a3'))
  const consumer = site.at('a1').consume('totals', handler, { worker: cluster.worker('a1') })
  await env.advance(5000)
  expect(handler).toHaveBeenCalledTimes(1)
  expect(consumer.status().shared?.blocked).toContain('a2 and a3')
  site.away.delete('a2')
  await env.advance(2000)
  expect(handler).toHaveBeenCalledTimes(2)
})

test('forgetting reaches all members, or fails and deletes nothing', async () => {
  const { site, env, work, consume, handled, copyOn } = await group()
  await work('a1')
  const keys = await site.put('a1', 3)
  const consumer = consume('a1')
  await env.advance(1000)
  const forget = () => site.at('a2').forgetConsumer('totals')
  await expect(forget()).rejects.toThrow('still runs on a1')
  await env.pass(consumer.close())
  expect(await site.at('a1').unreplicatedConsumerNames()).toEqual([])
  site.away.add('a3')
  expect(await site.at('a1').unreplicatedConsumerNames()).toEqual(['totals'])
  await expect(forget()).rejects.toThrow('a3 did not answer')
  for (const id of IDS) expect((await copyOn(id)).handled).toEqual(keys)
  site.away.clear()
  expect(await forget()).toBe(true)
  await env.advance(30_000)
  for (const id of IDS) expect(await site.at(id).consumerNames()).toEqual([])
  consume('a1')
  await env.advance(1000)
  expect(handled).toEqual([...keys, ...keys])
})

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

test('a poll is no snapshot, so a node that has only the later of two events can reverse them', async () => {
  const { site, env, work, consume, handled } = await group()
  await work('a1')
  consume('a1', { by: undefined })
  await env.advance(1500)
  const keys = [site.nextKey(), site.nextKey()] as const
  const range = site.log('a3').rangeReplicas.bind(site.log('a3'))
  vi.spyOn(site.log('a3'), 'rangeReplicas').mockImplementationOnce(async (asked) => {
    for (const id of ['a1', 'a2']) await site.log(id).put(keys[0], 1)
    for (const id of ['a1', 'a3']) await site.log(id).put(keys[1], 2)
    return range(asked)
  })
  await env.advance(3000)
  expect(handled).toEqual(keys.toReversed())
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
