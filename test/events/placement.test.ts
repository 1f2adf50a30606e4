import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { VirtualEnv } from './sim/env.ts'
import { Coordinator } from '../../src/events/coordinator.ts'
import type { CoordinatorOptions } from '../../src/events/options.ts'
import { PeerBook, type PeerLocation, type PlacedPeer } from '../../src/events/peers/peers.ts'
import { place, rank, spread, substituteFor } from '../../src/events/placement/placement.ts'
import type { Answer } from '../../src/events/peers/storage.ts'

function peers(locations: Record<string, PeerLocation>): readonly PlacedPeer[] {
  const book = new PeerBook()
  for (const [id, location] of Object.entries(locations)) book.add({ id }, location)
  return book.list
}

/** Local, other zones, other regions, same zone: as alldata's documentation counts. */
function counts(
  count: number,
  otherZoneReplicas: number,
  otherRegionReplicas: number,
  locations: Record<string, PeerLocation> = EVERYWHERE,
): number[] {
  const strategy = { otherZoneReplicas, otherRegionReplicas }
  const { replicas } = place('key', peers(locations), count - 1, strategy)
  const zones = replicas.filter(({ zone }) => zone !== undefined).length
  const regions = replicas.filter(({ region }) => region !== undefined).length
  return [1, zones, regions, replicas.length - zones - regions]
}

const EVERYWHERE = {
  l1: {},
  l2: {},
  l3: {},
  z1: { zone: 'a' },
  z2: { zone: 'b' },
  z3: { zone: 'b' },
  r1: { region: 'x' },
  r2: { region: 'y' },
}

describe('the placement examples of alldata', () => {
  test('3 replicas, 2 in other zones, 1 in another region → 1+2+0+0', () => {
    expect(counts(3, 2, 1)).toEqual([1, 2, 0, 0])
  })

  test('3 replicas, 1 in another zone, 1 in another region → 1+1+1+0', () => {
    expect(counts(3, 1, 1)).toEqual([1, 1, 1, 0])
  })

  test('3 replicas, none elsewhere → 1+0+0+2', () => {
    expect(counts(3, 0, 0)).toEqual([1, 0, 0, 2])
  })

  test('no peers in other zones or regions → the own zone takes their replicas', () => {
    expect(counts(3, 1, 1, { l1: {}, l2: {}, l3: {} })).toEqual([1, 0, 0, 2])
  })

  test('too few peers in the own zone → other zones and regions take its replicas', () => {
    expect(counts(3, 0, 0, { z1: { zone: 'a' }, r1: { region: 'x' } })).toEqual([1, 1, 1, 0])
  })
})

/** A coordinator with all these peers, that records whom it asks and what it stores. */
function coordinatorOf(
  options: Partial<CoordinatorOptions>,
  locations: Record<string, PeerLocation>,
) {
  const asked: string[] = []
  const store = { put: (_key: string, _event: unknown, callback: Answer) => stored(callback) }
  const stored = (callback: Answer) => [asked.push('local'), callback()]
  const coordinator = new Coordinator(store, { env: new VirtualEnv(), ...options })
  for (const [id, location] of Object.entries(locations)) coordinator.addPeer({ id }, location)
  coordinator.on('_put', ({ id }, _key, _event, callback) => {
    asked.push(id)
    callback()
  })
  return { coordinator, asked }
}

test.each([
  [2, 1, { local: 1, z: 2 }],
  [1, 1, { local: 1, z: 1, r: 1 }],
  [0, 0, { local: 1, l: 2 }],
])(
  'a put goes where the examples say: %d in other zones, %d in other regions',
  async (otherZoneReplicas, otherRegionReplicas, wanted) => {
    const replicationStrategy = { otherZoneReplicas, otherRegionReplicas }
    const options = { replicationFactor: 3, replicationStrategy }
    const { coordinator, asked } = coordinatorOf(options, EVERYWHERE)
    await coordinator.put('key', {}, 'ALL')
    const kinds: Record<string, number> = {}
    for (const id of asked) {
      const kind = id === 'local' ? id : id.charAt(0)
      kinds[kind] = (kinds[kind] ?? 0) + 1
    }
    expect(kinds).toEqual(wanted)
  },
)

test.each([
  [3, 1, ['ONE']],
  [3, 2, ['ONE', 'QUORUM', 'LOCAL_QUORUM', 'EACH_QUORUM']],
  [4, 2, ['ONE']],
  [5, 2, ['ONE']],
  [5, 3, ['ONE', 'QUORUM', 'LOCAL_QUORUM', 'EACH_QUORUM']],
])(
  'with %i replicas and only %i nodes, puts at %j are taken, and others write nothing',
  async (replicationFactor, nodes, taken) => {
    const peers = Array.from({ length: nodes - 1 }, (_, n) => [`z${n}`, { zone: 'a' }] as const)
    for (const level of ['ONE', 'QUORUM', 'ALL', 'LOCAL_QUORUM', 'EACH_QUORUM'] as const) {
      const { coordinator, asked } = coordinatorOf({ replicationFactor }, Object.fromEntries(peers))
      const put = coordinator.put('key', {}, level)
      if (taken.includes(level))
        expect((await put).replicas.length).toBeGreaterThan(
          level === 'ONE' ? 0 : replicationFactor / 2,
        )
      else await expect(put).rejects.toMatchObject({ code: 'SKERRY_EVENTS_UNAVAILABLE' })
      await coordinator.settled()
      expect([asked.length, coordinator.status().underReplicated]).toEqual(
        taken.includes(level) ? [nodes, 1] : [0, 0],
      )
    }
  },
)

test('LOCAL_QUORUM needs no other region, also once its only node has left', async () => {
  const replicationStrategy = { otherZoneReplicas: 0, otherRegionReplicas: 1 }
  const { coordinator } = coordinatorOf({ replicationFactor: 2, replicationStrategy }, {})
  await expect(coordinator.put('key', {}, 'EACH_QUORUM')).rejects.toThrow('too few')
  expect(await coordinator.put('key', {}, 'LOCAL_QUORUM')).toMatchObject({ replicas: ['local'] })
})

describe('spread', () => {
  test('every zone is used once before any is used twice', () => {
    const zones = { big: 9, small: 1 }
    const list = peers(
      Object.fromEntries(
        Object.entries(zones).flatMap(([zone, size]) =>
          Array.from({ length: size }, (_, index) => [`${zone}${index}`, { zone }]),
        ),
      ),
    )
    for (let put = 0; put < 200; put++) {
      const chosen = spread(rank(`key${put}`, list), 3)
      expect(chosen.filter(({ zone }) => zone === 'small')).toHaveLength(1)
    }
  })

  test('weight shifts a share of the keys, and only those of the peer whose weight changed', () => {
    const even = peers({ a: {}, b: {}, c: {} })
    const heavy = peers({ a: {}, b: {}, c: { weight: 2 } })
    let heavyShare = 0
    for (let key = 0; key < 4_000; key++) {
      const before = rank(`key${key}`, even)[0]?.id
      const after = rank(`key${key}`, heavy)[0]?.id
      if (after !== before) expect(after).toBe('c')
      if (after === 'c') heavyShare++
    }
    expect(heavyShare / 4_000).toBeCloseTo(0.5, 1)
  })

  test('a peer comes first for as many keys as its part of all weight', () => {
    const list = peers({ a: {}, b: {}, c: {}, d: {}, heavy: { weight: 4 } })
    const keys = Array.from({ length: 4_000 }, (_, n) => `key ${n}`)
    const first = keys.filter((key) => rank(key, list)[0]!.id === 'heavy').length
    expect(first / keys.length).toBeCloseTo(0.5, 1)
  })
})

const location = fc.oneof(
  fc.constant({}),
  fc.record({ zone: fc.constantFrom('a', 'b', 'constructor') }),
  fc.record({ region: fc.constantFrom('x', 'y', '__proto__') }),
)
const topology = fc.dictionary(fc.string({ minLength: 1 }), location, { maxKeys: 12 })

describe('always', () => {
  test('replicas are distinct, as many as there can be, and those by name come first', async () => {
    await fc.assert(
      fc.property(topology, fc.nat(8), fc.nat(4), fc.nat(4), (locations, count, zones, regions) => {
        const list = peers(locations)
        const strategy = { otherZoneReplicas: zones, otherRegionReplicas: regions }
        const { replicas, spares } = place('some key', list, count, strategy)
        expect(new Set([...replicas, ...spares]).size).toBe(list.length)
        expect(replicas.length + spares.length).toBe(list.length)
        expect(replicas).toHaveLength(Math.min(count, list.length))
        const inZones = list.filter(({ zone }) => zone !== undefined)
        const byName = Math.min(count, zones, inZones.length)
        expect(replicas.filter(({ zone }) => zone !== undefined).length).toBeGreaterThanOrEqual(
          byName,
        )
        const zonesOf = (list: readonly PlacedPeer[]) =>
          new Set(list.flatMap(({ zone }) => (zone === undefined ? [] : [zone])))
        expect(zonesOf(replicas).size).toBeGreaterThanOrEqual(
          Math.min(byName, zonesOf(inZones).size),
        )
      }),
    )
  })

  test('the order in which peers were added changes nothing', async () => {
    await fc.assert(
      fc.property(topology, fc.nat(5), (locations, count) => {
        const list = peers(locations)
        const strategy = { otherZoneReplicas: 1, otherRegionReplicas: 1 }
        const ids = (order: readonly PlacedPeer[]) =>
          place('some key', order, count, strategy)
            .replicas.map(({ id }) => id)
            .sort()
        expect(ids([...list].reverse())).toEqual(ids(list))
      }),
    )
  })
})

test('a substitute comes from the same zone or region, else from the nearest kind of place', () => {
  const all = peers({
    ...{ o1: {}, o2: {}, a1: { zone: 'a' }, a2: { zone: 'a' }, b1: { zone: 'b' } },
    ...{ x1: { region: 'x' }, x2: { region: 'x' }, y1: { region: 'y' } },
  })
  const of = (id: string) => all.find((peer) => peer.id === id)!
  /** Who stands in, one after the other, until nobody is left; those of the own zone come first in the list. */
  const standIns = (failed: string) => {
    const order: string[] = []
    let untried = all.filter(({ id }) => id !== failed)
    for (let next = substituteFor(of(failed), untried); next !== undefined;) {
      order.push(next.id)
      untried = untried.filter((peer) => peer !== next)
      next = substituteFor(of(failed), untried)
    }
    return order.join(' ')
  }
  expect(standIns('a1')).toBe('a2 b1 x1 x2 y1 o1 o2')
  expect(standIns('x1')).toBe('x2 y1 a1 a2 b1 o1 o2')
  expect(standIns('o1')).toBe('o2 a1 a2 b1 x1 x2 y1')
})
