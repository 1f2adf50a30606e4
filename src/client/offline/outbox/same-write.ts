import type { PendingWrite } from '../../writes.ts'
import { partsOf } from '../parts.ts'
import { keyOf, type OutboxRow, type Tables } from '../storage/schema.ts'

// A timestamp names a write only within one transaction. Once that write is restamped, moved or removed, a takeover may
// put another user's write under its key.

/** Returns the timestamp with which a write was made, before any correction of the clock. */
export function readFirstTimestamp({ stamp, setBack = 0n }: PendingWrite): bigint {
  return stamp + setBack
}

/** True for two copies of one write. A batch equals its last part, whose key it has. */
export function isSameWrite(a: PendingWrite, b: PendingWrite): boolean {
  return (
    readFirstTimestamp(a) === readFirstTimestamp(b) &&
    a.startId === b.startId &&
    // A write gets its outbox id only when its storage gets a new client id.
    (a.outbox === undefined || b.outbox === undefined || a.outbox === b.outbox) &&
    partsOf(a).at(-1)!.path === partsOf(b).at(-1)!.path
  )
}

/** Reads the outbox rows of these writes. Skips those whose key is free, or is another write's by now. */
export async function findRows(
  { outbox }: Tables,
  writes: readonly PendingWrite[],
): Promise<OutboxRow[]> {
  const rows = await Promise.all(writes.map((write) => outbox.get(keyOf(write))))
  return rows.filter((row, at): row is OutboxRow => !!row && isSameWrite(row, writes[at]!))
}
