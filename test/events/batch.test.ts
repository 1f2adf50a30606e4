import { describe, expect, test } from 'vitest'
import { VirtualEnv } from './sim/env.ts'
import { SimNetwork } from './sim/network.ts'
import { SimNode } from './sim/node.ts'
import type { CoordinatorOptions } from '../../src/events/options.ts'

/** Nodes in one zone, three replicas of each event. */
async function cluster(size: number, options: Partial<CoordinatorOptions> = {}) {
  const env = new VirtualEnv(1)
  const nodes = new Map<string, SimNode>()
  const network = new SimNetwork(env, nodes)
  for (let index = 0; index < size; index++) {
    const node = new SimNode(env, index, { zone: 'z', region: 'r' })
    nodes.set(node.id, node)
  }
  for (const node of nodes.values()) {
    const start = node.start({ replicationFactor: 3, ...options }, (life) =>
      network.transport(node.id, life),
    )
    const { coordinator } = await env.pass(start)
    for (const { id } of nodes.values()) if (id !== node.id) coordinator.addPeer({ id })
  }
  const list = [...nodes.values()] as [SimNode, SimNode, SimNode, ...SimNode[]]
  const { coordinator, generateKey } = list[0].running!
  const events = (count: number) =>
    Array.from({ length: count }, (_, number) => ({ key: generateKey(), event: { number } }))
  const holders = (key: string) => list.filter((node) => node.holds(key)).length
  return { env, network, nodes: list, coordinator, events, holders }
}

describe('many events in one put', () => {
  test('reach as many nodes as single ones, each where it belongs', async () => {
    const { env, coordinator, events, holders, nodes } = await cluster(6)
    const batch = events(200)
    const results = await env.pass(coordinator.putMany(batch, 'ALL'))
    expect(results).toHaveLength(200)
    for (const [index, result] of results.entries()) {
      expect(result).toMatchObject({ status: 'fulfilled', value: { hinted: [] } })
      expect(holders(batch[index]!.key)).toBe(3)
    }
    expect(coordinator.status()).toMatchObject({ inFlight: 0, puts: { acknowledged: 200 } })
    const report = await env.pass(nodes[1].running!.coordinator.repair())
    expect(report).toMatchObject({ events: 200, copied: 0, missing: 0 })
  })

  test('are answered one by one: a conflict fails alone', async () => {
    const { env, coordinator, events, nodes } = await cluster(3)
    const batch = events(4)
    await env.pass(nodes[2].running!.log.put(batch[1]!.key, 'another event'))
    const twice = [...batch, { ...batch[3]!, event: 'not the same' }, { key: 'no key', event: 1 }]
    const results = await env.pass(coordinator.putMany(twice, 'ALL'))
    const codes = results.map((result) => {
      return result.status === 'fulfilled' ? 'ok' : (result.reason as { code: string }).code
    })
    expect(codes).toEqual([
      ...['ok', 'SKERRY_EVENTS_FAILED', 'ok', 'ok'],
      ...['SKERRY_EVENTS_CONFLICT', 'SKERRY_EVENTS_KEY_INVALID'],
    ])
  })

  test('keep hints for a node that is away or silent, and reach it later', async () => {
    for (const fault of ['silent', 'down'] as const) {
      const { env, coordinator, events, holders, network } = await cluster(3)
      if (fault === 'silent') network.silent.add('n2')
      else network.partition(new Map([['n2', 1]]))
      const batch = events(50)
      const results = await env.pass(coordinator.putMany(batch))
      expect(new Set(results.map(({ status }) => status)), fault).toEqual(new Set(['fulfilled']))
      await env.advance(5_000)
      expect(coordinator.status().hints, fault).toBe(50)
      network.heal()
      await env.advance(60_000)
      expect(new Set(batch.map(({ key }) => holders(key))), fault).toEqual(new Set([3]))
      expect(coordinator.status(), fault).toMatchObject({
        hints: 0,
        underReplicated: 0,
        inFlight: 0,
      })
    }
  })

  test('lack nothing unsaid when their nodes go away on the way', async () => {
    const { env, coordinator, events, holders, network } = await cluster(3)
    network.silent.add('n1').add('n2')
    const batch = events(20)
    const results = coordinator.putMany(batch, 'ONE')
    const failing = events(20)
    const refused = coordinator.putMany(failing)
    await env.advance(500)
    // Too few nodes are left for a put to begin, yet this node has all events already.
    for (const id of ['n1', 'n2']) coordinator.setAvailable(id, false)
    await env.advance(10_000)
    expect(new Set((await results).map(({ status }) => status))).toEqual(new Set(['fulfilled']))
    for (const result of await refused) {
      expect(result).toMatchObject({ reason: { code: 'SKERRY_EVENTS_FAILED' } })
    }
    expect(coordinator.status()).toMatchObject({ underReplicated: 40, inFlight: 0 })
    network.heal()
    for (const id of ['n1', 'n2']) coordinator.setAvailable(id, true)
    await env.advance(60_000)
    expect(new Set([...batch, ...failing].map(({ key }) => holders(key)))).toEqual(new Set([3]))
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0 })
  })

  test('count towards the limit of puts in flight, and those beyond it are listed', async () => {
    const { env, coordinator, events } = await cluster(3, { maxInFlight: 30 })
    const results = await env.pass(coordinator.putMany(events(50)))
    const failed = results.flatMap((result, index) => (result.status === 'rejected' ? index : []))
    expect(failed).toEqual(Array.from({ length: 20 }, (_, beyond) => 30 + beyond))
    expect(results[30]).toMatchObject({ reason: { code: 'SKERRY_EVENTS_OVERLOADED' } })
  })

  test('are refused as a whole beyond the limits, and if one has no JSON form', async () => {
    const { env, coordinator, events, holders } = await cluster(3)
    const tooMany = env.pass(coordinator.putMany(events(10_001)))
    await expect(tooMany).rejects.toThrow(/nothing was written: 10001 events/)
    const long = events(9).map(({ key }) => ({ key, event: 'x'.repeat(1024 * 1024) }))
    await expect(coordinator.putMany(long)).rejects.toMatchObject({
      code: 'SKERRY_EVENTS_BATCH_TOO_LARGE',
    })
    const [first, second] = events(2) as [{ key: string; event: unknown }, { key: string }]
    const wrong = coordinator.putMany([first, { ...second, event: undefined }])
    await expect(wrong).rejects.toMatchObject({ code: 'SKERRY_JSON_INVALID' })
    expect(holders(first.key)).toBe(0)
  })
})
