import { pack, unpack } from '../../core/codec.ts'
import { timestampOf } from '../../core/entry.ts'
import type { Engine } from '../engine.ts'
import { type Identity, inHistory, unpackIdentity } from './identity.ts'
import { IDENTITY_KEY } from '../layout.ts'
import { RECORD } from '../records.ts'
import type { MetadataRecord, Position, Store } from '../store.ts'

const RESTORES_KEPT = 5

/** The number of a backup's last changes whose timestamps are recorded. */
const LAST_CHANGES = 2000

/** The number of those by which the time of their start is told. */
const FIRST_CHANGES = 10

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

/** The backups from which a store's data stems. The store itself forgets their positions at a restore. */
export class Restores {
  readonly #store: Store
  #rows: Row[] = []

  constructor(store: Store) {
    this.#store = store
  }

  get isRestored(): boolean {
    return this.#rows.length > 0
  }

  async load(): Promise<void> {
    const bytes = this.#store.noteNow(RECORD.restores)
    this.#rows = bytes ? (unpack(bytes) as Row[]) : []
  }

  /**
   * Records the backup that the store has just been filled from.
   * @param backup `isWhole` is false if it lacks damaged records
   * @param renew gives the store its new epoch
   */
  async record(
    engine: Pick<Engine, 'get'>,
    { isWhole, mayReopen }: { readonly isWhole: boolean; readonly mayReopen: boolean },
    renew: () => Promise<void>,
  ): Promise<void> {
    const store = this.#store
    const identity = engine.get(IDENTITY_KEY)!
    const { seq } = store
    const last = mayReopen ? await readLastVersions(store) : undefined
    await renew()
    await this.load()
    const restore: Restore = [identity, seq, store.epoch, isWhole]
    const row: Row = last ? [...restore, false, last.since, [...last.stamps]] : restore
    const rows = [row, ...this.#rows].slice(0, RESTORES_KEPT)
    await store.saveNotes([{ name: RECORD.restores, value: pack(rows) }])
  }

  /** Records that the node has reopened after the last restore, in one commit with `others`. */
  async markReopened(others: readonly MetadataRecord[]): Promise<void> {
    await this.load()
    const [identity, seq, into, isWhole, , since, stamps] = this.#rows[0]!
    const rows = this.#rows.with(0, [identity, seq, into, isWhole, true, since!, stamps!])
    await this.#store.saveNotes([{ name: RECORD.restores, value: pack(rows) }, ...others])
    this.#rows = rows
  }

  /** True if a backup had all changes up to this position, and none can have been lost since. */
  include(position: Position): boolean {
    return this.#listWhole(false).some(({ identity, seq }) => inHistory(identity, seq, position))
  }

  /** True if a call that was sent at this position either is in the store, or has had no effect that anybody has seen. */
  includeCallsOf(position: Position): boolean {
    return this.#listWhole(true).some(
      (backup) =>
        endsWith(backup.identity, position.run) || inHistory(backup.identity, backup.seq, position),
    )
  }

  /** Returns undefined unless this run of the store has ended with a restore after which the node has reopened. */
  findReopened(run: string): LastVersions | undefined {
    for (const [bytes, , , , isReopened, since, stamps] of this.#rows)
      if (isReopened && endsWith(unpackIdentity(bytes), run))
        return { since: BigInt(since!), stamps: stamps!.map(BigInt) }
    return undefined
  }

  /** True for the run of the store with which the last backup ends. */
  isLastRun(run: string): boolean {
    const [last] = this.#listWhole(false)
    return last !== undefined && endsWith(last.identity, run)
  }

  hadEpoch(epoch: string): boolean {
    return this.#rows.some(([bytes]) => unpackIdentity(bytes).epoch === epoch)
  }

  /** Lists the backups since which the store has had no other loss, newest first. */
  #listWhole(mustBeReopened: boolean): Backup[] {
    const backups: Backup[] = []
    for (const [bytes, seq, into, isWhole, isReopened] of this.#rows) {
      const epoch = backups.at(-1)?.identity.epoch ?? this.#store.epoch
      if (into !== epoch || !isWhole || (mustBeReopened && !isReopened)) break
      backups.push({ identity: unpackIdentity(bytes), seq })
    }
    return backups
  }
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
