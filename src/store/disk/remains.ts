import { stampOf } from '../../core/entry.ts'
import { EVERYTHING } from '../../core/path.ts'
import { isMergedOrigin } from '../../core/members/entries.ts'
import type { Loss } from '../engine.ts'
import type { StoreEngine } from '../store-engine.ts'

/** Store metadata reconstructed from the entries, in case the metadata records were lost. */
export interface Remains {
  /** The highest sequence number. */
  readonly seq: number
  /** The highest timestamp among the entries, excluding hidden, future-dated versions. */
  readonly mark: bigint
  /** This node's id, recovered from a locally written entry; undefined if there is none. */
  readonly nodeId: string | undefined
}

/**
 * Reconstructs store metadata by a full scan after corruption; undefined if no scan is needed.
 * @param isForgetful true if metadata is missing, which forces the scan
 */
export async function readRemains(
  engine: StoreEngine,
  isForgetful: boolean,
): Promise<Remains | undefined> {
  let loss: Loss | undefined
  engine.watchLoss?.((found) => (loss = found))
  if (loss?.isOfAnyAge !== true && !isForgetful) return undefined
  let { seq, mark, nodeId }: Remains = { seq: 0, mark: 0n, nodeId: undefined }
  for await (const chunk of engine.walk({ by: 'path', pattern: EVERYTHING })) {
    for (const held of chunk) {
      const stamp = stampOf(held.entry)
      if (held.seq > seq) seq = held.seq
      // A version that is deferred is ahead of the clock.
      if (stamp > mark && held.visibleEntry === undefined) mark = stamp
      if (held.from === '' && !isMergedOrigin(held.entry.origin))
        nodeId = held.entry.origin || nodeId
    }
  }
  return { seq, mark, nodeId }
}
