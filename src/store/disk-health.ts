import type { Trouble, TroubleListener } from './engine.ts'

/** A report on the data that a disk has damaged or lost. */
export interface DamageHealth {
  /** Number of records that are damaged and not replaced yet. */
  readonly count: number
  /** A description of lost acknowledged writes; undefined if no loss is known. */
  readonly lost: string | undefined
  /** Lists up to `limit` damaged records: entries by path, other records by storage key. */
  list(limit: number): readonly string[]
  /** Paths of all damaged entries. */
  paths(): readonly string[]
  /** Calls `listener` whenever corruption or data loss is found, and immediately if some is already known. */
  watch(listener: () => void): void
}

/** The name of a feature's own database, such as the event log, with the report on its damage. */
export type PartDamage = readonly [part: string, damage: DamageHealth]

/** Used and free storage space, in bytes. */
export interface Space {
  readonly usedBytes: number
  readonly freeBytes: number
}

export interface DiskHealth {
  /** Set if the data is stored in a database server instead of on a local disk. */
  readonly medium?: 'postgres' | undefined
  /** The settings of PostgreSQL that may lose data. */
  readonly risks?: readonly string[] | undefined
  /** Says where this server keeps writes that its database has lost. Unlike a loss, that outlasts a restart. */
  readonly unrescued?: string | undefined
  /** The reason why writes are currently rejected, if any. The store recovers automatically. */
  readonly trouble: Trouble | undefined
  /** How long the commit in flight has taken so far. A disk that hangs reports no error, so only this shows it. */
  readonly waitedMs: number
  /** The size of the write-ahead log while an outside reader makes it grow beyond its limit; otherwise 0. */
  readonly pinnedLogBytes?: number | undefined
  /** A promise that resolves once the database has been reopened; undefined unless a reopen is in progress. */
  readonly reopening: Promise<void> | undefined
  readonly damage: DamageHealth
  /** Calls `listener` whenever the disk starts or stops rejecting writes, or the reason changes. */
  watch(listener: TroubleListener): void
}

/** True if the disk of a store is known to have damaged or lost something. */
export function hasLostEntries({ disk }: { readonly disk: DiskHealth }): boolean {
  return disk.damage.count > 0 || disk.damage.lost !== undefined
}
