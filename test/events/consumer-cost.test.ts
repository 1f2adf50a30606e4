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
