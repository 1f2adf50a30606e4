import * as fc from 'fast-check'
import { crc32 as nativeCrc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { pack, unpack } from '../../src/core/codec.ts'
import { crc32 } from '../../src/core/crc32.ts'
import { checkedValue, withChecksum } from '../../src/store/disk/checksum.ts'

const KEY = 'e02users/ada'
const VALUE = Uint8Array.from(pack([['users/ada', 1n, 0n, 'node', '"Ada"'], 7, '']))

test('a flipped bit in a value or its key is detected', () => {
  const record = withChecksum(KEY, VALUE, crc32)
  expect(checkedValue(KEY, record, crc32)).toEqual(VALUE)
  for (let bit = 0; bit < record.length * 8; bit++) {
    const damaged = Uint8Array.from(record)
    damaged[bit >> 3]! ^= 1 << (bit & 7)
    // The first byte only tells that there is a checksum, and that still proves the value.
    const found = bit < 8 ? VALUE : undefined
    expect(checkedValue(KEY, damaged, crc32), `bit ${bit}`).toEqual(found)
  }
  for (let at = 0; at < KEY.length; at++) {
    const other = String.fromCharCode(KEY.charCodeAt(at) ^ 1)
    const key = KEY.slice(0, at) + other + KEY.slice(at + 1)
    expect(checkedValue(key, record, crc32), key).toBeUndefined()
  }
})

test('a decoder without checksum support still reads a checksummed value', async () => {
  await fc.assert(
    fc.property(fc.oneof(fc.string(), fc.array(fc.string()), fc.integer()), (value) => {
      const packed = pack(value)
      expect(unpack(withChecksum(KEY, packed, crc32))).toEqual(value)
      expect(checkedValue(KEY, packed, crc32)).toEqual(packed)
    }),
  )
})

test('the checksum is that of zlib, in one go or in parts', async () => {
  await fc.assert(
    fc.property(fc.uint8Array(), fc.uint8Array(), (head, tail) => {
      const whole = Buffer.concat([head, tail])
      expect(crc32(tail, crc32(head))).toBe(nativeCrc32(whole))
    }),
  )
})
