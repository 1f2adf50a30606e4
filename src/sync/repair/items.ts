import { fingerprint, type Hash, timestampOf } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import type { HashedEntry, SequencedEntry } from '../../store/store.ts'

// An item summarises a version: 8 bytes of path hash, 8 of timestamp, 4 of fingerprint. The last bit marks a tombstone
// acknowledged by the peer; a peer without the path has collected it and does not need it again.

const ITEM_BYTES = 20

/** A short summary of an entry's version. Anti-entropy repair compares summaries to find the versions worth sending. */
export interface Item {
  readonly stamp: bigint
  readonly print: number
  readonly settled: boolean
}

/** A predicate: true for a tombstone that the peer has already acknowledged. */
export type IsSettled = (placed: SequencedEntry) => boolean

export function packItems(
  entries: readonly HashedEntry[],
  hash: Hash,
  isSettled: IsSettled,
): Uint8Array {
  const view = new DataView(new ArrayBuffer(entries.length * ITEM_BYTES))
  entries.forEach((hashed, i) => {
    const { stamp, print, settled } = itemOf(hashed, hash, isSettled)
    view.setBigUint64(i * ITEM_BYTES, BigInt(`0x${hashed.hash}`))
    view.setBigInt64(i * ITEM_BYTES + 8, stamp)
    view.setUint32(i * ITEM_BYTES + 16, print + (settled ? 1 : 0))
  })
  return new Uint8Array(view.buffer)
}

export function unpackItems(bytes: Uint8Array): Map<string, Item> {
  if (bytes.length % ITEM_BYTES !== 0) {
    throw skerryError('CODEC_INVALID', `items should be ${ITEM_BYTES} bytes each`)
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const items = new Map<string, Item>()
  for (let at = 0; at < bytes.length; at += ITEM_BYTES) {
    const hash = view.getBigUint64(at).toString(16).padStart(16, '0')
    const last = view.getUint32(at + 16)
    const settled = last % 2 === 1
    items.set(hash, {
      stamp: view.getBigInt64(at + 8),
      print: settled ? last - 1 : last,
      settled,
    })
  }
  return items
}

export function itemOf(hashed: HashedEntry, hash: Hash, isSettled: IsSettled): Item {
  const { entry } = hashed
  const print = parseInt(fingerprint(entry, hash).slice(0, 8), 16)
  return {
    stamp: timestampOf(entry),
    print: print - (print % 2),
    settled: entry.data === null && isSettled(hashed),
  }
}

/** Decides which of two nodes must send its version: the later one, or both if only their contents differ. */
export function newer(mine: Item, theirs: Item | undefined): { mine: boolean; theirs: boolean } {
  if (theirs === undefined) return { mine: !mine.settled, theirs: false }
  if (mine.stamp !== theirs.stamp) {
    return { mine: mine.stamp > theirs.stamp, theirs: mine.stamp < theirs.stamp }
  }
  const differ = mine.print !== theirs.print
  return { mine: differ, theirs: differ }
}
