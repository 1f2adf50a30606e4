import { stampOf } from '../../core/entry.ts'
import { EVERYTHING } from '../../core/path.ts'
import { isMergedOrigin } from '../../core/members/entries.ts'
import type { Loss } from '../engine.ts'
import type { StoreEngine } from '../store-engine.ts'

/** The state of a store as its records show it, where its own notes may be lost. */
export interface Remains {
  /** The highest sequence number. */
  readonly seq: number
  /** The highest stamp that its clock has followed. */
  readonly mark: bigint
  /** Undefined if no record was written here. */
  readonly nodeId: string | undefined
}

/**
 * Goes through all records if the disk has lost others of any age; undefined if it has not.
 * @param isForgetful goes through them in any case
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
