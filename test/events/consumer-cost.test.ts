import { expect, test, vi } from 'vitest'
import { group, IDS } from './group.ts'
import type { Site } from './site.ts'

const EVENTS = 600
const BATCH = { batchSize: 50 }

/** Counts the work of all members from now on. Returns a function that gives the counts for each event. */
function countWork(site: Site) {
  const counts = { reads: 0, texts: 0, checksums: 0, progressKeys: 0, requests: 0 }
  const countRead = (key: string) => (counts.reads += Number(key.startsWith('events/log/')))
  for (const { events: engine } of site.disks.values()) {
    const get = engine.get.bind(engine)
    const scan = engine.scan.bind(engine)
    vi.spyOn(engine, 'get').mockImplementation((key) => {
      const value = get(key)
      if (value) countRead(key)
      return value
    })
    vi.spyOn(engine, 'scan').mockImplementation(async function* (range) {
      for await (const items of scan(range)) {
        for (const [key] of items) countRead(key)
        yield items
      }
    })
  }
  const transport = { ...site.transport }
  site.transport.range = async (peer, asked) => {
    const page = await transport.range(peer, asked)
    counts.requests++
    for (const [, value] of page.rows) counts[value.startsWith('=') ? 'checksums' : 'texts']++
    return page
  }
  site.transport.progress = async (peer, call) => {
    const reply = await transport.progress!(peer, call)
    counts.requests++
    counts.progressKeys += [call.add ?? [], call.check ?? [], reply.handled].flat().length
    return reply
  }
  const round = (count: number) => Math.round((10 * count) / EVENTS) / 10
  return () => Object.fromEntries(Object.entries(counts).map(([name, n]) => [name, round(n)]))
}

test('of a backlog, each member reads its own replica, and a key travels only to be saved', async () => {
  const { site, env, work, consume, handled } = await group({ pageRows: 50 })
  await work(...IDS)
  const keys = await site.put('a1', EVENTS)
  await env.advance(60_000)
  const counted = countWork(site)
  for (const id of IDS) consume(id, BATCH)
  await env.advance(2500)
  expect(handled.toSorted()).toEqual(keys)
  // The first page, a quarter of these events, is also asked about by each member at both others.
  const progressKeys = 2 + 6 / 4
  expect(counted()).toEqual({ reads: 3, texts: 0, checksums: 0, progressKeys, requests: 0.2 })
})

test('of new events, each member reads its own replica, and the peers send checksums from memory', async () => {
  const { site, env, work, consume, handled } = await group({ pageRows: 50 })
  await work(...IDS)
  for (const id of IDS) consume(id, BATCH)
  await env.advance(1500)
  const keys = await site.put('a1', EVENTS)
  const counted = countWork(site)
  await env.advance(2000)
  expect(handled.toSorted()).toEqual(keys)
  expect(counted()).toEqual({ reads: 3, texts: 0, checksums: 6, progressKeys: 2, requests: 0.1 })
})

test('a poll gets the events that this node lacks or has in another form, in order', async () => {
  const { site, env } = await group({ pageRows: 4 })
  const handled: unknown[] = []
  site.at('a1').consume('totals', ({ event }) => handled.push(event))
  await env.advance(1500)
  const putOn = async (ids: readonly string[], event: number, key = site.nextKey()) => {
    for (const id of ids) await site.log(id).put(key, event)
    return key
  }
  for (const n of [1, 2, 3, 4, 5, 6, 7]) await putOn(n === 6 ? ['a3'] : IDS, n)
  await env.advance(1000)
  expect(handled).toEqual([1, 2, 3, 4, 5, 6, 7])
  // All members must see the same form, or they could disagree on the event's owner.
  await putOn(['a2', 'a3'], 8, await putOn(['a1'], 9))
  await env.advance(1000)
  expect([handled.slice(7), site.at('a1').status().conflicts]).toEqual([[8], 1])
})

test('a member asks about the keys of slots that it has just got, since it may have missed their save', async () => {
  const { site, env, cluster, work, consume, handled } = await group()
  await work('a1', 'a2')
  const transport = { ...site.transport }
  site.transport.progress = (peer, call) =>
    peer.id === 'a2' && call.add
      ? Promise.reject(new Error('lost'))
      : transport.progress!(peer, call)
  for (const id of ['a1', 'a2']) consume(id, { pollMs: 100 })
  const keys = await site.put('a1', 20)
  await env.advance(500)
  keys.push(...(await site.put('a1', 20)))
  await env.advance(500)
  await env.pass(cluster.worker('a1').stop())
  await env.advance(2000)
  expect(cluster.worker('a2').shareOfSlots()).toBe(1)
  expect(handled.toSorted()).toEqual(keys)
})
