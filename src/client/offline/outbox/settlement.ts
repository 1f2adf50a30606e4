import { unmarked } from '../../../core/action.ts'
import { type ClientError, clientError } from '../../error.ts'
import type { OverruledWrite, PendingWrite, RefusedWrite, WriteOutcome } from '../../writes.ts'
import { refusalOf } from '../error.ts'
import type { WriteResult } from '../node-requests.ts'
import { partsOf } from '../parts.ts'
import { type ConflictRow, keyOf, type ResultRow } from '../storage/schema.ts'

/** The outcomes of the writes in one delivery. */
export interface Settlement {
  /** The writes that are no longer pending. */
  readonly settled: PendingWrite[]
  /** The writes that the node has accepted. They stay in the outbox until the saved entries have them. */
  readonly written: Set<PendingWrite>
  /** The writes that the node has refused. A write that is part of a batch refers to that batch. */
  readonly refused: (RefusedWrite & { readonly batch?: PendingWrite })[]
  readonly overruled: OverruledWrite[]
  /** The refused creations and patches that the node has now accepted as one write. */
  readonly folded?: readonly PendingWrite[]
}

interface Verdict extends Settlement {
  /**
   * The outcomes that callers may learn at once, by timestamp. The others wait until the sync state lists their write.
   */
  readonly outcomes: Map<bigint, WriteOutcome>
  /** The error of the first write that failed only for now. That write and all later ones stay pending. */
  readonly transient?: ClientError
}

/** @throws SKERRY_ANSWER_INVALID */
export function settlementOf(
  writes: readonly PendingWrite[],
  results: readonly WriteResult[],
): Verdict {
  const verdict: Verdict = {
    settled: [],
    written: new Set(),
    refused: [],
    overruled: [],
    outcomes: new Map(),
  }
  const { settled, written, refused, overruled, outcomes } = verdict
  for (const [at, write] of writes.entries()) {
    // The node has stopped at a call. The rest stays pending.
    if (at === results.length && refused.length > 0) break
    const { outcome, error, partly = false, waiting, ran } = results[at] ?? {}
    if (error === undefined) {
      if (outcome === undefined)
        throw clientError('ANSWER_INVALID', 'a delivery was not answered in full')
      settled.push(write)
      if (outcome !== 'overruled') written.add(write)
      if (ran && !partly) outcomes.set(write.stamp, 'written')
      else if (partly || outcome === 'overruled') overruled.push({ write, partly })
      else outcomes.set(write.stamp, outcome)
    } else if (isTransient(error)) return { ...verdict, transient: error }
    else if (waiting === undefined) {
      settled.push(write)
      refused.push({ write, error: refusalOf(error) })
    } else {
      // Keep only the additions that wait for their entry. Settling the last part removes the batch's row.
      for (const [place, part] of partsOf(write).entries()) {
        settled.push(part)
        if (!waiting.includes(place)) written.add(part)
        else refused.push({ write: part, error: refusalOf(error), batch: write })
      }
      if (partly) overruled.push({ write, partly })
      // An error would have the caller repeat the parts that are written.
      outcomes.set(write.stamp, 'pending')
    }
  }
  return verdict
}

export function conflictsIn(
  writes: readonly PendingWrite[],
  results: readonly WriteResult[],
): ConflictRow[] {
  return results.flatMap(({ conflicts }, at) =>
    (conflicts ? partsOf(writes[at]!) : []).flatMap(({ kind, path, stamp, setBack = 0n }, part) => {
      const conflict = conflicts![part] ?? 'null'
      const key = `conflict ${keyOf({ stamp: stamp + setBack })}`
      return conflict === 'null' ? [] : { key, path, conflict, isDelete: kind === 'delete' }
    }),
  )
}

/** Makes the row in which the result of a call waits for the app. */
export function createResultRow(call: PendingWrite, result: string): ResultRow {
  const { path, stamp, setBack = 0n } = call
  const key = `result ${keyOf({ stamp: stamp + setBack })}`
  return { key, path: unmarked(path) ?? path, result }
}

function isTransient({ status, code }: ClientError): boolean {
  return status >= 500 || status === 429 || status === 408 || code === 'SKERRY_STAMP_AHEAD'
}
