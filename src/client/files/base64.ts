import { bytesOf, type Content } from './content.ts'

/** The most arguments that are passed to one call. */
const STEP = 8192

export async function toBase64(content: Content): Promise<string> {
  return bytesToBase64(await bytesOf(content))
}

export function bytesToBase64(bytes: Uint8Array): string {
  let binary = ''
  // Spreading would step through an iterator, which is several times slower.
  for (let at = 0; at < bytes.length; at += STEP)
    binary += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + STEP)) as string
  return btoa(binary)
}

export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const binary = atob(text)
  const bytes = new Uint8Array(binary.length)
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at)
  return bytes
}
