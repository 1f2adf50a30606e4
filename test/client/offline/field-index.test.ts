import { expect, test } from 'vitest'
import { FieldIndex } from '../../../src/client/offline/replica/field-index.ts'

const version = (name: string, n?: number) =>
  n === undefined
    ? undefined
    : { path: `a/${name}`, created: 1n, updated: 0n, data: `{"n":${n}}`, node: 'n', atMs: 0 }

test.each([
  ['changed twice', [1, 3, 5], 'a/low a/high a/changed'],
  ['changed and removed', [1, 3, undefined], 'a/low a/high'],
  ['added and changed', [undefined, 1, 3], 'a/low a/changed a/high'],
  ['removed and added', [1, undefined, 5], 'a/low a/high a/changed'],
])('an entry that is %s between two reads displaces no other', (_, values, sorted) => {
  const [first, second, third] = values.map((n) => version('changed', n))
  const stored = [first, version('low', 2), version('high', 4)].filter((one) => one !== undefined)
  const index = new FieldIndex('a/*', 'n', stored)
  index.replace('a/changed', first, second)
  index.replace('a/changed', second, third)
  const paths: string[] = []
  index.walk([], { isDescending: false, start: undefined }, ({ path }) => paths.push(path) > 0)
  expect(paths.join(' ')).toBe(sorted)
})
