import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { createCluster } from '../../../src/cluster.ts'
import { slotOf } from '../../../src/cluster/ring/slots.ts'
import { NOBODY, rebalanceUsed } from '../../../src/cluster/ring/table.ts'
import type { Share } from '../../../src/cluster/ring/table.ts'

const SLOTS = 512

function deal(owners: readonly string[], used: Iterable<number>, nodes: readonly Share[]) {
  const sorted = [...used].sort((a, b) => a - b)
  return rebalanceUsed(owners, sorted, { nodes, balanceFactor: 1.05 })
}

/** Used slots of each member by the table; members without one count too. */
function usedBy(owners: readonly string[], used: Iterable<number>, ids: readonly string[]) {
  const slots = [...used]
  return ids.map((id) => slots.filter((slot) => owners[slot] === id).length)
}

const step = fc.record({
  kind: fc.constantFrom('join', 'join', 'leave', 'add', 'add', 'remove'),
  index: fc.nat({ max: 11 }),
  slots: fc.uniqueArray(fc.nat({ max: SLOTS - 1 }), { minLength: 1, maxLength: 12 }),
})

test('few keys: through any history, nobody has two more than another, and none moves without need', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 2, maxLength: 30 }), (steps) => {
      let owners: readonly string[] = new Array<string>(SLOTS).fill(NOBODY)
      const ids = new Set(['node-0'])
      const used = new Set<number>()
      for (const { kind, index, slots } of steps) {
        const id = `node-${index}`
        if (kind === 'join') ids.add(id)
        if (kind === 'leave' && ids.size > 1) ids.delete(id)
        if (kind === 'add') for (const slot of slots) used.add(slot)
        if (kind === 'remove') for (const slot of slots) used.delete(slot)
        const shares = [...ids].map((name) => ({ id: name, weight: 1 }))
        const next = deal(owners, used, shares)
        const held = usedBy(next, used, [...ids])
        expect(Math.max(...held) - Math.min(...held)).toBeLessThanOrEqual(1)
        const sizes = usedBy(next, next.keys(), [...ids])
        const mean = SLOTS / ids.size
        expect(Math.max(...sizes)).toBeLessThanOrEqual(Math.max(Math.ceil(mean), mean * 1.05))

        const moved = [...used].filter((slot) => owners[slot] !== next[slot])
        if (kind === 'join') for (const slot of moved) expect(next[slot]).toBe(id)
        if (kind === 'leave') for (const slot of moved) expect(owners[slot]).toBe(id)
        // The answer depends neither on the order of members nor on how often it is asked for.
        expect(deal(owners, used, shares.toReversed())).toEqual(next)
        expect(deal(next, used, shares)).toEqual(next)
        owners = next
      }
    }),
    { numRuns: 200 },
  )
})

test('few keys, members of any weight: each has its share, rounded up or down', async () => {
  const weights = fc.array(fc.constantFrom(0.5, 1, 2, 3), { minLength: 1, maxLength: 10 })
  const keys = fc.uniqueArray(fc.nat({ max: SLOTS - 1 }), { maxLength: 128 })
  await fc.assert(
    fc.property(weights, keys, (all, used) => {
      const shares = all.map((weight, index) => ({ id: `node-${index}`, weight }))
      const owners = deal(new Array<string>(SLOTS).fill(NOBODY), used, shares)
      const ids = shares.map(({ id }) => id)
      const sum = all.reduce((total, weight) => total + weight, 0)
      for (const [index, held] of usedBy(owners, used, ids).entries()) {
        expect(Math.abs(held - (used.length * all[index]!) / sum)).toBeLessThan(1 + 1e-9)
      }
    }),
    { numRuns: 200 },
  )
})

test('10 keys on 10 nodes: each has one, also after some were released and others added', async () => {
  const [cluster, ids] = [createCluster(), Array.from({ length: 10 }, (_, at) => `node-${at}`)]
  await cluster.start()
  for (const id of ids) await cluster.join({ id, address: 'localhost', port: 1 })
  const load = async () =>
    Promise.all(ids.map(async (id) => (await cluster.getNodeKeys(id)).length))
  const named = (name: string) => Array.from({ length: 10 }, (_, at) => `${name}-${at}`)
  const slots = [...named('feed'), ...named('shop')].map((key) => slotOf(key, 4_096))
  expect(new Set(slots).size).toBe(20)
  await cluster.distribute(named('feed'))
  expect(await load()).toEqual(ids.map(() => 1))
  await cluster.distribute(named('shop'))
  expect(await load()).toEqual(ids.map(() => 2))
  await cluster.release(named('feed'))
  expect(await load()).toEqual(ids.map(() => 1))
  await cluster.destroy()
})
