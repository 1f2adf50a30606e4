import { crc32 } from '../../core/crc32.ts'
import { isYjsChunk } from '../../core/yjs-chunk.ts'
import { bytesToBase64, fromBase64 } from '../files/base64.ts'

/** The last segment of the entry that marks a document as deleted. */
export const DELETION_MARKER = 'deleted'

/** The content of one entry of a document. */
export interface Chunk {
  /** Merged Yjs updates, in the V2 encoding. Each version of an entry includes the earlier ones. */
  readonly update: Uint8Array
  /** Counts the versions of the entry, so that a rollback shows. */
  readonly n: number
  /** True if the entry will never change again. */
  readonly sealed: boolean
  /** Set if the update is a copy of the whole document. */
  readonly copy?: true
}

export function encode({ update, ...rest }: Chunk): object {
  return { v: 1, ...rest, sum: crc32(update), update: bytesToBase64(update) }
}

export function encodeCopy(update: Uint8Array): object {
  return encode({ update, n: 1, sealed: true, copy: true })
}

/** Returns undefined for data that is damaged or of another format. */
export function decode(data: unknown): Chunk | undefined {
  if (!isYjsChunk(data)) return undefined
  const { n, sealed, copy, sum, update: text } = data
  try {
    const update = fromBase64(text)
    if (crc32(update) !== sum) return undefined
    return { update, n, sealed: sealed === true, ...(copy === true && { copy }) }
  } catch {
    // The text is not Base64.
    return undefined
  }
}
