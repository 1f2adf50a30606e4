import type { Group } from '../../../store/commit/group.ts'
import type { EngineOp } from '../../../store/engine.ts'
import type { Held } from '../../../store/held.ts'
import { isHeldStep } from '../../../store/store-engine.ts'
import { indexOps } from '../../../store/index-keys.ts'
import {
  deferredKey,
  escapePath,
  heldKey,
  INDEX_KIND,
  packHeld,
  unescapePath,
} from '../../../store/layout.ts'
import { seqAndPath } from './layout.ts'
import { type Hash, stampOf } from '../../../core/entry.ts'
import type { Steps } from '../../../core/turns.ts'
import { type Point, stampDigits } from './head.ts'
import { parseHeld } from './keyspace.ts'

export interface Commit {
  readonly group: Group
  /** The commit's changes to indexes and metadata, from {@link storageOps}. */
  readonly ops: readonly EngineOp[]
  /** The records that the commit's writes have read. Redis rejects the commit if any of them has changed since. */
  readonly readSet: ReadonlyMap<string, Held | undefined>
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
}

type Argument = string | number | Buffer

export function countChanges(group: Group): number {
  return group.records.size + group.collected.size
}

export function* commitArguments(commit: Commit): Steps<Argument[]> {
  const { group, provisional, first } = commit
  const readSet: Argument[] = []
  const deferredChecks: Argument[] = []
  for (const [path, held] of commit.readSet) {
    const name = escapePath(path)
    readSet.push(name, held?.seq ?? '')
    if (held?.visibleEntry !== undefined)
      deferredChecks.push(deferredKey(stampOf(held.entry), path), name)
  }
  const records: Argument[] = []
  const ops = yield* opArguments(commit)
  for (const [path, held] of group.records) {
    const place = held.seq > provisional ? `+${held.seq - provisional}` : `${held.seq}`
    records.push(escapePath(path), place, packHeld(held) as Buffer)
    if (group.replaced(path) === undefined) ops.push(heldKey(path), '+', '')
    yield
  }
  for (const [path] of group.collected) {
    records.push(escapePath(path), '-', '')
    ops.push(heldKey(path), '-', '')
  }
  const storesNoData = [...group.records.values()].every(({ entry }) => entry.data === null)
  return [
    ...[group.epoch, commit.seen, commit.term, commit.server, commit.gcRevision],
    ...[first === undefined ? '' : stampDigits(first), commit.stamps, stampDigits(commit.mark)],
    ...[commit.channel, commit.commit, commit.message],
    ...[group.seq - provisional, readSet.length / 2, deferredChecks.length / 2],
    ...[records.length / 3, ops.length / 3, storesNoData ? 1 : 0],
    ...readSet,
    ...deferredChecks,
    ...records,
    ...ops,
  ]
}

/** Lists a commit's changes to index and metadata keys. The records of its entries are not included. */
export function* storageOps(group: Group, hash: Hash): Steps<EngineOp[]> {
  const ops: EngineOp[] = []
  for (const step of yield* group.steps()) {
    yield void ops.push(...(isHeldStep(step) ? indexOps(step, hash) : [step]))
  }
  return ops
}

function* opArguments(commit: Commit): Steps<Argument[]> {
  const { provisional } = commit
  const ops: Argument[] = []
  for (const { key, value } of commit.ops) {
    yield
    const bytes = Buffer.from(value ?? [])
    const tombstone = key.startsWith(INDEX_KIND.tombstone) ? seqAndPath(key) : undefined
    // A new tombstone's key contains its sequence number, which only the script knows.
    if (tombstone !== undefined && tombstone.seq > provisional) {
      ops.push(escapePath(tombstone.path), `t${tombstone.seq - provisional}`, bytes)
    } else ops.push(key, value === undefined ? '-' : '+', bytes)
  }
  return ops
}

export type Outcome =
  | { readonly kind: 'done'; readonly from: Point; readonly to: Point }
  | { readonly kind: 'conflict'; readonly records: Map<string, Held | undefined> }
  | { readonly kind: 'stamps'; readonly first: bigint }
  | { readonly kind: 'fenced' | 'epoch' | 'gc' }

export function readOutcome(answer: readonly Buffer[]): Outcome {
  const [what, ...rest] = answer
  const kind = String(what)
  if (kind === 'stamps') return { kind, first: BigInt(String(rest[0])) }
  if (kind === 'fenced' || kind === 'gc') return { kind }
  if (kind === 'done') {
    const [fromSeq, fromReleased, seq, released] = rest.map(Number)
    const from = { seq: fromSeq!, released: fromReleased! }
    return { kind, from, to: { seq: seq!, released: released! } }
  }
  if (kind !== 'conflict') return { kind: 'epoch' }
  const records = new Map<string, Held | undefined>()
  for (let at = 0; at < rest.length; at += 2) {
    const value: Buffer | null = rest[at + 1] ?? null
    records.set(unescapePath(String(rest[at])), value === null ? undefined : parseHeld(value))
  }
  return { kind, records }
}
