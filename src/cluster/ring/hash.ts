import { crc32 as crc32OfBytes, crc32OfAscii } from '../../core/crc32.ts'

/**
 * Hash functions for strings. They hash a string's UTF-8 bytes, to agree with implementations in other languages. For
 * speed, ASCII strings are hashed without being encoded first.
 */

/**
 * CRC-32 with the IEEE polynomial, as Go's `crc32.ChecksumIEEE` and zlib compute it.
 *
 * @returns an unsigned 32-bit integer.
 */
export function crc32(key: string | number): number {
  const text = textOf(key)
  return crc32OfAscii(text) ?? crc32OfBytes(utf8(text))
}

/**
 * MurmurHash3, 32 bits, seed 0 (Austin Appleby, public domain).
 *
 * @returns an unsigned 32-bit integer.
 */
export function murmur3(key: string | number): number {
  const text = textOf(key)
  const length = text.length
  const blocksEnd = length & ~3
  let hash = 0
  let seen = 0
  let at = 0
  for (; at < blocksEnd; at += 4) {
    const a = text.charCodeAt(at)
    const b = text.charCodeAt(at + 1)
    const c = text.charCodeAt(at + 2)
    const d = text.charCodeAt(at + 3)
    seen |= a | b | c | d
    hash = mixBlock(hash, a | (b << 8) | (c << 16) | (d << 24))
  }
  let tail = 0
  for (let shift = 0; at < length; at++, shift += 8) {
    const code = text.charCodeAt(at)
    seen |= code
    tail |= code << shift
  }
  if (seen > 0x7f) return murmur3OfBytes(utf8(text))
  return finish(hash ^ scramble(tail), length)
}

/** A number is hashed as its digits. It has no length, so all numbers would otherwise get one hash. */
function textOf(key: string | number | bigint): string {
  return typeof key === 'number' || typeof key === 'bigint' ? `${key}` : key
}

function murmur3OfBytes(bytes: Uint8Array): number {
  const blocksEnd = bytes.length & ~3
  let hash = 0
  let at = 0
  for (; at < blocksEnd; at += 4) {
    const block =
      bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
    hash = mixBlock(hash, block)
  }
  let tail = 0
  for (let shift = 0; at < bytes.length; at++, shift += 8) tail |= bytes[at]! << shift
  return finish(hash ^ scramble(tail), bytes.length)
}

function mixBlock(hash: number, block: number): number {
  const mixed = hash ^ scramble(block)
  return (Math.imul((mixed << 13) | (mixed >>> 19), 5) + 0xe6546b64) | 0
}

function scramble(block: number): number {
  const product = Math.imul(block, 0xcc9e2d51)
  return Math.imul((product << 15) | (product >>> 17), 0x1b873593)
}

function finish(hash: number, length: number): number {
  return avalanche(hash ^ length)
}

/** The finaliser of MurmurHash3: each input bit flips about half of the output bits. */
export function avalanche(value: number): number {
  let hash = value
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

const encoder = new TextEncoder()

export function utf8(text: string): Uint8Array {
  return encoder.encode(text)
}
