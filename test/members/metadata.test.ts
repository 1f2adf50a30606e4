import { expect, test } from 'vitest'
import { pack, type Packable } from '../../src/core/codec.ts'
import { type Entry, sizeOf } from '../../src/core/entry.ts'
import { amountOf, amountText, boundedAmountOf, ONE, plus } from '../../src/core/members/amount.ts'
import { edited, floorFor, hasChange } from '../../src/core/members/edit.ts'
import {
  joinEntries,
  membersFault,
  mergedEntry,
  stampOrigin,
  versionIn,
  wholeOrigin,
  wholeStamp,
} from '../../src/core/members/entries.ts'
import { lossOf, ownLossOf } from '../../src/core/members/loss.ts'
import { restampedVersion } from '../../src/core/members/restamp.ts'
import {
  extended,
  isLaterCopy,
  type Signature,
  type Step,
  sumOf,
  type Tally,
} from '../../src/core/members/tally.ts'
import { lastWrite, type Version } from '../../src/core/members/version.ts'
import { VirtualEnv } from '../../tools/testing/env.ts'

const { hash } = new VirtualEnv()
const BASE: Entry = { path: 'a', created: 10n, updated: 0n, origin: 'w', data: '{"n":1,"m":1}' }

/** Changes members of an entry: a text is assigned, a bigint added. `by` is an origin or a whole signature. */
function changed(entry: Entry, by: string | Signature, stamp: bigint, changes: object): Entry {
  const author = typeof by === 'string' ? { origin: by } : by
  const editor = { stamp, author, slot: 0, steps: () => 8 }
  const version = edited(versionIn(entry), new Map(Object.entries(changes)), editor)
  return mergedEntry('a', version, lastWrite(version).stamp)
}

const joined = (a: Entry, b: Entry) => joinEntries(a, b, hash)

test('amounts have 30 digits on both sides of the point, and leave other values alone', () => {
  const most = `-${'9'.repeat(30)}.${'9'.repeat(30)}`
  expect(amountText(boundedAmountOf(most)!)).toBe(most)
  expect([boundedAmountOf('-1e30'), amountOf('1E+30')]).toEqual([undefined, ONE * ONE])
  expect([plus(undefined, ONE), plus('"1"', ONE), plus('-0.25', 0n)]).toEqual(['1', '"1"', '-0.25'])
})

test('a merged entry names the writer of the whole, and the writer that gave it its stamp', () => {
  const one = changed(BASE, 'x', 20n, { n: ONE })
  const both = joined(one, changed(BASE, 'y', 30n, { m: '2' }))
  expect(
    [BASE, one, both].map((entry) => [wholeStamp(entry), wholeOrigin(entry), stampOrigin(entry)]),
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

test.each<Partial<Entry>>([
  { created: 9n },
  { updated: 21n },
  { by: 'ada' },
  { via: 'other' },
  { data: '{"n":7,"m":1}' },
])('an entry that differs only by %o is not taken for the one decoded before', (parts) => {
  const entry = changed(BASE, { origin: 'x', via: 'node' }, 20n, { n: '2' })
  const version = versionIn(entry)
  expect(versionIn({ ...entry, members: entry.members!.slice() })).toBe(version)
  expect(versionIn({ ...entry, ...parts })).not.toEqual(version)
})

test.each([
  [128, 10],
  [4, 300_000],
])('decoded metadata is forgotten after %d other entries of %d characters', (count, length) => {
  const entry = changed(BASE, 'x', 20n, { n: '2' })
  const large = { ...BASE, data: `{"text":"${'x'.repeat(length)}"}` }
  const version = versionIn(entry)
  const others = Array.from({ length: count }, (_, n) => changed(large, `x${n}`, 20n, { n: '2' }))
  const versions = others.map(versionIn)
  expect([versionIn(others.at(-2)!) === versions.at(-2), versionIn(entry) === version]).toEqual([
    true,
    false,
  ])
})

const tally = (...steps: Packable[]) => ['n', 0, null, '1', [0, 0, 1, ...steps]]

test.each<[Packable[], string | undefined]>([
  [[['w'], 10, tally(5, 1)], undefined],
  [[['w'], -1, tally(5, 1)], 'an age'],
  [[['w'], 21, tally(5, 1)], 'an age'],
  [[[], 10], 'an author'],
  [[['no id'], 10], 'an author'],
  [[['w'], 10, ['n', 0, null]], 'a member'],
  [[['w'], 10, ['n', 5, [0, 0]]], 'a place'],
  [[['w'], 10, ['n', 0, [0, 0], '{']], 'not valid JSON'],
  [[['w'], 10, tally(5, 1, 5, 0)], 'the order of steps'],
  [[['w'], 10, tally(5, 'x')], 'an amount'],
  [[['w'], 10, tally(5, 2)], 'do not add up'],
  [[['w'], 10, new Uint8Array(1024 * 1024)], 'too large'],
])('metadata from a peer is checked (%#)', (tuple, fault) => {
  const entry = {
    ...BASE,
    updated: 20n,
    data: '{"n":2,"m":1}',
    members: new Uint8Array(pack(tuple)),
  }
  expect(membersFault(entry)).toEqual(fault && expect.stringContaining(fault))
})

test('an assignment must be later than all changes of its member, an addition only than its own', () => {
  const entry = changed(
    changed(changed(BASE, 'x', 20n, { n: '5' }), 'x', 30n, { n: ONE }),
    'y',
    40n,
    { n: ONE },
  )
  const version = versionIn(entry)
  const floor = (name: string, change: string | bigint, origin: string) =>
    floorFor(version, [name, change], { author: { origin }, slot: 0 })
  expect([
    floor('n', '1', 'x'),
    floor('n', ONE, 'x'),
    floor('n', ONE, 'z'),
    floor('m', ONE, 'x'),
    floor('m', '1', 'x'),
  ]).toEqual([40n, 30n, 20n, 10n, 10n])
  const asked = [
    ['x', 20n],
    ['y', 20n],
    ['x', 30n],
    ['x', 40n],
  ] as const
  expect(asked.map(([origin, stamp]) => hasChange(version, origin, stamp))).toEqual([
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

function tallyOf(stamps: readonly bigint[], most: number): Tally {
  return stamps.reduce<Tally | undefined>(
    (before, stamp) => ({
      author: { origin: 'x' },
      slot: 0,
      ...extended(before, [stamp, 1n], most),
    }),
    undefined,
  )!
}

test('a tally keeps its sum and its latest additions, and sums none across periods', () => {
  const stamps = Array.from({ length: 100 }, (_, n) => BigInt(n + 1))
  const { steps, serial } = tallyOf(stamps, 8)
  expect([steps.length, sumOf(steps), serial, steps[0]![0]]).toEqual([9, 100n, 200n, 1n])
  expect(steps.slice(-2)).toEqual([
    [99n, 1n],
    [100n, 1n],
  ])
  const period = 2n ** 52n
  const across = tallyOf([1n, period - 1n, ...stamps.map((stamp) => period + stamp)], 3).steps
  expect([across.length, sumOf(across.filter(([stamp]) => stamp < period))]).toEqual([5, 2n])
})

test('a late addition is sorted in, and makes a later copy, as does a corrected clock', () => {
  const [before, after] = [tallyOf([5n], 8), tallyOf([5n, 3n], 8)]
  expect(after.steps).toEqual([
    [3n, 1n],
    [5n, 1n],
  ])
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
])('a clock correction moves stamps %s, and keeps their order', (_, floor, right, expected) => {
  const entry = changed(
    changed(changed(BASE, 'x', 20n, { m: '2' }), 'x', 200n, { n: ONE }),
    'x',
    300n,
    { n: ONE },
  )
  const { whole, members }: Version = restampedVersion(versionIn(entry), floor, right)
  const added = [...members.get('n')!.tallies.values()].flatMap(({ steps }) =>
    steps.map(([stamp]) => stamp),
  )
  expect([whole.created, whole.stamp, members.get('m')!.assignment!.stamp, ...added]).toEqual(
    expected,
  )
})

test.each([
  ['1', 1024, 4, true],
  ['1', 1025, 4, false],
  ['1', 1, 262_000, true],
  ['1', 1, 262_144, false],
  [ONE, 1025, 4, true],
  [ONE, 1, 1_048_000, true],
  [ONE, 1, 1_048_576, false],
])(
  'the change %s of %d members with names of %d characters keeps its metadata: %s',
  (change, count, length, isKept) => {
    const names = Array.from({ length: count }, (_, n) => `${n}`.padEnd(length))
    const entry = changed(BASE, 'x', 20n, Object.fromEntries(names.map((name) => [name, change])))
    expect(entry.members !== undefined).toBe(isKept)
  },
)

test.each([
  [5n, 5n],
  [95n, 50n],
])(
  'a clock correction leaves a creation at %d no later than its whole write',
  (created, expected) => {
    const { whole } = restampedVersion(versionIn({ ...BASE, created, updated: 100n }), 20n, 50n)
    expect([whole.created, whole.stamp]).toEqual([expected, 50n])
  },
)

test.each([
  [64, 100n, 65],
  [65, 100n, 41],
  [65, 80n, 66],
])('of %d tallies, those %d days old are summed up into %d', (count, days, left) => {
  // The old ones end a period, so no rounding adds to their age.
  const old = 2n ** 52n - 1n
  const now = old + days * 86_400_000_000_000n
  let entry = BASE
  for (let n = 0; n < count; n++) {
    const steps = () => 128
    const editor = { stamp: n < 25 ? old : now, author: { origin: `x${n}` }, slot: 0, steps }
    entry = mergedEntry('a', edited(versionIn(entry), new Map([['n', ONE]]), editor), now)
  }
  const { data, ...added } = changed(entry, 'y', now + 1n, { n: ONE })
  expect(JSON.parse(data!)).toMatchObject({ n: count + 2 })
  expect(versionIn({ data, ...added }).members.get('n')!.tallies.size).toBe(left)
})
