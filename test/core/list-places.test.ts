import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { mapWithPlaces } from '../../src/core/list-places.ts'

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
