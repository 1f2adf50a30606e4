import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { mapChanged, mapWithPlaces } from '../../src/core/list-places.ts'

const PATHS = Array.from({ length: 60 }, (_, n) => `a/${n}`)

test('each entry gets the place of its path in the old list', async () => {
  const list = fc.oneof(fc.subarray(PATHS), fc.shuffledSubarray(PATHS))
  const entriesOf = (paths: string[]) => paths.map((path) => ({ path }))
  await fc.assert(
    fc.property(list, list, (before, after) => {
      const places = mapWithPlaces(entriesOf(after), entriesOf(before), (_, place) => place)
      expect(places).toEqual(after.map((path) => before.indexOf(path)))
    }),
  )
})

test('only new entries are converted, and the others keep their results', async () => {
  const entries = PATHS.map((path) => ({ path }))
  const list = fc.oneof(fc.subarray(entries), fc.shuffledSubarray(entries))
  await fc.assert(
    fc.property(list, list, fc.subarray(PATHS, { maxLength: 3 }), (before, kept, edited) => {
      const after = kept.map((entry) => (edited.includes(entry.path) ? { ...entry } : entry))
      const mapped = before.map(({ path }) => `old ${path}`)
      const expected = after.map((entry) => {
        const place = before.findIndex(({ path }) => path === entry.path)
        return before[place] === entry ? mapped[place] : `new ${place}`
      })
      expect(mapChanged(after, before, mapped, (_, place) => `new ${place}`)).toEqual(expected)
    }),
  )
})

test('results that belong to no old entry are left out', () => {
  expect(mapChanged([{ path: 'a/1' }], [], ['stale'], () => 'new')).toEqual(['new'])
})

test.each([100, 10_000])('a change in the middle of %i entries reads no other path', (length) => {
  const read = new Set<number>()
  const entryAt = (place: number) => ({
    get path() {
      read.add(place)
      return `a/${place}`
    },
  })
  const before = Array.from({ length }, (_, place) => entryAt(place))
  const after = before.toSpliced(50, 0, entryAt(length))
  const mapped = mapChanged(after, before, before, (entry) => entry)
  expect(read.size).toBeLessThanOrEqual(1)
  expect(mapped.every((entry, place) => entry === after[place])).toBe(true)
  expect(mapped).toHaveLength(length + 1)
})
