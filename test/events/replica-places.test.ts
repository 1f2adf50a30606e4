import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { VirtualEnv } from './sim/env.ts'
import { locationFrom } from './sim/node.ts'
import { isPlaced, type PlacedNode } from './sim/placed.ts'
import { Coordinator } from '../../src/events/coordinator.ts'
import { resolveOptions } from '../../src/events/options.ts'
import { PeerBook } from '../../src/events/peers/peers.ts'
import { planRepair } from '../../src/events/placement/census.ts'
import { ReplicaPlaces } from '../../src/events/placement/replica-places.ts'

type Node = PlacedNode & { readonly weight: number; readonly has: boolean }

const node = fc.record({
  place: fc.record({
    region: fc.constantFrom('eu', 'jp', 'us'),
    zone: fc.constantFrom('a', 'b', 'c'),
  }),
  weight: fc.constantFrom(0, 1, 2.5),
  has: fc.boolean(),
})
const map = fc
  .array(node, { minLength: 1, maxLength: 9 })
  .map((nodes) => nodes.map((one, n): Node => ({ ...one, id: `n${n}` })))
  .filter((nodes) => nodes.some(({ has }) => has))
const wish = fc.record({
  replicationFactor: fc.integer({ min: 1, max: 5 }),
  replicationStrategy: fc.record({ otherZoneReplicas: fc.nat(3), otherRegionReplicas: fc.nat(3) }),
})

test('on any map, every node plans the same copies, and with them the event is where a put places it', async () => {
  await fc.assert(
    fc.property(map, wish, fc.string(), (nodes, options, key) => {
      const holders = nodes.filter(({ has }) => has)
      const held = holders.map(({ id }) => id)
      const plans = nodes.map((runner) => {
        const peers = new PeerBook()
        for (const { id, place, weight } of nodes) {
          if (id === runner.id) continue
          peers.add({ id }, { ...locationFrom(runner.place, place), weight })
        }
        const env = new VirtualEnv()
        const places = new ReplicaPlaces(resolveOptions({ ...options, env, id: runner.id }), peers)
        places.weight = runner.weight
        const lacking = places.ids.filter((id) => !held.includes(id))
        const census = { ...options, holders: held, lacking, unknown: [] }
        const { copies, missing } = planRepair(census, places.ruleFor(key, held))
        return { copies, missing }
      })
      const [plan] = plans as [(typeof plans)[0]]
      for (const other of plans) expect(other).toEqual(plan)
      expect(plan.missing).toBe(Math.max(0, options.replicationFactor - nodes.length))
      const after = nodes.filter(({ id, has }) => has || plan.copies.includes(id))
      expect(isPlaced(key, after, { ...options, nodes })).toBe(true)
      expect(plan.copies.length === 0).toBe(isPlaced(key, holders, { ...options, nodes }))
    }),
    { numRuns: 100 },
  )
})

test('a weight that is not a non-negative number is refused, for this node as for a peer', () => {
  const coordinator = new Coordinator({ put: () => undefined }, { env: new VirtualEnv() })
  for (const weight of [-1, Number.NaN, Infinity]) {
    const refused: unknown = expect.objectContaining({ code: 'SKERRY_EVENTS_PEER_INVALID' })
    expect(() => coordinator.setWeight(weight)).toThrow(refused)
    expect(() => coordinator.addPeer({ id: 'a' }, { weight })).toThrow(refused)
  }
})
