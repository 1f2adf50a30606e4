import { expect, test } from 'vitest'
import { VirtualEnv } from './sim/env.ts'
import { SimNetwork } from './sim/network.ts'
import { SimNode } from './sim/node.ts'
import type { CoordinatorOptions } from '../../src/events/options.ts'

/** A node for each of these regions and zones, all known to each other, with three copies of each event. */
async function nodesIn(
  places: readonly string[],
  replicationStrategy: CoordinatorOptions['replicationStrategy'],
) {
  const env = new VirtualEnv(1)
  const nodes = places.map((place, n) => {
    const [region = '', zone = region] = place.split('/')
    return new SimNode(env, n, { zone, region })
  })
  const network = new SimNetwork(env, new Map(nodes.map((node) => [node.id, node])))
  const options = { replicationFactor: 3, replicationStrategy }
  const start = async (node: SimNode) => {
    await env.pass(node.start(options, (life) => network.transport(node.id, life)))
    for (const other of nodes) if (other !== node) node.meet(other)
  }
  for (const node of nodes) await start(node)
  for (const node of nodes) for (const other of nodes) if (other !== node) node.meet(other)
  return { env, nodes: nodes as [SimNode, ...SimNode[]], start }
}

/** The regions that have an event, one for each copy. */
function regionsOf(key: string, nodes: readonly SimNode[]): string[] {
  return nodes.filter((node) => node.holds(key)).map(({ place }) => place.region)
}

test('what only two regions got before its node was killed, repair copies to the third, whoever runs it', async () => {
  for (const runner of [0, 1, 3, 4]) {
    const { env, nodes } = await nodesIn(['a', 'a', 'b', 'b', 'c', 'c'], { otherRegionReplicas: 2 })
    const { generateKey, coordinator } = nodes[runner]!.running!
    const keys = Array.from({ length: 40 }, () => generateKey())
    // Acknowledged at a majority: by the node that took the put, and one in another region.
    for (const [n, key] of keys.entries()) {
      for (const holder of [n % 2, 4 + (n % 2)]) {
        await env.pass(nodes[holder]!.running!.log.put(key, { n }))
      }
    }
    const report = await env.pass(coordinator.repair())
    expect(report).toMatchObject({ events: 40, copied: 40, missing: 0 })
    for (const key of keys) expect(regionsOf(key, nodes)).toEqual(['a', 'b', 'c'])
  }
})

test('after a region lost its disk, each event is in two regions again, on the same nodes whoever repairs', async () => {
  const found: string[] = []
  for (const runner of [0, 1, 2, 3, 4]) {
    const strategy = { otherZoneReplicas: 1, otherRegionReplicas: 1 }
    const { env, nodes, start } = await nodesIn(['eu/a', 'eu/b', 'eu/c', 'jp', 'us'], strategy)
    const { generateKey, coordinator } = nodes[0].running!
    const keys = Array.from({ length: 40 }, () => generateKey())
    for (const key of keys) await env.pass(coordinator.put(key, { key }, 'ALL'))
    const jp = nodes[3]!
    const lost = keys.filter((key) => jp.holds(key)).length
    jp.crash()
    await jp.disk.wipe()
    await start(jp)
    const report = await env.pass(nodes[runner]!.running!.coordinator.repair())
    expect(report).toMatchObject({ events: 40, copied: lost, missing: 0 })
    for (const key of keys) expect(new Set(regionsOf(key, nodes)).size).toBe(2)
    found.push(
      keys.map((key) => nodes.filter((node) => node.holds(key)).map(({ id }) => id)).join(),
    )
  }
  expect(new Set(found).size).toBe(1)
})

test('an event with all its copies in one region is missing one: repair says so and lists it until it is made', async () => {
  const { env, nodes, start } = await nodesIn(['eu', 'eu', 'eu', 'us'], { otherRegionReplicas: 1 })
  const { generateKey, coordinator } = nodes[0].running!
  const us = nodes[3]!
  const key = generateKey()
  for (const node of nodes.slice(0, 3)) await env.pass(node.running!.log.put(key, {}))
  us.disk.isFull = true
  expect(await env.pass(coordinator.repair())).toMatchObject({ copied: 0, missing: 1 })
  expect(coordinator.status().underReplicated).toBe(1)
  const listed = await env.pass(coordinator.underReplicated().next())
  expect(listed.value).toMatchObject({ key, holders: ['n0', 'n1', 'n2'], missing: 1 })

  us.disk.isFull = false
  us.crash()
  await start(us)
  expect(await env.pass(coordinator.repair())).toMatchObject({ copied: 1, missing: 0 })
  expect(coordinator.status().underReplicated).toBe(0)
  expect(regionsOf(key, nodes)).toEqual(['eu', 'eu', 'eu', 'us'])
})
