import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { escapePath, unescapePath } from '../../src/store/layout.ts'

test('escaped paths are ASCII, keep their order and prefixes, and unescape to the original', async () => {
  const paths = fc.string({
    unit: fc.constantFrom('a', 'Z', '~', '/', ' ', 'é', '日', '🎈', '\uffee'),
  })
  await fc.assert(
    fc.property(paths, paths, (a, b) => {
      const [x, y] = [escapePath(a), escapePath(b)]
      expect(x).toMatch(/^[ -~]*$/)
      expect(unescapePath(x)).toBe(a)
      expect(x < y).toBe(a < b)
      expect(y.startsWith(x)).toBe(b.startsWith(a))
    }),
  )
})
