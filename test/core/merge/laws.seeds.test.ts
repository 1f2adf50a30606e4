import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compare, compareVersions, type Entry, timestampOf } from '../../../src/core/entry.ts'
import { joinPaged } from '../../../src/core/merge/encoding/paged.ts'
import { ledgerIn } from '../../../src/core/merge/encoding/pages.ts'
import {
  joinEntries,
  mergeMetadataFault,
  mergedEntry,
  versionIn,
} from '../../../src/core/merge/entries.ts'
import { tiesWithDefault } from '../../../src/core/merge/migrating.ts'
import { keyOf } from '../../../src/core/merge/rule/tree.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { runCount } from '../../support/tiers.ts'
import { PATH, type Shop, shop, Till } from './shop.ts'

// Random histories of four stores and a client that wanders between them. Time stands still, so that timestamps
// collide.

const RUNS = runCount(8, { long: 30, soak: 200 })
const NODES = ['n0', 'n1', 'n2', 'n3']
const FIRST = '{ "a": 1, "left": 40, "b": "x" }'
const { hash } = new VirtualEnv()

const name = fc.constantFrom('a', 'b', 'left', '\ud800')
const value = fc.constantFrom<unknown>(1, 40, 2.5, 'x', [1, { deep: 2 }], null)
const step = fc.record({
  kind: fc.constantFrom(
    ...'set delete clear patch patch add add add send send send count late'.split(' '),
  ),
  at: fc.nat(3),
  other: fc.nat(3),
  old: fc.nat(50),
  name: fc.oneof(name, fc.constantFrom('box.a', 'box.left', 'box.deep.left')),
  value,
  amount: fc.constantFrom(-1, 2, 0.5),
  data: fc.option(fc.dictionary(name, value, { noNullPrototype: true }), { nil: 7 }),
})
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

/** An accepted write. With equal timestamps the wider one counts as the later. */
type Done = Step & { readonly stamp: bigint; readonly origin: string }
const WIDTH: Record<string, number> = {
  add: 0,
  count: 0,
  patch: 1,
  late: 1,
  clear: 1.5,
  set: 2,
  delete: 3,
}

function isRecord(data: unknown): data is Record<string, unknown> {
  return typeof data === 'object' && data !== null
}

/** The data if all writes had been made in one place, in the order of their timestamps. */
function replayed(done: readonly Done[]): unknown {
  const sorted = done.toSorted(
    (a, b) =>
      compare(a.stamp, b.stamp) || WIDTH[a.kind]! - WIDTH[b.kind]! || compare(a.origin, b.origin),
  )
  return sorted.reduce<unknown>((data, write) => {
    if (write.kind === 'set') return write.data
    if (write.kind === 'delete') return null
    if (!isRecord(data)) return data
    if (write.kind === 'clear') return changed(data, ['box'], () => null)
    return changed(data, write.name.split('.'), (stored) => {
      const before = stored ?? 0
      if (WIDTH[write.kind] === 1) return write.value
      return typeof before === 'number' ? before + write.amount : before
    })
  }, JSON.parse(FIRST))
}

/** Replaces a nested field by the result of `change`. Null removes it, and undefined leaves it. */
function changed(
  data: unknown,
  [name, ...inner]: string[],
  change: (before: unknown) => unknown,
): unknown {
  const { [name!]: before, ...rest } = isRecord(data) ? data : {}
  const value = inner.length > 0 ? changed(before, inner, change) : change(before)
  return value === null ? rest : { ...rest, [name!]: value ?? before }
}

function fits(at: Shop, { kind, name }: Step): boolean {
  const data: unknown = JSON.parse(at.data() ?? 'null')
  if (!isRecord(data)) return kind === 'set'
  const value = name
    .split('.')
    .reduce<unknown>((outer, each) => (isRecord(outer) ? outer[each] : undefined), data)
  return WIDTH[kind] !== 0 || ['number', 'undefined'].includes(typeof value)
}

async function played(steps: readonly Step[]) {
  const env = new VirtualEnv()
  const shops = await Promise.all(NODES.map((id) => shop(id, env)))
  const ever = [await shops[0]!.set(FIRST)]
  for (const each of shops) await each.take(ever[0]!)
  const done: Done[] = []
  const till = new Till()
  let stamp = timestampOf(ever[0]!)
  for (const one of steps) {
    const [at, other] = [shops[one.at]!, shops[one.other]!]
    const kind = WIDTH[one.kind] === 0 ? 'add' : 'patch'
    const nested = one.name
      .split('.')
      .reduceRight((inner, each) => ({ [each]: inner }), kind === 'add' ? one.amount : one.value)
    const data = one.kind === 'clear' ? '{"box":null}' : JSON.stringify(nested)
    if (one.kind === 'send') await at.take(ever[one.old % ever.length]!)
    else if (!fits(at, one)) continue
    else if (one.kind === 'count' || one.kind === 'late') {
      stamp += BigInt(1 + (one.old % 3))
      // The laws are about writes with one timestamp. The last test has an addition that one node dates 1 ns later.
      const versions = [await at.entry(), await other.entry()].map(versionIn)
      const key = one.name
        .split('.')
        .map((each) => keyOf(each))
        .join('\n')
      while (kind === 'add' && versions.some((each) => tiesWithDefault(each, [[key, 0n]], stamp)))
        stamp++
      if (fits(other, one)) await till.deliver(other, [{ kind, data, stamp }])
      await till.deliver(at, [{ kind, data, stamp }])
      done.push({ ...one, stamp, origin: 'client' })
    } else {
      if (one.kind === 'set') await at.set(JSON.stringify(one.data, null, 1))
      else await (one.kind === 'delete' ? at.state.delete(PATH) : at[kind](data))
      done.push({ ...one, stamp: timestampOf(await at.entry()), origin: NODES[one.at]! })
    }
    ever.push(await at.entry(), await other.entry())
  }
  return { ever, done, shops }
}

function law(title: string, check: (history: Awaited<ReturnType<typeof played>>) => unknown): void {
  const histories = fc.array(step, { minLength: 3, maxLength: 30, size: 'max' })
  const holds = fc.property(histories, async (steps) => void (await check(await played(steps))))
  test(title, { timeout: 600_000 }, () => fc.assert(holds, { numRuns: RUNS }))
}

const joined = (a: Entry, b: Entry): Entry => joinEntries(a, b, hash)

/**
 * Data and merge metadata, without the entry's own timestamp and the node that took a client's write: both depend on
 * the way.
 */
function contents(entry: Entry): unknown {
  const { whole, fields, pages } = versionIn(entry)
  const timestamps = Array.from(fields, ([key, { assignment, added }]) => [
    key,
    assignment?.stamp,
    added?.stamp,
  ])
  return [
    JSON.parse(entry.data ?? 'null'),
    whole.stamp,
    whole.author.origin,
    timestamps,
    ledgerIn(pages),
  ]
}

function* triples(ever: readonly Entry[]): Generator<[Entry, Entry, Entry]> {
  const all = [...new Set(ever)]
  for (const [i, a] of all.entries())
    yield [a, all[(7 * i + 3) % all.length]!, all.at(-1 - (i >> 1))!]
}

law('merging fields is idempotent, commutative and associative', ({ ever }) => {
  for (const [a, b, c] of triples(ever)) {
    const both = joined(a, b)
    for (const again of [a, b, { ...both }]) expect(joined(both, again)).toBe(both)
    expect({ ...joined(b, a), via: '' }).toEqual({ ...both, via: '' })
    expect(contents(joined(both, c))).toEqual(contents(joined(a, joined(b, c))))
  }
})

law('the result is that of all writes in the order of their times', ({ ever, done }) => {
  expect(JSON.parse(ever.reduce(joined).data ?? 'null')).toEqual(replayed(done))
})

law(
  'a stored version merges as the unpacked one does, and is never older than its parts',
  ({ ever }) => {
    for (const [a, b, c] of triples(ever)) {
      const stored = joined(joined(a, b), c)
      const unpacked = [a, b, c].map(versionIn).reduce((x, y) => joinPaged(x, y))
      expect(contents(mergedEntry(PATH, unpacked, timestampOf(stored)))).toEqual(contents(stored))
      expect(mergeMetadataFault(stored)).toBeUndefined()
      for (const part of [a, b, c]) expect(compareVersions(stored, part, hash)).not.toBe(-1)
    }
  },
)

law(
  'versions with different data have different ETags, even if their newest write is the same',
  ({ ever, shops }) => {
    const dataByTag = new Map<string, string | null>()
    for (const [a, b, c] of triples(ever)) {
      for (const entry of [a, joined(a, b), joined(a, c), joined(joined(a, b), c)]) {
        const tag = shops[0]!.state.versionOf(entry)
        if (!dataByTag.has(tag)) dataByTag.set(tag, entry.data)
        expect(entry.data).toBe(dataByTag.get(tag))
      }
    }
  },
)

law(
  'a ring comes to rest in one version, though one of its nodes drops merge metadata',
  async ({ shops }) => {
    const flat = ({ members: _, via: _via, ...entry }: Entry): Entry => entry
    let stored = await Promise.all(shops.map((each) => each.entry()))
    for (let round = 0; round < 8; round++) {
      stored = stored.map((own, i, all) => {
        const met = [own, all.at(i - 1)!, all[(i + 1) % all.length]!]
        return (i === 0 ? met.map(flat) : met).reduce(joined)
      })
    }
    for (const entry of stored) expect(flat(entry)).toEqual(stored[0])
  },
)

test('nodes agree on an addition that only one of them has dated after a simultaneous reset', async () => {
  const env = new VirtualEnv()
  const [a, b, c] = [await shop('a', env), await shop('b', env), await shop('c', env)]
  const first = await a.set('{}')
  for (const each of [b, c]) await each.take(first)
  const stamp = timestampOf(await b.set('{"other":1}')) + 1n
  const till = new Till()
  for (const each of [a, b]) await till.deliver(each, [{ kind: 'add', data: '{"n":1}', stamp }])
  await c.patch('{"n":5}')
  await c.patch('{"n":10}')
  const [tied, moved, reset] = [await a.entry(), await b.entry(), await c.entry()]
  expect([tied, moved, reset].map(timestampOf)).toEqual([stamp, stamp + 1n, stamp])

  // Either order of the two writes is right, but only one may remain.
  const [one, other] = [joined(joined(tied, moved), reset), joined(joined(tied, reset), moved)]
  for (const { data } of [joined(one, other), joined(other, one)])
    expect(JSON.parse(data!)).toEqual({ other: 1, n: 10 })
})
