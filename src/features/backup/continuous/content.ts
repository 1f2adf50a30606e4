import { pack, type Packable, readBytes, readTuple, unpack } from '../../../core/codec.ts'
import { messageOf, SkerryError } from '../../../core/errors.ts'
import { concatenated } from '../../../core/merge/merge.ts'
import { type Bucket, prefetch } from './bucket.ts'
import { namePart } from './names.ts'

/** Bases and files are cut into objects of this size, so that no upload needs several requests. */
export const PART_BYTES = 8 * 1024 * 1024

/** Compresses and encrypts an object, or undoes that. Decoding fails if a byte has changed. */
export type Codec = (bytes: Uint8Array) => Promise<Uint8Array>

/** The error for an object that is missing or can't be decoded, as opposed to a bucket that does not answer. */
export class DamagedObject extends Error {}

/** The content repeats the name, so that no object can stand in for another. */
export function encodeObject(encode: Codec, name: string, content: Packable): Promise<Uint8Array> {
  return encode(pack([name, content]))
}

/** @throws DamagedObject, SKERRY_BACKUP_LOCKED, or the error of the bucket */
async function readObject(bucket: Bucket, decode: Codec, name: string): Promise<unknown> {
  return decodeObject(decode, name, await bucket.get(name))
}

/** @throws DamagedObject, SKERRY_BACKUP_LOCKED */
export async function decodeObject(
  decode: Codec,
  name: string,
  bytes: Uint8Array | undefined,
): Promise<unknown> {
  if (bytes === undefined) throw new DamagedObject(`${name} is missing`)
  try {
    const [ownName, content] = readTuple(unpack(await decode(bytes)), 'object')
    if (ownName !== name) throw new Error('it is a copy of another object')
    return content
  } catch (cause) {
    if (cause instanceof SkerryError && cause.code === 'SKERRY_BACKUP_LOCKED') throw cause
    throw new DamagedObject(`${name} is damaged (${messageOf(cause)})`, { cause })
  }
}

/** Yields the bytes of a base or a file. */
export function readParts(
  bucket: Bucket,
  decode: Codec,
  parts: readonly string[],
): AsyncIterable<Uint8Array> {
  return prefetch(parts, async (name) => readBytes(await readObject(bucket, decode, name), name), 2)
}

/** Cuts a base or a file into its named parts. The last one follows only if `bytes` ends without an error. */
export async function* cutIntoParts(
  whole: string,
  bytes: AsyncIterable<Uint8Array>,
  partBytes: number,
): AsyncGenerator<[name: string, content: Uint8Array]> {
  const pieces: Uint8Array[] = []
  let length = 0
  let number = 0
  for await (const piece of bytes) {
    if (length >= partBytes) {
      yield [namePart(whole, number++, false), concatenated(pieces.splice(0))]
      length = 0
    }
    pieces.push(piece)
    length += piece.length
  }
  yield [namePart(whole, number, true), concatenated(pieces.splice(0))]
}

export function encodeJson(value: unknown): Uint8Array {
  return new TextEncoder().encode(`${JSON.stringify(value)}\n`)
}

/** Resolves to undefined if the object is missing, or is no JSON. */
export async function readJson(bucket: Bucket, name: string): Promise<unknown> {
  const bytes = await bucket.get(name)
  try {
    return bytes && JSON.parse(new TextDecoder().decode(bytes))
  } catch {
    return undefined
  }
}
