import { openFrame } from '../sync/protocol/frame.ts'

/** Decodes a whole replication frame. Large values that were sent ahead of it appear only as their ids. */
export function decodeFrame(bytes: Uint8Array) {
  const { frame, message } = openFrame(bytes)
  return { frame, message: message((id) => id) }
}
