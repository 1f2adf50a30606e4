import { expect, test } from 'vitest'
import { MAX_HELD_CHARACTERS, Selection } from '../../src/state/reads/selection.ts'
import { newestFirst } from '../../src/state/reads/timeline.ts'

function entry(i: number, data: string) {
  // Many are created in one moment, and none comes in its place.
  const created = BigInt((i * 7919) % 1000)
  return { path: `log/${i}`, created, updated: 0n, origin: 'a', data }
}

test.each([0, 1, 20_000])(
  'a selection too large for memory keeps the paths of %i small and a few large entries in order',
  (small) => {
    const selection = new Selection(newestFirst, Infinity, MAX_HELD_CHARACTERS)
    const large = 'x'.repeat(1024 * 1024)
    const entries = [
      ...Array.from({ length: 17 }, (_, i) => entry(i, large)),
      ...Array.from({ length: small }, (_, i) => entry(17 + i, '1')),
    ]
    for (const each of entries) selection.add(each, each)
    expect(selection.entries()).toBe(undefined)
    const paths = [...selection.places()].map(({ path }) => path)
    expect(paths).toEqual(entries.sort(newestFirst).map(({ path }) => path))
  },
)

test('a list that fits into memory is kept there entirely', () => {
  const selection = new Selection(newestFirst, Infinity, MAX_HELD_CHARACTERS)
  const entries = [entry(1, '1'), entry(2, '2'), entry(3, '3')]
  for (const each of entries) selection.add(each, each)
  expect(selection.entries()).toEqual(entries.sort(newestFirst))
})
