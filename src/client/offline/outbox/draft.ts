import { MAX_WRITE_SERIAL } from '../../../core/hlc.ts'
import { isGlob, patternFault } from '../../../core/path.ts'
import { ClientError, clientError } from '../../error.ts'
import { type Draft, isCheckedPatch, type PendingWrite } from '../../writes.ts'
import type { StoredPart } from '../parts.ts'
import type { ClientRecord } from '../storage/schema.ts'

/** The nodes' limit on the writes of one batch. */
const MAX_BATCH_WRITES = 1000

export type QueuedDraft = Draft & Pick<StoredPart, 'replaces'>

/**
 * Validates writes before they are queued, since an invalid one would block the outbox.
 * @throws SKERRY_CLIENT_OPTION_INVALID, SKERRY_PATH_INVALID
 */
export function assertDrafts(drafts: readonly Draft[]): void {
  const refuse = (name: string, why: string): never => {
    throw clientError('CLIENT_OPTION_INVALID', name, why)
  }
  if (drafts.length > MAX_BATCH_WRITES) refuse('writes', `a batch has at most ${MAX_BATCH_WRITES}`)
  for (const { op, path } of drafts) {
    if (op !== 'delete' && isGlob(path) !== (op === 'push')) {
      refuse('path', `${op} takes a ${op === 'push' ? 'glob' : 'path'}`)
    }
    // The device would hide the matches of `a/**` until a node refuses that pattern.
    const fault = op === 'delete' && patternFault(path)
    if (fault) {
      const message = `the path of a delete is not valid: ${fault}`
      throw new ClientError({ code: 'SKERRY_PATH_INVALID', status: 400, message })
    }
  }
}

/** Turns requested writes into one pending write or batch, with consecutive timestamps starting at `first`. */
export function timestamped(
  drafts: readonly QueuedDraft[],
  first: bigint,
  client: string,
): PendingWrite {
  const parts = drafts.map(({ op, path, data, replaces }, at) => {
    const mark = replaces !== undefined && { replaces }
    if (op !== 'push') return { kind: op, path, data, ...mark }
    // Like a node's indexes: sortable by time, and unique to this client.
    const index = (first + BigInt(at)).toString(16).padStart(16, '0') + client.slice(0, 8)
    return { kind: 'set' as const, path: path.replace('*', index), data, ...mark }
  })
  const checks = drafts.some(isCheckedPatch) && { checked: true as const }
  const { kind, path, data } = parts[0]!
  const write = { kind, path, data, ...checks, stamp: first + BigInt(parts.length - 1) }
  return parts.length === 1 ? write : { ...write, kind: 'batch', data: parts }
}

/**
 * Records in a write which versions it replaces. Its timestamp can't always show that: it must not follow a version
 * from the future, and may be set back at a slow node.
 */
export function withSeen(
  record: ClientRecord,
  write: PendingWrite,
  read: readonly (bigint | undefined)[],
): [ClientRecord, PendingWrite] {
  if (!read.some(Boolean)) return [record, write]
  let { serial = 0 } = record
  const seen = read.map((timestamp) => {
    serial = (serial % MAX_WRITE_SERIAL) + 1
    return timestamp ? ([`${timestamp}`, serial] as const) : null
  })
  return [
    { ...record, serial },
    { ...write, seen },
  ]
}
