import { expect, test } from 'vitest'
import { pack, type Packable } from '../../../src/core/codec.ts'
import { type Entry, sizeOf } from '../../../src/core/entry.ts'
import { applyPaged, plain } from '../../../src/core/merge/encoding/paged.ts'
import {
  joinEntries,
  mergeMetadataFault,
  mergedEntry,
  timestampOrigin,
  versionIn,
  wholeOrigin,
  wholeTimestamp,
} from '../../../src/core/merge/entries.ts'
import { lossOf, ownLossOf } from '../../../src/core/merge/loss.ts'
import {
  amountOf,
  amountText,
  boundedAmountOf,
  ONE,
  plus,
} from '../../../src/core/merge/rule/amount.ts'
import { floorFor } from '../../../src/core/merge/rule/changes.ts'
import { restampedVersion } from '../../../src/core/merge/rule/restamp.ts'
import {
  isLaterCopy,
  mergeOldSteps,
  type Signature,
  type Step,
  sumOf,
  type Tally,
} from '../../../src/core/merge/rule/tally.ts'
import { FieldTree } from '../../../src/core/merge/rule/tree.ts'
import { lastWrite } from '../../../src/core/merge/rule/writes.ts'
import { hasWrite } from '../../../src/core/merge/writing.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

const { hash } = new VirtualEnv()
const BASE: Entry = { path: 'a', created: 10n, updated: 0n, origin: 'w', data: '{"n":1,"m":1}' }

/** Changes fields of an entry: a text is assigned, a bigint added. `by` is an origin or a whole signature. */
function changed(entry: Entry, by: string | Signature, stamp: bigint, changes: object): Entry {
  const author: Signature = typeof by === 'string' ? { origin: by } : by
  const source = `${author.via ?? author.origin} ${2 ** 32}`
  const tree = new FieldTree(entry.data)
  const [set, added] = [[] as string[], [] as [string, bigint][]]
  for (const [key, change] of Object.entries(changes) as [string, string | bigint][]) {
    if (typeof change === 'string') {
      tree.set(key, change)
      set.push(key)
    } else {
      tree.add(key, change)
      added.push([key, change])
    }
  }
  const editor = { stamp, author, source, serial: stamp, id: stamp }
  const version = applyPaged(versionIn(entry), { set, added, object: tree.text }, editor)
  return mergedEntry('a', version, lastWrite(version).stamp)
}

const joined = (a: Entry, b: Entry) => joinEntries(a, b, hash)

test('amounts have 30 digits on both sides of the point, and leave other values alone', () => {
  const most = `-${'9'.repeat(30)}.${'9'.repeat(30)}`
  expect(amountText(boundedAmountOf(most)!)).toBe(most)
  expect([boundedAmountOf('-1e30'), amountOf('1E+30')]).toEqual([undefined, ONE * ONE])
  expect([plus(undefined, ONE), plus('"1"', ONE), plus('-0.25', 0n)]).toEqual(['1', '"1"', '-0.25'])
})

test('a merged entry names the writer of the whole, and the writer that gave it its timestamp', () => {
  const one = changed(BASE, 'x', 20n, { n: ONE })
  const both = joined(one, changed(BASE, 'y', 30n, { m: '2' }))
  expect(
    [BASE, one, both].map((entry) => [
      wholeTimestamp(entry),
      wholeOrigin(entry),
      timestampOrigin(entry),
    ]),
  ).toEqual([
    [10n, 'w', 'w'],
    [10n, 'w', 'x'],
    [10n, 'w', both.origin],
  ])
  expect([both.updated, sizeOf(both)]).toEqual([31n, 14 + both.members!.length])
})

test('a join stays visible ahead of time if its newer side was', () => {
  const [older, newer] = [changed(BASE, 'x', 20n, { n: ONE }), changed(BASE, 'y', 30n, { n: ONE })]
  expect(joined(older, { ...newer, overrules: true }).overrules).toBe(true)
  expect(joined({ ...older, overrules: true }, newer).overrules).toBeUndefined()
})

test.each<[string, Partial<Entry>, string]>([
  ['a node', { origin: 'z' }, '{"n":6}'],
  ['a Go peer', { origin: '' }, '{"n":2,"m":1}'],
  ['a flat copy', { origin: 'merged.000000' }, '{"n":2,"m":1}'],
])('an older whole version of %s is joined with a later addition', (_, parts, data) => {
  const whole = { ...BASE, updated: 15n, data: '{"n":5}', ...parts }
  expect(joined(whole, changed(BASE, 'x', 20n, { n: ONE })).data).toBe(data)
})

test('a flat copy never replaces its original, but the delete of that copy does', () => {
  const original = changed(BASE, 'x', 20n, { n: ONE })
  const flat = { ...BASE, updated: original.updated, origin: original.origin, data: original.data }
  const copies = ['{"n": 2,"m":1}', '{"n":2, "m":1}', '{ "n":2,"m":1}'].map((data) => ({
    ...flat,
    data,
    created: 11n,
  }))
  for (const copy of copies) expect(joined(copy, original)).toBe(original)
  expect(joined(original, { ...flat, data: null }).data).toBeNull()
  expect(lossOf(flat, changed(original, 'y', 30n, { n: '7' }))).toBeUndefined()
})

const tally = (...steps: Packable[]) => ['n', 0, null, '1', [0, 0, 1, ...steps]]

test.each<[Packable[], string | undefined]>([
  [[['w'], 10, tally(5, 1)], undefined],
  [[['w'], 10, tally(-1, 1)], 'newer than it is'],
  [[['w'], 21, tally(5, 1)], 'an age'],
  [[[], 10], 'an author'],
  [[['no id'], 10], 'an author'],
  [[['w'], 10, ['n', 0, null]], 'a field'],
  [[['w'], 10, ['n', 0, [0, 0], '{']], 'not valid JSON'],
  [[['w'], 10, tally(5, 1, 5, 0)], 'the order of steps'],
  [[['w'], 10, tally(5, 'x')], 'an amount'],
  [[['w'], 10, new Uint8Array(4 * 1024 * 1024)], 'too large'],
])('metadata from a peer of format 4 is checked (%#)', (tuple, fault) => {
  const entry = {
    ...BASE,
    updated: 20n,
    data: '{"n":2,"m":1}',
    members: new Uint8Array(pack(tuple)),
  }
  expect(mergeMetadataFault(entry)).toEqual(fault && expect.stringContaining(fault))
})

test('an assignment must be later than all changes of its field, an addition only than its assignment', () => {
  const entry = changed(
    changed(changed(BASE, 'x', 20n, { n: '5' }), 'x', 30n, { n: ONE }),
    'y',
    40n,
    { n: ONE },
  )
  const version = versionIn(entry)
  const floors = ['n', 'm'].flatMap((key) => [
    floorFor(version, { set: [key], added: [] }),
    floorFor(version, { set: [], added: [[key, ONE]] }),
  ])
  expect(floors).toEqual([40n, 20n, 10n, 10n])
  const has = (origin: string, stamp: bigint) =>
    hasWrite(version, { author: { origin }, stamp, id: stamp })
  expect([has('x', 20n), has('y', 20n), has('x', 30n), has('x', 31n)]).toEqual([
    true,
    false,
    true,
    false,
  ])
})

test('a lost value is reported by the node that accepted it, also for a client', () => {
  const mine = changed(changed(BASE, { origin: 'client.1', via: 'x' }, 20n, { n: '2' }), 'z', 21n, {
    m: '2',
  })
  const result = joined(mine, changed(BASE, 'y', 30n, { n: '3', m: '2' }))
  expect(lossOf(mine, result)).toEqual({ members: ['n'] })
  expect(['x', 'z', 'client.1'].map((node) => ownLossOf(node, mine, result))).toEqual([
    ['n'],
    undefined,
    undefined,
  ])
  expect(lossOf(mine, changed(mine, 'client.1', 30n, { n: '4' }))).toBeUndefined()
})

test('a whole write loses the values before it, but not those after it', () => {
  const mine = changed(changed(BASE, 'x', 20n, { n: '2' }), 'x', 40n, { m: '2' })
  const result = joined(mine, { ...BASE, updated: 30n, origin: 'y', data: '{"n":7}' })
  expect([result.data, lossOf(mine, result)]).toEqual(['{"n":7,"m":2}', { members: ['n'] }])
  // An ordinary conflict reports this loss, so it is not reported twice.
  expect(ownLossOf('x', mine, result)).toBeUndefined()
})

test('an addition that a stale whole write has erased is reported only by its own node', () => {
  const mine = changed(changed(BASE, 'x', 20n, { fresh: ONE }), 'z', 40n, { fresh: ONE })
  const result = joined(mine, { ...BASE, updated: 30n, origin: 'y', data: '{"n":1,"m":9}' })
  expect(['x', 'z'].map((node) => ownLossOf(node, mine, result))).toEqual([['fresh'], undefined])
})

function tallyOf(timestamps: readonly bigint[], most: number): Tally {
  const steps = timestamps.map((timestamp): Step => [timestamp, 1n])
  const serial = BigInt(timestamps.length)
  return mergeOldSteps(
    { field: 'n', author: { origin: 'x' }, slot: 0, serial, steps, isSummed: false },
    most,
  )
}

test('a tally keeps its sum, its first timestamp and its latest additions', () => {
  const { steps, isSummed } = tallyOf(
    Array.from({ length: 100 }, (_, n) => BigInt(100 - n)),
    8,
  )
  expect([steps.length, sumOf(steps), steps[0]![0], steps.at(-1), isSummed]).toEqual([
    7,
    100n,
    1n,
    [100n, 1n],
    true,
  ])
})

test('a late addition makes a later copy of a tally, as does a corrected clock', () => {
  const [before, after] = [tallyOf([5n], 8), tallyOf([5n, 3n], 8)]
  const corrected = { ...before, steps: [[4n, 1n] as Step] }
  const pairs = [
    [after, before],
    [before, after],
    [corrected, before],
    [before, corrected],
    [before, before],
  ] as const
  expect(pairs.map(([a, b]) => isLaterCopy(a, b))).toEqual([true, false, true, false, false])
})

test.each([
  ['forwards', 20n, 1300n, [10n, 10n, 20n, 1200n, 1300n]],
  ['all of it', 0n, 1300n, [1010n, 1010n, 1020n, 1200n, 1300n]],
  ['backwards, sparing what was right', 5n, 150n, [10n, 10n, 20n, 50n, 150n]],
  ['to just above the floor', 20n, 15n, [10n, 10n, 20n, 21n, 22n]],
])('a clock correction moves timestamps %s, and keeps their order', (_, floor, right, expected) => {
  const entry = changed(
    changed(changed(BASE, 'x', 20n, { m: '2' }), 'x', 200n, { n: ONE }),
    'x',
    300n,
    { n: ONE },
  )
  const { whole, fields, ledger } = restampedVersion(plain(versionIn(entry)), floor, right)
  const added = ledger.rows.map(({ stamp }) => stamp)
  expect([whole.created, whole.stamp, fields.get('m')!.assignment!.stamp, ...added]).toEqual(
    expected,
  )
})

test('a version with more than 4 MiB of merge metadata keeps its data as a flat copy', () => {
  const { members, data } = changed(BASE, 'x', 20n, { ['n'.repeat(4 * 1024 * 1024)]: '7' })
  expect([members, data!.slice(-3)]).toEqual([undefined, ':7}'])
})

test.each([
  [5n, 5n],
  [95n, 50n],
])(
  'a clock correction leaves a creation at %d no later than its whole write',
  (created, expected) => {
    const { whole } = restampedVersion(
      plain(versionIn({ ...BASE, created, updated: 100n })),
      20n,
      50n,
    )
    expect([whole.created, whole.stamp]).toEqual([expected, 50n])
  },
)
