import { transferError } from '../transfer-error.ts'

/** The bytes of a file, or a part of them. A `Blob` fits. */
export interface Content {
  readonly size: number
  readonly type: string
  slice(start?: number, end?: number): Content
  arrayBuffer(): Promise<ArrayBuffer>
}

/** Stands in for a Blob where that can't hold bytes, as in React Native. */
class Bytes implements Content {
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly type: string

  constructor(bytes: Uint8Array<ArrayBuffer>, type = '') {
    this.bytes = bytes
    this.type = type
  }

  get size(): number {
    return this.bytes.length
  }

  slice(start?: number, end?: number): Content {
    return new Bytes(this.bytes.subarray(start, end))
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return this.bytes.slice().buffer
  }
}

/** True if the platform's Blobs can be made from bytes and read. A browser may keep large ones on its disk. */
export function hasBlobs(): boolean {
  try {
    return 'arrayBuffer' in Blob.prototype && new Blob([new Uint8Array(1)]).size === 1
  } catch {
    return false
  }
}

/** Joins bytes and earlier results of this function. Returns a real Blob if {@link hasBlobs}. */
export function contentOf(
  parts: readonly (Content | Uint8Array<ArrayBuffer>)[],
  type = '',
): Content {
  if (hasBlobs()) return new Blob(parts as Blob[], { type })
  const arrays = parts.map((part) => (part instanceof Bytes ? part.bytes : (part as Uint8Array)))
  const bytes = new Uint8Array(arrays.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const array of arrays) {
    bytes.set(array, at)
    at += array.length
  }
  return new Bytes(bytes, type.toLowerCase())
}

/**
 * Reads content into memory. `fetch` would report a read failure as a network error.
 * @throws SKERRY_FILE_UNREADABLE
 */
export async function bytesOf(
  content: Pick<Content, 'arrayBuffer'>,
): Promise<Uint8Array<ArrayBuffer>> {
  try {
    return new Uint8Array(await content.arrayBuffer())
  } catch (error) {
    throw transferError('FILE_UNREADABLE', (error as Error).name)
  }
}
