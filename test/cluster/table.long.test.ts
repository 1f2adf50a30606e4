import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { createRing } from '../../src/cluster/ring/create.ts'
import { slotOf } from '../../src/cluster/ring/slots.ts'
import { Workload } from '../../src/cluster/work/workload.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import {
  formatSlots,
  movesBetween,
  NOBODY,
  parseSlots,
  parseTable,
  readStoredTable,
  rebalance,
} from '../../src/cluster/ring/table.ts'
import type { Share } from '../../src/cluster/ring/table.ts'

const SLOTS = 512

const change = fc.record({
  kind: fc.constantFrom('add', 'remove', 'weigh'),
  index: fc.nat({ max: 15 }),
  weight: fc.constantFrom(0.5, 1, 1, 1, 2, 3),
})

test('through any history: bounded, nobody gone owns, and no move without need', async () => {
  const history = fc.array(change, { minLength: 1, maxLength: 30 })
  await fc.assert(
    fc.property(history, (changes) => {
      let owners: string[] = new Array<string>(SLOTS).fill(NOBODY)
      const nodes = new Map<string, Share>()
      for (const { kind, index, weight } of changes) {
        const id = `node-${index}`
        if (kind === 'remove') nodes.delete(id)
        else if (kind === 'add' || nodes.has(id)) nodes.set(id, { id, weight })
        const shares = [...nodes.values()]
        const next = rebalance(owners, shares, 1.05)
        checkShares(next, shares)
        checkMoves(owners, next)
        // Dealing out again what was just dealt out moves nothing.
        expect(rebalance(next, shares, 1.05)).toEqual(next)
        owners = next
      }
    }),
    { numRuns: 200 },
  )
})

function checkShares(owners: readonly string[], shares: readonly Share[]): void {
  if (shares.length === 0) return expect(new Set(owners)).toEqual(new Set([NOBODY]))
  const weights = shares.reduce((sum, { weight }) => sum + weight, 0)
  const counts = new Map(shares.map(({ id }) => [id, 0]))
  for (const id of owners) counts.set(id, counts.get(id)! + 1)
  for (const { id, weight } of shares) {
    // Slots are whole, so less than one above the share is fair; beyond it stands the factor.
    const share = (SLOTS * weight) / weights
    const isFair = counts.get(id)! < share + 1 || counts.get(id)! <= share * 1.05
    expect(isFair, `${id} has ${counts.get(id)} of ${share}`).toBe(true)
  }
}

/** A member that gives a slot and takes another could have kept its own. */
function checkMoves(before: readonly string[], after: readonly string[]): void {
  const moved = after.flatMap((to, slot) => (to === before[slot] ? [] : [slot]))
  const takers = new Set(moved.map((slot) => after[slot]))
  expect(moved.filter((slot) => takers.has(before[slot]))).toEqual([])
}

test('equal weights, any joins and leaves: nobody has two slots more than another', async () => {
  const steps = fc.array(fc.nat({ max: 12 }), { minLength: 1, maxLength: 40 })
  await fc.assert(
    fc.property(steps, (indexes) => {
      let owners: string[] = new Array<string>(100).fill(NOBODY)
      const nodes = new Map<string, Share>()
      for (const index of indexes) {
        const id = `node-${index}`
        if (!nodes.delete(id)) nodes.set(id, { id, weight: 1 })
        owners = rebalance(owners, [...nodes.values()], 1.05)
        const counts = [...nodes.keys()].map((name) => owners.filter((id) => id === name).length)
        if (counts.length > 0) {
          expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
        }
      }
    }),
    { numRuns: 200 },
  )
})

test('moves name every slot that changed, once', () => {
  const moves = movesBetween(['a', 'a', 'b', NOBODY], ['a', 'b', 'b', 'c'])
  expect(moves).toEqual([
    { from: 'a', to: 'b', slots: [1] },
    { from: NOBODY, to: 'c', slots: [3] },
  ])
})

test('slots survive their text', async () => {
  expect(formatSlots([0, 1, 2, 5, 7, 8])).toBe('0-2,5,7-8')
  const sets = fc.uniqueArray(fc.nat({ max: 300 })).map((slots) => slots.sort((a, b) => a - b))
  await fc.assert(
    fc.property(sets, (slots) => {
      expect(parseSlots(formatSlots(slots), 301)).toEqual(slots)
    }),
  )
})

test.each([
  ['nothing but a number', '5'],
  ['no pairs', '[5]'],
  ['an id that is no text', '[[5,"0"]]'],
  ['slots beyond the table', '[["a","0-16"]]'],
  ['a range of billions', '[["a","0-9999999999"]]'],
  ['a range backwards', '[["a","5-3"]]'],
  ['ranges that do not ascend', '[["a","0-3,2-5"]]'],
  ['a slot of two owners', '[["a","0-3"],["b","3"]]'],
  ['words', '[["a","0-x"]]'],
  ['half of it', '[["a","0-'],
])('an invalid table is refused, in no more time than its slots take: %s', (_what, text) => {
  expect(() => parseTable(text, 16)).toThrow()
  const { owners, faults } = readStoredTable(text, 16)
  expect(owners).toEqual(new Array(16).fill(NOBODY))
  expect(faults).toMatchObject([{ code: 'SKERRY_REGISTRY_TABLE_INVALID' }])
})

test('slots stay while their owners are within the balance factor, and move beyond it', () => {
  const shares = ['a', 'b', 'c', 'd'].map((id) => ({ id, weight: 1 }))
  const after = (...counts: number[]) => {
    const owners = counts.flatMap((count, at) => Array<string>(count).fill(shares[at]!.id))
    const next = rebalance(owners, shares, 1.25)
    return shares.map(({ id }) => next.filter((owner) => owner === id).length)
  }
  expect(after(25, 16, 19, 20)).toEqual([25, 16, 19, 20])
  expect(after(26, 17, 18, 19)).toEqual([25, 18, 18, 19])
  expect(Math.min(...after(22, 15, 21, 22))).toBe(20)
})

test('keys are balanced by count up to one for every four slots', async () => {
  const workload = new Workload(new EmbeddedRegistry(new VirtualEnv()), 1100, new VirtualEnv())
  const keys = Array.from({ length: 275 }, (_, n) => `key-${n}`)
  await workload.add(keys)
  const used = new Set(keys.map((key) => slotOf(key, 1100)))
  expect(await workload.usedSlots()).toEqual([...used].sort((a, b) => a - b))
  await workload.add(['one more'])
  expect(await workload.usedSlots()).toEqual([])
})

test('an unavailable node of a ring stays so when its weight changes', () => {
  const ring = createRing()
  ring.add({ id: 'a' })
  ring.setAvailable('a', false)
  ring.add({ id: 'a', weight: 2 })
  expect(ring.getNode('k')).toBeUndefined()
})

test.each(['slots', 'rendezvous', 'maglev', 'ketama', 'crc32'] as const)(
  'a node of weight 0 is not even a fallback on the ring %s',
  (algorithm) => {
    const ring = createRing({ algorithm, slots: 4 })
    ring.add({ id: 'idle', weight: 0 })
    expect(ring.getNode('k')).toBeUndefined()
    ring.add({ id: 'a' })
    expect(ring.getNodes('k', 2)).toEqual(['a'])
  },
)

test('of two nodes at the same point of a ring, the smaller id owns the keys', () => {
  const ring = createRing({ algorithm: 'crc32', virtualNodes: 1 })
  // These two words have the same CRC-32.
  for (const id of ['plumless', 'buckeroo']) ring.add({ id })
  expect(ring.getNodes('k', 2)).toEqual(['buckeroo', 'plumless'])
})

test('half a character is hashed as its replacement, as UTF-8 encoders write it', () => {
  for (const half of ['\ud800', '\udfff'])
    expect(slotOf(half, 2 ** 20)).toBe(slotOf('\ufffd', 2 ** 20))
})
