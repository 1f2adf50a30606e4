import { type Packable, pack } from '../../core/codec.ts'
import { crc32 as portableCrc32 } from '../../core/crc32.ts'
import { EVERYTHING } from '../../core/path.ts'
import { SECRET_PREFIX } from '../records.ts'
import { type Crc32, withChecksum } from './checksum.ts'
import type { Engine, EngineItem } from '../engine.ts'
import type { StoredVersion } from '../stored-version.ts'
import { itemOf } from '../items.ts'
import { metadataKey, prefixRange } from '../layout.ts'
import type { StoreEngine } from '../store-engine.ts'

// A backup is a snapshot of an engine, in frames: a big-endian length of four bytes, a checksum, and a MessagePack
// tuple of [key, value] pairs. A third element of a pair lists damaged keys nearby. The last frame has the number of
// pairs, so truncation is detected. A node's backup is several of these, after a frame with their names.

const FRAME_BYTES = 256 * 1024

const SECRET_KEYS = metadataKey(SECRET_PREFIX)

export const LENGTH_BYTES = 4

/** Streams a backup of the storage engine's current contents. Writes made after the start are not included. */
export async function* backupBytes(
  engine: Pick<Engine, 'scan' | 'crc32'> & Partial<Pick<StoreEngine, 'walk'>>,
): AsyncGenerator<Uint8Array> {
  let items = 0
  let pairs: Packable[][] = []
  let bytes = 0
  let missing: string[] = []
  const close = (): Uint8Array => {
    if (missing.length > 0) pairs.at(-1)!.push(missing)
    const closed = frame(pairs, engine.crc32)
    pairs = []
    bytes = 0
    missing = []
    return closed
  }
  const damaged = (key: string): unknown => missing.push(key)
  const records = engine.scan({ ...prefixRange(''), damaged })
  const stored = engine.walk?.({ by: 'path', pattern: EVERYTHING, damaged })
  for await (const chunk of itemsOf(stored ?? [], records)) {
    for (const [key, value] of chunk) {
      if (key.startsWith(SECRET_KEYS)) continue
      // Close a frame only when another pair follows. So the last frame is never empty, and can carry damaged keys.
      if (bytes >= FRAME_BYTES) yield close()
      pairs.push([key, value])
      bytes += key.length + value.length
      items++
    }
  }
  if (pairs.length > 0) yield close()
  yield frame(items)
}

/** Yields the contents of a backup: all entries, then all metadata records. */
async function* itemsOf(
  stored: AsyncIterable<readonly StoredVersion[]> | [],
  records: AsyncIterable<readonly EngineItem[]>,
): AsyncGenerator<readonly EngineItem[]> {
  try {
    for await (const chunk of stored) yield chunk.map(itemOf)
    yield* records
  } finally {
    await records[Symbol.asyncIterator]().return?.()
  }
}

export function frame(content: Packable, crc32: Crc32 = portableCrc32): Uint8Array {
  const framed = withChecksum('', pack(content), crc32, LENGTH_BYTES)
  new DataView(framed.buffer).setUint32(0, framed.length - LENGTH_BYTES)
  return framed
}
