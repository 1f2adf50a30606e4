import { crc32 } from 'node:zlib'

const SIGNATURE_BYTES = 8

export interface Frame {
  readonly png: Buffer
  readonly durationMs: number
}

/**
 * Joins PNG files of one size and colour type into an endless loop:
 * https://www.w3.org/TR/png-3/#apng-frame-based-animation
 */
export function animatedPng(frames: readonly Frame[]): Buffer {
  const first = frames[0]!.png
  const header = dataOf(first, 'IHDR')
  const size = header.subarray(0, 8)
  const parts = [
    first.subarray(0, SIGNATURE_BYTES),
    chunk('IHDR', header),
    chunk('acTL', uint32(frames.length, 0)),
  ]
  let sequence = 0
  for (const [index, { png, durationMs }] of frames.entries()) {
    // The delay is a fraction of two 16-bit numbers. The last two bytes say that a frame replaces the one before.
    const delay = durationMs * 0x1_0000 + 1000
    parts.push(chunk('fcTL', uint32(sequence++), size, uint32(0, 0, delay), Buffer.alloc(2)))
    const pixels = dataOf(png, 'IDAT')
    parts.push(index === 0 ? chunk('IDAT', pixels) : chunk('fdAT', uint32(sequence++), pixels))
  }
  return Buffer.concat([...parts, chunk('IEND')])
}

/** The data of all chunks of a type. A chunk is its length, its type, its data and a checksum. */
function dataOf(png: Buffer, type: string): Buffer {
  const found: Buffer[] = []
  for (let at = SIGNATURE_BYTES; at < png.length; at += 12 + png.readUInt32BE(at)) {
    if (png.toString('latin1', at + 4, at + 8) === type)
      found.push(png.subarray(at + 8, at + 8 + png.readUInt32BE(at)))
  }
  return Buffer.concat(found)
}

function chunk(type: string, ...data: Buffer[]): Buffer {
  const body = Buffer.concat([Buffer.from(type), ...data])
  return Buffer.concat([uint32(body.length - type.length), body, uint32(crc32(body))])
}

function uint32(...values: number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length)
  values.forEach((value, at) => bytes.writeUInt32BE(value, 4 * at))
  return bytes
}
