import { buffer } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import { nextSlice } from '../../../runtime/event-loop.ts'
import type { ByteTransform } from '../../../server/backup/backup.ts'
import type { Codec } from '../continuous/content.ts'

/** Level 3 takes less than half the time of the default, for a tenth more bytes. */
const COMPRESSION = { level: 3 }

/** The cipher runs on the main thread, which serves requests after each piece of this size. */
const PIECE_BYTES = 256 * 1024

/** Compresses an object with gzip, and then encrypts it. */
export function createEncoder(encrypt: ByteTransform | undefined): Codec {
  return async (bytes) => {
    // Copy the result. It is a view of at least 16 KiB, which each small segment would hold during an outage.
    const compressed = new Uint8Array(await promisify(gzip)(bytes, COMPRESSION))
    return transform(compressed, encrypt)
  }
}

export function createDecoder(decrypt: ByteTransform | undefined): Codec {
  return async (bytes) => promisify(gunzip)(await transform(bytes, decrypt))
}

async function transform(bytes: Uint8Array, cipher: ByteTransform | undefined) {
  return cipher ? buffer(cipher(cutIntoPieces(bytes))) : bytes
}

async function* cutIntoPieces(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    if (at > 0) await nextSlice()
    yield bytes.subarray(at, at + PIECE_BYTES)
  }
}
