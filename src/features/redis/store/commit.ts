import type { SharedTuples } from '../../../core/merge/merge.ts'
import type { Group } from '../../../store/commit/group.ts'
import type { EngineOp } from '../../../store/engine.ts'
import type { StoredVersion } from '../../../store/stored-version.ts'
import { isVersionStep } from '../../../store/store-engine.ts'
import { indexOps } from '../../../store/index-keys.ts'
import {
  deferredKey,
  escapePath,
  versionKey,
  INDEX_KIND,
  KIND,
  packStored,
  unescapePath,
} from '../../../store/layout.ts'
import { seqAndPath } from './layout.ts'
import { type Hash, timestampOf } from '../../../core/entry.ts'
import { changesGcMetadata } from './gc-metadata.ts'
import { type Point, timestampDigits } from './head.ts'
import { parseStored } from './record.ts'
import { Rows } from './rows.ts'
import type { Argument } from './scripts.ts'

export interface Commit {
  readonly group: Group
  /** The commit's changes to indexes and metadata, from {@link storageOps}. */
  readonly ops: readonly EngineOp[]
  /** The records that the commit's writes have read. Redis rejects the commit if any of them has changed since. */
  readonly readSet: ReadonlyMap<string, StoredVersion | undefined>
  /** The metadata records in the read set. Redis rejects the commit if any of them has changed. */
  readonly notes: readonly (readonly [key: string, value: Buffer | undefined])[]
  /**
   * The latest sequence number known when this commit was prepared. The commit's changes are numbered from here. If
   * another server commits first, Redis renumbers them.
   */
  readonly provisional: number
  /** The highest sequence number that this server has seen. If Redis's own is lower, Redis has lost data. */
  readonly seen: number
  /** The lease term to check as a fencing token; empty if the commit needs no lease. */
  readonly term: string
  readonly server: string
  /** The expected revision number of the purged-tombstone metadata. Redis rejects the commit on a mismatch. */
  readonly gcRevision: number
  /**
   * The first timestamp used by this commit. Redis rejects the commit if another server has issued a higher timestamp.
   * Undefined disables that check.
   */
  readonly first: bigint | undefined
  /** The number of timestamps that Redis should reserve for a retry, if it finds this commit's timestamps too low. */
  readonly stamps: number
  readonly mark: bigint
  readonly channel: string
  readonly commit: number
  readonly message: Buffer
  readonly tuples: SharedTuples
}

export function countChanges(group: Group): number {
  return group.records.size + group.collected.size
}

/** Builds the arguments of the commit script: a header, the rows to check, and the rows to write. */
export function commitArguments(commit: Commit): Argument[] {
  const { group, provisional, first } = commit
  const [checks, writes] = [new Rows(), new Rows()]
  for (const [path, stored] of commit.readSet) {
    checks.add('read', escapePath(path), stored?.seq ?? 0)
    if (stored?.visibleEntry !== undefined) {
      checks.add('deferred', deferredKey(timestampOf(stored.entry), path), escapePath(path))
    }
  }
  for (const [key, value] of commit.notes) checks.add('note', key, value ?? '')
  const storesNoData = addRecords(commit, writes)
  for (const [path] of group.collected) {
    writes.add('purge', escapePath(path))
    writes.add('unindex', versionKey(path))
  }
  // Keep only the last operation on each key, since the script runs them by kind and not in order.
  const last = new Map<string, EngineOp>()
  for (const op of commit.ops) last.set(op.key, op)
  for (const op of last.values()) addOp(writes, op, provisional)
  const toCheck = checks.arguments()
  return [
    ...[group.epoch, commit.seen, commit.term, commit.server, commit.gcRevision],
    ...[
      first === undefined ? '' : timestampDigits(first),
      commit.stamps,
      timestampDigits(commit.mark),
    ],
    ...[commit.channel, commit.commit, commit.message],
    ...[group.seq - provisional, storesNoData ? 1 : 0, toCheck.length],
    commit.ops.some(changesGcMetadata) ? 1 : 0,
    ...[...toCheck, ...writes.arguments()],
  ]
}

/** Adds the rows of a commit's records. Returns true if all of them are tombstones. */
function addRecords({ group, provisional, tuples }: Commit, writes: Rows): boolean {
  let storesNoData = true
  for (const [path, stored] of group.records) {
    const isNew = stored.seq > provisional
    const seq = isNew ? stored.seq - provisional : stored.seq
    const record = packStored(stored, tuples.of)
    writes.add(isNew ? 'put' : 'release', escapePath(path), seq, record)
    if (group.replaced(path) === undefined) writes.add('index', '0', versionKey(path))
    storesNoData &&= stored.entry.data === null
  }
  return storesNoData
}

/** Lists a commit's changes to index and metadata keys. The records of its entries are not included. */
export async function storageOps(group: Group, hash: Hash): Promise<EngineOp[]> {
  return (await group.steps()).flatMap((step) =>
    isVersionStep(step) ? indexOps(step, hash) : [step],
  )
}

function addOp(writes: Rows, { key, value }: EngineOp, provisional: number): void {
  if (value === undefined) {
    writes.add('unindex', key)
    if (!key.startsWith(INDEX_KIND.creation)) writes.add('unset', key)
    return
  }
  const tombstone = key.startsWith(INDEX_KIND.tombstone) ? seqAndPath(key) : undefined
  // A new tombstone's key contains its sequence number, which only the script knows.
  if (tombstone !== undefined && tombstone.seq > provisional) {
    return writes.add('tombstone', escapePath(tombstone.path), tombstone.seq - provisional, value)
  }
  writes.add('index', '0', key)
  if (value.length > 0 || key.startsWith(KIND.note)) writes.add('set', key, value)
}

export type Outcome =
  | { readonly kind: 'done'; readonly from: Point; readonly to: Point }
  | { readonly kind: 'conflict'; readonly records: Map<string, StoredVersion | undefined> }
  | { readonly kind: 'stamps'; readonly first: bigint }
  | { readonly kind: 'fenced' | 'epoch' | 'gc' | 'notes' }

export function readOutcome(answer: readonly Buffer[]): Outcome {
  const [what, ...rest] = answer
  const kind = String(what)
  if (kind === 'stamps') return { kind, first: BigInt(String(rest[0])) }
  if (kind === 'fenced' || kind === 'gc' || kind === 'notes') return { kind }
  if (kind === 'done') {
    const [fromSeq, fromReleased, seq, released] = rest.map(Number)
    const from = { seq: fromSeq!, released: fromReleased! }
    return { kind, from, to: { seq: seq!, released: released! } }
  }
  if (kind !== 'conflict') return { kind: 'epoch' }
  const records = new Map<string, StoredVersion | undefined>()
  for (let at = 0; at < rest.length; at += 2) {
    const value: Buffer | null = rest[at + 1] ?? null
    records.set(unescapePath(String(rest[at])), value === null ? undefined : parseStored(value))
  }
  return { kind, records }
}
