import { expect, test } from 'vitest'
import { pagesOf, withHead } from '../../src/core/members/encoding/pages.ts'

const row = { serial: 1n, stamp: 1n, id: 0n, source: 'a 1', writer: '', members: 'n', amounts: '1' }

test.each([1, 192, 193])('entries that share pages keep their own heads of %i bytes', (length) => {
  const pages = pagesOf({ tallies: [], rows: [row] })
  const heads = [1, 2].map((byte) => new Uint8Array(length).fill(byte))
  const expected = heads.map((head) => Uint8Array.of(...head, ...pages))
  expect(heads.map((head) => withHead(head, pages))).toEqual(expected)
})
