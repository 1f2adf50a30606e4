import { clientError } from './error.ts'

/** Size limit of a write: a node's limit for messages, less room for the envelope. */
const MAX_WRITE_BYTES = 16 * 1024 * 1024 - 1024

/**
 * @throws SKERRY_WRITE_TOO_LARGE if the text exceeds a node's message limit, which would end the
 * connection
 */
export function assertSendable(text: string): void {
  // A character takes at most three bytes, so few texts have to be encoded to be sure.
  if (3 * text.length <= MAX_WRITE_BYTES || bytesIn(text) <= MAX_WRITE_BYTES) return
  throw clientError('WRITE_TOO_LARGE', MAX_WRITE_BYTES)
}

export function bytesIn(text: string): number {
  return new TextEncoder().encode(text).length
}
