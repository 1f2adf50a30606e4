/** Eight lookup tables of 256 checksums, to process eight bytes at once; that is four times as fast as one. */
const TABLE = new Int32Array(8 * 256)
for (let byte = 0; byte < 256; byte++) {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0)
  TABLE[byte] = crc
}
for (let at = 256; at < TABLE.length; at++) {
  const crc = TABLE[at - 256]!
  TABLE[at] = (crc >>> 8) ^ TABLE[crc & 0xff]!
}

/**
 * Computes CRC-32 with the IEEE polynomial, as zlib and Go's `crc32.ChecksumIEEE` do: an unsigned
 * 32-bit integer.
 *
 * After: "slicing-by-8" by Kounavis and Berry (2005).
 * @param before the checksum of the preceding bytes
 */
export function crc32(bytes: Uint8Array, before = 0): number {
  let crc = ~before
  let at = 0
  for (; at + 8 <= bytes.length; at += 8) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
    crc =
      TABLE[1792 + (crc & 0xff)]! ^
      TABLE[1536 + ((crc >>> 8) & 0xff)]! ^
      TABLE[1280 + ((crc >>> 16) & 0xff)]! ^
      TABLE[1024 + (crc >>> 24)]! ^
      TABLE[768 + bytes[at + 4]!]! ^
      TABLE[512 + bytes[at + 5]!]! ^
      TABLE[256 + bytes[at + 6]!]! ^
      TABLE[bytes[at + 7]!]!
  }
  for (; at < bytes.length; at++) crc = (crc >>> 8) ^ TABLE[(crc ^ bytes[at]!) & 0xff]!
  return ~crc >>> 0
}

/** CRC-32 of ASCII text; undefined if the text has other characters. */
export function crc32OfAscii(text: string): number | undefined {
  let crc = -1
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code > 0x7f) return undefined
    crc = (crc >>> 8) ^ TABLE[(crc ^ code) & 0xff]!
  }
  return ~crc >>> 0
}
