// Which runs have led to a store's data? A run lasts from one opening of the store to its end.
//
// The store's identity (`identity.ts`) lists its runs, but drops them at a loss, so that no peer trusts an old position.
// The ancestry adds two metadata records that a restore keeps: the last starts, and the backups that were restored.
//
// Invariants:
// 1. The last start is the store's present run. Each position lists the starts (`positions.ts`).
// 2. `knows` is true only for a position since which the store has lost nothing. A restore makes it false for all.
// 3. A restore records the identity and the sequence number of its backup before the store drops them. Its row names the
//    epoch that it began, so the rows form a chain. The chain ends at a damaged backup, and at a loss without a restore.
//    `isInBackup` trusts nothing beyond that end.
// 4. A restore counts as reopened only once its node has found that the bucket still ends where the restore did. The mark
//    commits with the end of the pause. An operator's resume never sets it.
// 5. The last run of a reopened restore told nobody of a decision that its backup lacks. So `hasCallsOf` is true for all
//    of that run, even beyond the backup's end. A witness can disprove that; callers ask `LostDecisions` too.
// 6. Starts are stored only once a device has had a position or entries were imported. Other nodes store nothing.

import { pack, unpack } from '../../core/codec.ts'
import { timestampOf } from '../../core/entry.ts'
import { NS_PER_MS, nsToMs } from '../../core/env.ts'
import { recoveredIn, START_ID_DIGITS, versionIn } from '../../core/merge/merge.ts'
import { type NodePosition, STARTS_KEPT } from '../../core/protocol/recovery.ts'
import type { Engine } from '../engine.ts'
import { IDENTITY_KEY } from '../layout.ts'
import { encodeRecord, readRecord } from '../metadata.ts'
import { RECORD } from '../records.ts'
import type { MetadataRecord, Store } from '../store.ts'
import { type Identity, inHistory, unpackIdentity } from './identity.ts'
import { formatRun, type Lineage, type ListedStart, startsIn, storePosition } from './positions.ts'

const RESTORES_KEPT = 5

/** The number of a backup's last changes whose timestamps are recorded. */
const LAST_CHANGES = 2000

/** The number of those by which the time of their start is told. */
const FIRST_CHANGES = 10

/** The number of a store's oldest changes that tell since when it has had data. */
const OLDEST_CHANGES = 100

interface Start extends ListedStart {
  /** The store's highest timestamp at the start. */
  readonly lastWriteMs: number
  /** Set if entries were imported during this run. Their timestamps don't tell since when the node has had data. */
  readonly hasImport?: true
}

/** Where the data that a device has seen parts from the data of this node. */
export interface Fork extends Omit<Start, 'id' | 'hasImport'> {
  /** The id of the start in which the device had its copy. */
  readonly from: string
  /** The ids of the starts that led there. */
  readonly seen: readonly string[]
  /** True if this node has earlier writes that the device can't have seen, as when its real disk has returned. */
  readonly hasDiverged: boolean
  /** False if the two have no start in common, as when one began empty. */
  readonly isRelated: boolean
}

/** The store's packed identity and sequence number in a backup, and the epoch that its restore began. */
type Restore = [identity: Uint8Array, seq: number, into: string, isWhole: boolean]

/** A restore after which the node can reopen also says whether it has, and has the timestamps of {@link LastVersions}. */
type Row = Restore | [...Restore, isReopened: boolean, since: bigint, stamps: bigint[]]

/**
 * The timestamps of all versions in a backup that are later than `since`. A device dates its own writes, so a lost one can
 * be older than the backup's last.
 */
export interface LastVersions {
  readonly since: bigint
  readonly stamps: readonly bigint[]
}

interface Backup {
  readonly identity: Identity
  readonly seq: number
}

/** The last run of the identity is that of the restore itself. */
const endsWith = (identity: Identity, run: string) => identity.runs.at(-2)?.id === run

/** Tells how a device's position relates to the data of a store, through restarts and restores. */
export class Ancestry {
  readonly #store: Store
  readonly #failed: (error: unknown) => void
  #starts: Start[]
  /** Newest first. */
  #restores: Row[] = []
  /** The text of the present run in a position. */
  #run: string | undefined
  #isLoaded = false
  #isUsed = false
  #saving: Promise<void> | undefined

  /** @param failed called if the starts can't be saved */
  constructor(store: Store, failed: (error: unknown) => void) {
    this.#store = store
    this.#failed = failed
    this.#starts = [this.#startNow(store.lastStampAtStart)]
  }

  get isRestored(): boolean {
    return this.#restores.length > 0
  }

  /** Reads the earlier starts and the restores, once. Call it before the first position is given out. */
  load(): void {
    if (this.#isLoaded) return
    this.#restores = readRestores(this.#store)
    const stored = readRecord<Start[]>(this.#store, RECORD.starts)
    this.#isLoaded = true
    if (stored === undefined) return
    const added = this.#starts.filter(({ id }) => stored.every((start) => start.id !== id))
    this.#isUsed = true
    this.#replace([...stored, ...added])
  }

  /** A shared store begins a run without a restart, as at a failover. */
  get current(): Start {
    if (!this.#store.run.startsWith(this.#starts.at(-1)!.id))
      this.#replace([...this.#starts, this.#startNow()])
    return this.#starts.at(-1)!
  }

  get position(): NodePosition {
    const { epoch, run, seq } = this.#store
    void this.current
    this.#run ??= formatRun(epoch, run, this.#starts)
    return { run: this.#run, seq }
  }

  get lineage(): Lineage {
    const { id } = this.current
    const earlier = this.#starts.slice(0, -1).map((start) => start.id)
    return { earlier, current: id, atMs: nsToMs(this.#store.time()) }
  }

  /** Stores the starts, now and from now on. */
  save(): void {
    this.#isUsed = true
    this.#saving ??= this.#store
      .saveNotes([encodeRecord(RECORD.starts, this.#starts)])
      .catch((error: unknown) => {
        this.#saving = undefined
        this.#failed(error)
      })
  }

  /** Stores that the present run imports entries, which a later run could not tell from its own old data. */
  recordImport(): void {
    // Saving before the earlier starts are loaded would replace them.
    if (!this.#isLoaded) return
    const { current } = this
    this.#isUsed = true
    if (current.hasImport) this.save()
    else this.#replace([...this.#starts.slice(0, -1), { ...current, hasImport: true }])
  }

  /** True if the store has all changes up to this position, and has lost none since. */
  knows(position: NodePosition): boolean {
    return this.#store.knows(storePosition(position))
  }

  /** True if a restored backup had all changes up to this position, and none can have been lost since. */
  isInBackup(position: NodePosition): boolean {
    const at = storePosition(position)
    return this.#listWhole().some(({ identity, seq }) => inHistory(identity, seq, at))
  }

  /** True if a call that was sent at this position either is in the store, or has had no effect that anybody has seen. */
  hasCallsOf(position: NodePosition): boolean {
    if (this.knows(position)) return true
    const at = storePosition(position)
    return this.#listWhole({ mustBeReopened: true }).some(
      ({ identity, seq }) => endsWith(identity, at.run) || inHistory(identity, seq, at),
    )
  }

  /** Returns undefined unless this run of the store has ended with a restore after which the node has reopened. */
  findReopened(run: string): LastVersions | undefined {
    for (const [bytes, , , , isReopened, since, stamps] of this.#restores)
      if (isReopened && endsWith(unpackIdentity(bytes), run))
        return { since: BigInt(since!), stamps: stamps!.map(BigInt) }
    return undefined
  }

  /** True for the run of the store with which the last backup ends. */
  isLastRun(run: string): boolean {
    const [last] = this.#listWhole()
    return last !== undefined && endsWith(last.identity, run)
  }

  /** True if a run shares no start with this node, which had data before that run began. */
  async isForeign(run: string): Promise<boolean> {
    const { epoch } = storePosition({ run, seq: 0 })
    // A backup from before the first device has no starts.
    const isOwn =
      epoch === this.#store.epoch ||
      this.#restores.some(([bytes]) => unpackIdentity(bytes).epoch === epoch)
    if (isOwn || this.forkOf(run).isRelated) return false
    const beganMs = startsIn(run).at(-1)!.atMs
    // Devices and imports bring old timestamps to a node that has started empty.
    if (this.#starts.some(({ seq, atMs }) => seq === 0 && atMs >= beganMs)) return false
    if (this.#starts.some(({ seq, atMs }) => seq > 0 && atMs < beganMs)) return true
    const { changes } = await this.#store.changesAfter(0, OLDEST_CHANGES)
    const imported = this.#starts.find(({ hasImport, atMs }) => hasImport && atMs >= beganMs)
    return changes.some(({ seq, entry }) => {
      if (imported && seq > imported.seq) return false
      const { whole } = versionIn(entry)
      const since = entry.created || whole.stamp
      return since > 0n && since / NS_PER_MS < beganMs && !recoveredIn(whole)
    })
  }

  /** Finds where the run of a position parts from the starts of this node. */
  forkOf(run: string): Fork {
    const { current } = this
    const theirs = startsIn(run)
    const seen = theirs.map(({ id }) => id)
    const shared = this.#starts.findLastIndex(({ id }) => seen.includes(id))
    const own = this.#starts[shared + 1] ?? current
    const next = shared < 0 ? undefined : theirs[seen.indexOf(this.#starts[shared]!.id) + 1]
    const isForgotten = shared < 0 && this.#starts.length === STARTS_KEPT
    const hasDiverged =
      isForgotten || (next?.seq ?? Infinity) < own.seq || own.atMs < theirs.at(-1)!.atMs
    return { ...own, from: seen.at(-1)!, seen, hasDiverged, isRelated: shared >= 0 }
  }

  /** Records that the node has reopened after the last restore, in one commit with `others`. */
  async markReopened(others: readonly MetadataRecord[]): Promise<void> {
    const stored = readRestores(this.#store)
    const [identity, seq, into, isWhole, , since, stamps] = stored[0]!
    const rows = stored.with(0, [identity, seq, into, isWhole, true, since!, stamps!])
    await this.#store.saveNotes([{ name: RECORD.restores, value: pack(rows) }, ...others])
    this.#restores = rows
  }

  /** Lists the backups since which the store has had no other loss, newest first. */
  #listWhole({ mustBeReopened = false } = {}): Backup[] {
    const backups: Backup[] = []
    for (const [bytes, seq, into, isWhole, isReopened] of this.#restores) {
      const epoch = backups.at(-1)?.identity.epoch ?? this.#store.epoch
      if (into !== epoch || !isWhole || (mustBeReopened && !isReopened)) break
      backups.push({ identity: unpackIdentity(bytes), seq })
    }
    return backups
  }

  #replace(starts: readonly Start[]): void {
    this.#starts = starts.slice(-STARTS_KEPT)
    this.#run = this.#saving = undefined
    if (this.#isUsed) this.save()
  }

  #startNow(lastWrite = this.#store.time()): Start {
    const store = this.#store
    return {
      id: store.run.slice(0, START_ID_DIGITS),
      seq: store.seq,
      atMs: nsToMs(store.time()),
      lastWriteMs: nsToMs(lastWrite),
    }
  }
}

/**
 * Records the backup that a store has just been filled from.
 * @param backup `isWhole` is false if it lacks damaged records
 * @param renew gives the store its new epoch, with which it drops its runs
 */
export async function recordRestore(
  store: Store,
  engine: Pick<Engine, 'get'>,
  { isWhole, mayReopen }: { readonly isWhole: boolean; readonly mayReopen: boolean },
  renew: () => Promise<void>,
): Promise<void> {
  const identity = engine.get(IDENTITY_KEY)!
  const { seq } = store
  const last = mayReopen ? await readLastVersions(store) : undefined
  await renew()
  const restore: Restore = [identity, seq, store.epoch, isWhole]
  const row: Row = last ? [...restore, false, last.since, [...last.stamps]] : restore
  const rows = [row, ...readRestores(store)].slice(0, RESTORES_KEPT)
  await store.saveNotes([{ name: RECORD.restores, value: pack(rows) }])
}

function readRestores(store: Store): Row[] {
  const bytes = store.noteNow(RECORD.restores)
  return bytes ? (unpack(bytes) as Row[]) : []
}

async function readLastVersions(store: Store): Promise<LastVersions> {
  const from = Math.max(0, store.seq - LAST_CHANGES)
  const stamps: bigint[] = []
  for (let after = from; ;) {
    const { changes } = await store.changesAfter(after, LAST_CHANGES)
    if (changes.length === 0) break
    stamps.push(...changes.map(({ entry }) => timestampOf(entry)))
    after = changes.at(-1)!.seq
  }
  // Earlier changes are no later than the first ones, unless all of those have come late from devices.
  const first = from === 0 ? [] : stamps.slice(0, FIRST_CHANGES)
  const since = first.reduce((latest, stamp) => (stamp > latest ? stamp : latest), 0n)
  return { since: from > 0 && stamps.length === 0 ? store.time() : since, stamps }
}
