import { expect, test } from 'vitest'
import { keyPage } from '../../src/features/dashboard/server/pages/key-page.ts'
import { firstKeys, type KeyRange } from '../../src/state/reads/keys.ts'

function firstOf(paths: readonly string[], range: KeyRange): Promise<string[]> {
  return firstKeys((visitor) => paths.forEach((path) => visitor(path)), range)
}

test('the first keys are those of the sorted whole, whatever the order in which they come', async () => {
  // 7 and 1,000 share no divisor: each path comes once.
  const paths = Array.from(
    { length: 1000 },
    (_, i) => `s/${String((i * 7) % 1000).padStart(3, '0')}`,
  )
  const sorted = paths.toSorted()
  for (const limit of [1, 10, 499, 1000, 2000]) {
    for (const after of ['', 's/000', 's/700', 's/999']) {
      const from = after === '' ? 0 : sorted.indexOf(after) + 1
      expect(await firstOf(paths, { after, limit })).toEqual(sorted.slice(from, from + limit))
    }
  }
})

test('pages of keys are those of the sorted whole, however few are held at once', async () => {
  const paths = Array.from({ length: 100 }, (_, i) => `s/${String((i * 7) % 100).padStart(2, '0')}`)
  const keysOf = (range: KeyRange) => firstOf(paths, range)
  const accepts = (path: string) => path !== 's/50'
  const sorted = paths.filter(accepts).toSorted()
  for (const maxHeld of [1, 7, 30, 1000]) {
    for (const skip of [0, 6, 7, 8, 60, 95, 99, 500]) {
      const page = await keyPage(keysOf, { skip, limit: 10, accepts, maxHeld })
      expect(page).toEqual({ keys: sorted.slice(skip, skip + 10), total: 99 })
    }
  }
})
