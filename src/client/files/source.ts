import { clientError } from '../error.ts'
import type { Globals } from '../platform.ts'
import { bytesOf, type Content, contentOf, hasBlobs } from './content.ts'

/**
 * Converts the argument of `files.put` to file content. A real Blob is read later, in pieces. Other Blobs, such as
 * those of React Native and the files of Expo, are read whole.
 * @throws SKERRY_VALUE_INVALID, SKERRY_FILE_UNREADABLE
 */
export async function contentFrom(
  source: unknown,
  type: string | undefined,
  globals: Globals,
): Promise<Content> {
  if (source instanceof Uint8Array) return contentOf([source as Uint8Array<ArrayBuffer>], type)
  const blob = Object(source) as Partial<Content>
  if (typeof blob.size !== 'number' || typeof blob.slice !== 'function')
    throw clientError('VALUE_INVALID', 'a file must be a Blob, a Uint8Array or an ArrayBuffer')
  if (hasBlobs() && source instanceof Blob)
    return type === undefined ? source : contentOf([source], type)
  const arrayBuffer = () => blob.arrayBuffer?.() ?? readByFileReader(blob, globals)
  return contentOf([await bytesOf({ arrayBuffer })], type ?? blob.type ?? '')
}

function readByFileReader(blob: object, { FileReader }: Globals): Promise<ArrayBuffer> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader!()
    reader.onload = () => resolve(reader.result)
    reader.onerror = () => reject(reader.error ?? new Error('the Blob was not read'))
    reader.readAsArrayBuffer(blob)
  })
}
