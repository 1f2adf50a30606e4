import type { Trouble, TroubleListener } from './engine.ts'

/** Data that a disk has damaged or lost. */
export interface DamageHealth {
  /** Number of records that are damaged and not replaced yet. */
  readonly count: number
  /** Acknowledged writes that are missing, in words; undefined if this process knows of none. */
  readonly lost: string | undefined
  /** The first damaged records: paths of entries, and keys of others. */
  list(limit: number): readonly string[]
  /** Paths of all damaged entries. */
  paths(): readonly string[]
  /** Calls `listener` at each new damage or loss, and at once if there is any. */
  watch(listener: () => void): void
}

/** Data that a part of the node keeps on a disk of its own. */
export type PartDamage = readonly [part: string, damage: DamageHealth]

/** Room for data, in bytes. */
export interface Space {
  readonly usedBytes: number
  readonly freeBytes: number
}

/** Health of the disk of a store. */
export interface DiskHealth {
  /** The system that keeps the data in the place of a disk, if any. */
  readonly medium?: 'redis'
  /** The room of that system, if it has a limit. */
  readonly space?: Space | undefined
  /** The reason why it takes no writes, if there is one; the store recovers by itself. */
  readonly trouble: Trouble | undefined
  /** Set while the database is reopened; resolves at the end. */
  readonly reopening: Promise<void> | undefined
  readonly damage: DamageHealth
  /** Calls `listener` at each change of `trouble`. */
  watch(listener: TroubleListener): void
}
