import { expect, test, vi } from 'vitest'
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

test('a member that starts late gets its part of a backlog in a closed interval', async () => {
  const { site, env, cluster, work, consume, handled } = await group()
  await work(...IDS)
  const devices = Array.from({ length: 30 }, (_, at) => `d${at}`)
  // The late member's event is the oldest, so a position at any other would pass it.
  const events = IDS.toReversed().map((id) => ({
    key: site.nextKey(),
    event: { device: devices.find((device) => cluster.getKeyNode(device) === id) },
  }))
  await site.at('a1').putMany(events)
  await env.advance(3 * HOUR_MS)
  for (const id of ['a1', 'a2']) consume(id, { by: 'device' })
  await env.advance(2000)
  consume('a3', { by: 'device' })
  await env.advance(2000)
  expect(handled.toSorted()).toEqual(events.map(({ key }) => key))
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
  expect(await blockedAfterPuts()).toBe(
    "a1 runs it without the option 'worker', or with 'shared: false'",
  )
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

test('each member gets whole batches of a backlog, though a page has fewer events than all three take', async () => {
  const { site, env, cluster, work } = await group({ pageRows: 10 })
  await work(...IDS)
  const devices = Array.from({ length: 30 }, (_, at) => `d${at}`)
  const oneEach = IDS.map((id) => devices.find((device) => cluster.getKeyNode(device) === id))
  const events = Array.from({ length: 60 }, (_, at) => ({
    key: site.nextKey(),
    event: { device: oneEach[at % IDS.length] },
  }))
  await site.at('a1').putMany(events)
  const batches: string[][] = []
  for (const id of IDS) {
    const options = { worker: cluster.worker(id), by: 'device', batchSize: 10 }
    site.at(id).consumeBatches('totals', (all) => batches.push(all.map(({ key }) => key)), options)
  }
  await env.advance(2000)
  expect(batches.map(({ length }) => length)).toEqual([10, 10, 10, 10, 10, 10])
  expect(batches.flat().toSorted()).toEqual(events.map(({ key }) => key))
})
