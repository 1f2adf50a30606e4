import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { COMPOSITE, compareKeys, type Key, keyOf } from '../../../src/core/query/key.ts'
import { RecordReader, RecordWriter } from '../../../src/features/indexes/encoding.ts'
import { RecordTree } from '../../../src/features/indexes/tree.ts'

const anyUnit = fc.oneof(fc.constantFrom(0, 1, 97, 253, 254, 255, 256, 0xd83d), fc.nat(0xffff))
const anyKey = fc.oneof(
  fc.constantFrom<Key>(undefined, null, false, true, COMPOSITE, Infinity, -Infinity),
  fc.double({ noNaN: true }).map((number) => keyOf(number + 0)),
  fc.integer({ min: -3, max: 3 }),
  fc.bigInt(-(2n ** 66n), 2n ** 66n).map(keyOf),
  fc.array(anyUnit, { maxLength: 6 }).map((units) => String.fromCharCode(...units)),
)

const recordOf = (key: Key, value: Key = 0) => new RecordWriter().key(key).endKey().key(value)

test('keys sort as words as they do as values, and come back the same', async () => {
  const check = (keys: Key[]): void => {
    const tree = new RecordTree()
    for (const [at, key] of keys.entries())
      tree.write(recordOf(key, key ?? null), keys.indexOf(key) < at)
    const records = [...tree.from(recordOf(undefined), false)]
    const sorted = [...new Set(keys)].map((key) => [key, key ?? null] as const)
    sorted.sort(([a], [b]) => compareKeys(a, b))
    expect(records.map((record) => [record.key(), record.key()])).toEqual(sorted)
  }
  await fc.assert(fc.property(fc.array(anyKey, { maxLength: 30 }), check), { numRuns: 300 })
  for (const time of [0n, 1767602580000000001n, 2n ** 63n - 1n])
    expect(new RecordReader(new RecordWriter().time(time).words, 0).time()).toBe(time)
})

test.each([
  ['short', 25_000, () => 0],
  ['long', 80, (n: number) => (n * 37) % 900],
])('a tree of %s records and its snapshots agree with a map', async (_, size, padding) => {
  const keyAt = (n: number) => `${n}`.padStart(5, '0') + '€'.repeat(padding(n))
  const all = (tree: RecordTree, from: Key, isDescending: boolean) =>
    Array.from(tree.from(recordOf(from), isDescending), (each) => `${each.text()}=${each.text()}`)
  const anyStep = fc.record({
    first: fc.nat(size),
    count: fc.nat(size),
    stride: fc.constantFrom(1, 1, size - 1, 331),
    isSet: fc.boolean(),
    isReloaded: fc.boolean(),
  })
  const play = (steps: (typeof anyStep extends fc.Arbitrary<infer T> ? T : never)[]): void => {
    let tree = new RecordTree()
    const model = new Map<string, string>()
    const seen = steps.map(({ first, count, stride, isSet, isReloaded }, step) => {
      if (isReloaded) tree = new RecordTree(tree.runs())
      const value = 'v'.repeat(3 * step * (size < 1000 ? 2000 : 1))
      for (let n = 0; n < count; n++) {
        const key = keyAt((first + n * stride) % size)
        if (n % 997 < 3) expect(tree.get(recordOf(key))?.key()).toBe(model.get(key))
        tree.write(
          isSet ? recordOf(key, value) : new RecordWriter().key(key).endKey(),
          model.has(key),
        )
        if (isSet) model.set(key, value)
        else model.delete(key)
      }
      const lines = [...model.keys()].sort().map((key) => [key, `${key}=${model.get(key)}`])
      return { snapshot: new RecordTree(tree.runs()), lines, from: keyAt(first) }
    })
    for (const { snapshot, lines, from } of seen) {
      const where = (holds: (key: string) => boolean) =>
        lines.filter(([key]) => holds(key!)).map(([, line]) => line)
      expect(all(snapshot, from, false)).toEqual(where((key) => key >= from))
      expect(all(snapshot, from, true)).toEqual(where((key) => key <= from).reverse())
      expect(snapshot.get(recordOf(from)) ? 1 : 0).toBe(where((key) => key === from).length)
    }
  }
  const steps = fc.noBias(fc.array(anyStep, { minLength: 8, maxLength: 8 }))
  await fc.assert(fc.property(steps, play), { numRuns: 3, endOnFailure: true })
})

test('a small bigint is encoded as its number, and -0 as 0', () => {
  expect([recordOf(5n).words, recordOf(-0).words]).toEqual([recordOf(5).words, recordOf(0).words])
})
