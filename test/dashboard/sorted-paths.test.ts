import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { matches } from '../../src/core/path.ts'
import { groupOf, SortedPaths } from '../../src/features/dashboard/server/sorted-paths.ts'

const segment = fc.constantFrom('a', 'b', 'a-b', 'a b', 'é', 'z0')
const path = fc.array(segment, { minLength: 1, maxLength: 3 }).map((segments) => segments.join('/'))
const glob = fc.constantFrom('**', '*', 'a/*', 'b/**', 'a-b/*/a', '*/b')
const step = fc.oneof(
  { weight: 8, arbitrary: fc.record({ add: path }) },
  { weight: 3, arbitrary: fc.record({ remove: path }) },
  { weight: 1, arbitrary: fc.record({ removeAll: glob }) },
)

/** Asserts that both hold the same, however they are asked. */
function expectSame(paths: SortedPaths, model: ReadonlySet<string>): void {
  const sorted = [...model].sort()
  expect(paths.slice(0, Infinity)).toEqual(sorted)
  expect(paths.size).toBe(sorted.length)
  expect(paths.characters).toBe(sorted.join('').length)
  const groups = new Set(sorted.map(groupOf))
  expect(new Set(paths.firstGroups(100))).toEqual(groups)
  expect(paths.firstGroups(2)).toHaveLength(Math.min(2, groups.size))
  for (const group of groups) {
    expect(paths.groups.get(group)).toBe(sorted.filter((path) => groupOf(path) === group).length)
  }
  expect(paths.groups.size).toBe(groups.size)
}

test('sorted paths are those of a sorted set after any changes', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const [paths, model] = [new SortedPaths(), new Set<string>()]
      for (const { add, remove, removeAll } of steps as Record<string, string | undefined>[]) {
        if (add !== undefined) [paths, model].forEach((set) => set.add(add))
        if (remove !== undefined) [paths, model].forEach((set) => set.delete(remove))
        if (removeAll === undefined) continue
        paths.deleteAll(removeAll)
        for (const path of model) if (matches(removeAll, path)) model.delete(path)
      }
      expectSame(paths, model)
    }),
  )
})

test('many paths lie in many chunks, and any page and prefix of them is found', () => {
  const [paths, model] = [new SortedPaths(), new Set<string>()]
  for (let i = 0; i < 10_000; i++) {
    // 7,919 is prime: each path comes once, in no order; every third one goes again.
    const path = `${i % 2 === 0 ? 'even' : 'odd'}/${String((i * 7919) % 10_000).padStart(4, '0')}`
    paths.add(path)
    if (i % 3 === 0) paths.delete(path)
    else model.add(path)
  }
  expectSame(paths, model)
  const sorted = [...model].sort()
  for (const skip of [0, 1023, 1024, 5000, 6600, 7000]) {
    expect(paths.slice(skip, 100)).toEqual(sorted.slice(skip, skip + 100))
  }
  const odd = paths.chunksOf('odd/1')
  paths.deleteAll('odd/*')
  expect(odd.flat()).toEqual(sorted.filter((path) => path.startsWith('odd/1')))
  expectSame(paths, new Set(sorted.filter((path) => path.startsWith('even/'))))
})

test('paths that arrive in order fill their chunks, and groups are found across them', () => {
  const paths = new SortedPaths()
  const all = Array.from({ length: 2500 }, (_, n) => String(n).padStart(4, '0'))
  for (const path of all) paths.add(path)
  expect(paths.chunksOf('').map(({ length }) => length)).toEqual([1024, 1024, 452])
  expect(paths.firstGroups(Infinity)).toEqual(all)
})
