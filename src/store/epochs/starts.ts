import { NS_PER_MS, nsToMs } from '../../core/env.ts'
import { recoveredIn, START_ID_DIGITS, versionIn } from '../../core/merge/merge.ts'
import { type NodePosition, STARTS_KEPT } from '../../core/protocol/recovery.ts'
import { encodeRecord, readRecord } from '../metadata.ts'
import { RECORD } from '../records.ts'
import type { Position, Store } from '../store.ts'
import { Restores } from './restores.ts'

/** The number of a store's oldest changes that tell since when it has had data. */
const OLDEST_CHANGES = 100

interface Start {
  readonly id: string
  /** The store's sequence number, time and highest timestamp at the start. */
  readonly seq: number
  readonly atMs: number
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

/** The starts that led to some moment of a node. */
export interface Lineage {
  readonly earlier: readonly string[]
  readonly current: string
  readonly atMs: number
}

/** True if a run branched off a lineage before its current start, and began before its time. */
export function isEarlierBranch(run: string, { earlier, current, atMs }: Lineage): boolean {
  const starts = startsIn(run)
  return (
    starts.some(({ id }) => earlier.includes(id)) &&
    starts.every((start) => start.id !== current && start.atMs < atMs)
  )
}

/** Returns the store's id of the run in a position. */
export function runIdOf(run: string): string {
  return run.split(' ')[1]!
}

function startsIn(run: string): Omit<Start, 'lastWriteMs'>[] {
  return run
    .split(' ')
    .slice(2)
    .map((text) => text.split('.') as [string, string, string])
    .map(([id, seq, at]) => ({ id, seq: parseInt(seq, 36), atMs: parseInt(at, 36) }))
}

function storePosition({ run, seq }: NodePosition): Position {
  return { epoch: run.split(' ')[0]!, run: runIdOf(run), seq }
}

/** True if a node got from one of these positions to the other without losing any of the earlier one's changes. */
export function areOfOneHistory(a: NodePosition, b: NodePosition): boolean {
  return leadsTo(a, b) || leadsTo(b, a)
}

function leadsTo(earlier: NodePosition, later: NodePosition): boolean {
  const starts = startsIn(later.run)
  const at = starts.findIndex(({ id }) => runIdOf(earlier.run).startsWith(id))
  return at >= 0 && starts.slice(at + 1).every(({ seq }) => seq >= earlier.seq)
}

/** The last starts of a node's data. Unlike the store's own list of runs, this one outlasts a restore. */
export class Starts {
  readonly restores: Restores
  readonly #store: Store
  readonly #failed: (error: unknown) => void
  #starts: Start[]
  #run: string | undefined
  /** False until a device has had a position or entries were imported, so that other nodes store nothing. */
  #isUsed = false
  #saving: Promise<void> | undefined

  constructor(store: Store, failed: (error: unknown) => void) {
    this.#store = store
    this.#failed = failed
    this.restores = new Restores(store)
    this.#starts = [this.#startNow(store.lastStampAtStart)]
  }

  get isRestored(): boolean {
    return this.restores.isRestored
  }

  async load(): Promise<void> {
    await this.restores.load()
    const stored = readRecord<Start[]>(this.#store, RECORD.starts)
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
    this.#run ??= [
      ...[epoch, run],
      ...this.#starts.map(
        (each) => `${each.id}.${each.seq.toString(36)}.${each.atMs.toString(36)}`,
      ),
    ].join(' ')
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
    const { current } = this
    this.#isUsed = true
    if (current.hasImport) this.save()
    else this.#replace([...this.#starts.slice(0, -1), { ...current, hasImport: true }])
  }

  knows(position: NodePosition): boolean {
    return this.#store.knows(storePosition(position))
  }

  isInBackup(position: NodePosition): boolean {
    return this.restores.include(storePosition(position))
  }

  /** True if a call that was sent at this position can't have run in a lost part of the history, as far as is known. */
  hasCallsOf(position: NodePosition): boolean {
    return this.knows(position) || this.restores.includeCallsOf(storePosition(position))
  }

  /** True if a run shares no start with this node, which had data before that run began. */
  async isForeign(run: string): Promise<boolean> {
    const { epoch } = storePosition({ run, seq: 0 })
    // A backup from before the first device has no starts.
    const isOwn = epoch === this.#store.epoch || this.restores.hadEpoch(epoch)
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
