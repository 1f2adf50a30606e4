import type { IncomingMessage } from 'node:http'
import type { Duplex, Writable } from 'node:stream'
import { constants, deflateRawSync } from 'node:zlib'
import type { PerMessageDeflateOptions, WebSocket } from 'ws'
import type { CompressMode } from '../../sync/protocol/settings.ts'
import { isLoopback } from '../access/host.ts'
import type { Payload } from './fragments.ts'

// Messages to clients with permessage-deflate (RFC 7692). `ws` would compress a frame anew for each subscriber. Here it
// is compressed once, without reference to earlier messages, and the same bytes go to all.
//
// `ws` has no API for a frame that is compressed already, so this file, and no other, writes frames to its socket. They
// keep their order only while `ws` writes its own frames at once, as it does if it compresses none. package.json admits
// only the versions of `ws` with which `test/server/raw-frames.test.ts` has passed.

/**
 * Options with which the library `ws` negotiates compression and inflates incoming messages. It never compresses
 * outgoing ones: this module does that, once for all subscribers.
 */
export const AGREE_ONLY: PerMessageDeflateOptions = {
  serverNoContextTakeover: true,
  threshold: Infinity,
}

/** The size from which a message is compressed. Smaller ones fit in one packet. */
const MIN_CHARACTERS = 1024

/** Bits of a WebSocket frame's first byte (RFC 6455, 5.2). */
const FINAL = 0x80
const COMPRESSED = 0x40
const TEXT = 1
const BINARY = 2

/** The first byte of the empty DEFLATE block that ends a message; the receiver appends the rest (RFC 7692). */
const END = Buffer.of(0)

const deflated = new WeakMap<Payload, Buffer>()

/** True if the client's offer of compression is to be accepted. */
export function acceptsDeflate(mode: CompressMode, { headers, socket }: IncomingMessage): boolean {
  // Frames are compressed once for all clients, so a smaller window for one of them is impossible.
  if (headers['sec-websocket-extensions']?.includes('server_max_window_bits')) return false
  const isProxied = headers['x-forwarded-for'] !== undefined || headers.forwarded !== undefined
  if (mode !== 'auto') return mode === 'always'
  return isProxied || !isLoopback(socket.remoteAddress ?? '')
}

export function isWorthDeflating(characters: number): boolean {
  return characters >= MIN_CHARACTERS
}

/** Describes one fragment of a WebSocket message: its type, and whether it is the first or last. */
export interface Fragment {
  /** Text to send uncompressed before the compressed payload, such as a request id. */
  readonly prefix: string
  readonly binary: boolean
  readonly isFirst: boolean
  readonly isLast: boolean
}

/** Compresses a payload, and writes it to the socket as one fragment of a WebSocket message. */
export function writeDeflated(stream: Duplex, payload: Payload, fragment: Fragment): void {
  const { prefix, binary, isFirst, isLast } = fragment
  const body =
    deflated.get(payload) ??
    deflateRawSync(payload.encoded(), { finishFlush: constants.Z_SYNC_FLUSH })
  deflated.set(payload, body)
  const pieces = [...(prefix === '' ? [] : [storedBlock(prefix)]), body, ...(isLast ? [END] : [])]
  const bits = (isLast ? FINAL : 0) | (isFirst ? COMPRESSED | (binary ? BINARY : TEXT) : 0)
  const length = pieces.reduce((sum, piece) => sum + piece.length, 0)
  stream.cork()
  for (const piece of [header(bits, length), ...pieces]) stream.write(piece)
  stream.uncork()
}

/** Wraps a short ASCII text in an uncompressed DEFLATE block (RFC 1951, 3.2.4). */
function storedBlock(text: string): Buffer {
  return Buffer.of(0, text.length, 0, 0xff - text.length, 0xff, ...Buffer.from(text))
}

function header(bits: number, length: number): Buffer {
  if (length < 126) return Buffer.of(bits, length)
  if (length < 0x1_0000) return Buffer.of(bits, 126, length >> 8, length & 0xff)
  const long = Buffer.alloc(10)
  long.set([bits, 127])
  long.writeUInt32BE(length, 6)
  return long
}

/** `ws` has no API either for how much it holds of an incoming message, which inflation may make a thousandfold. */
interface Receiving {
  readonly _receiver: Writable & { _bufferedBytes: number; _messageLength: number }
}

/** Returns the bytes that a socket holds of a message which has yet to arrive whole. */
export function measureUnfinished(socket: WebSocket): number {
  const receiver = (socket as unknown as Receiving)._receiver
  return receiver._bufferedBytes + receiver._messageLength
}

export function isInflating(socket: WebSocket): boolean {
  return (socket as unknown as Receiving)._receiver.writableLength > 0
}
