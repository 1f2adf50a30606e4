import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { HashTree, hashOfPath } from '../../src/core/hash-tree.ts'

const versionOf = (path: string, data: string) => ({ path, created: 1n, updated: 0n, data })

test('the hashes are those that released nodes and clients compute', () => {
  const [tree, path] = [new HashTree(), 'a/crème 🍵']
  tree.set(path, { path, created: 1_790_000_000_000_000_000n, updated: 7n, data: '{"n":"é🍵"}' })
  expect([hashOfPath(path), tree.sums('')[7]]).toEqual([958_368_030, 'lru1uevyh'])
})

test('after any changes, a tree equals one that was built from the remaining entries', async () => {
  const change = fc.tuple(fc.nat(2000), fc.option(fc.string()))
  await fc.assert(
    fc.property(fc.array(change, { minLength: 1, maxLength: 1500, size: 'max' }), (changes) => {
      const [tree, fresh, model] = [new HashTree(), new HashTree(), new Map<string, string>()]
      for (const [n, data] of changes) {
        const path = `a/${n}`
        const isChange = (model.get(path) ?? null) !== data
        expect(tree.set(path, data === null ? undefined : versionOf(path, data))).toBe(isChange)
        if (data === null) model.delete(path)
        else model.set(path, data)
      }
      for (const [path, data] of model) fresh.set(path, versionOf(path, data))
      const digitsOf = (path: string) => hashOfPath(path).toString(8).padStart(10, '0')
      for (let depth = 0; depth <= 5; depth++) {
        const branch = digitsOf(`a/${changes[0]![0]}`).slice(0, depth)
        const inside = [...model].filter(([path]) => digitsOf(path).startsWith(branch))
        const characters = inside.flat().join('').length
        expect(tree.paths(branch).sort()).toEqual(inside.map(([path]) => path).sort())
        expect(tree.size(branch)).toEqual({ count: inside.length, characters })
        expect(tree.sums(branch)).toEqual(fresh.sums(branch))
        // The sum of a branch is that of its children, whether it comes from buckets or from entries.
        const total = (sums: string[]) => sums.reduce((all, sum) => all + parseInt(sum, 36), 0)
        const own = depth > 0 && tree.sums(branch.slice(0, -1))[Number(branch.at(-1))]!
        if (own) expect(total(tree.sums(branch)) % 2 ** 48).toBe(parseInt(own, 36))
      }
    }),
    { numRuns: 20 },
  )
})
