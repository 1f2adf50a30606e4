import { crc32OfAscii } from '../../core/crc32.ts'

// Frames of backups, and records of earlier releases, begin with the CRC-32 of key and value, as a MessagePack
// extension:
//
//   d6 69 <CRC-32, big-endian> <the value as it was packed>
//
// Releases without checksums skip the extension. Their own values have none, and are accepted unchecked.

export const EXTENSION = 0xd6
export const TYPE = 0x69
const HEAD_BYTES = 6

/** Continues a CRC-32 over more bytes. */
export type Crc32 = (bytes: Uint8Array, before: number) => number

/** Prefixes a value with `free` unused bytes and the CRC-32 of its key and bytes. An empty value stays empty. */
export function withChecksum(key: string, value: Uint8Array, crc32: Crc32, free = 0): Uint8Array {
  if (value.length === 0) return value
  const record = new Uint8Array(free + HEAD_BYTES + value.length)
  record.set([EXTENSION, TYPE], free)
  new DataView(record.buffer).setUint32(free + 2, crc32(value, crc32OfAscii(key) ?? 0))
  record.set(value, free + HEAD_BYTES)
  return record
}

/** Strips a record's checksum; undefined if that is wrong. A record without a checksum passes as it is. */
export function checkedValue(
  key: string,
  record: Uint8Array,
  crc32: Crc32,
): Uint8Array | undefined {
  const isMarked = record[0] === EXTENSION
  if (record[1] !== TYPE) return isMarked ? undefined : record
  const value = record.subarray(HEAD_BYTES)
  const sum = ((record[2]! << 24) | (record[3]! << 16) | (record[4]! << 8) | record[5]!) >>> 0
  // A matching checksum proves the value intact, even if the marker byte is corrupt.
  if (crc32(value, crc32OfAscii(key) ?? 0) === sum) return value
  return isMarked ? undefined : record
}
