/** The maximum size of the reason text in a WebSocket close frame (RFC 6455, 5.5). */
const MAX_REASON_BYTES = 123

/** Truncates a reason to fit a close frame, at a character boundary. */
export function closeReason(text: string): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(MAX_REASON_BYTES))
  return text.slice(0, read)
}
