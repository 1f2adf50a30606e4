import { compareVersions, type Entry } from '../core/entry.ts'
import type { Disk } from './disk.ts'
import { sha256 } from './env.ts'

/**
 * The latest versions of one path, as reported to a node's change listeners. `newest` may be hidden from readers;
 * `shown` is the version that readers see.
 */
export interface Published {
  readonly newest: Entry
  readonly shown: Entry | undefined
}

/** The parts of a simulated node that the checkers inspect. */
export interface Witness {
  readonly name: string
  /** The node's id. A clone has the id of its original. */
  readonly id: string
  readonly disk: Disk
  /** True if the node knows that a peer has acknowledged its version of the path. */
  knowsAcknowledged(path: string): boolean
}

/**
 * The facts about a simulated cluster that its checker needs: which nodes replicate with each
 * other, and how long tombstones last.
 */
export interface HistoryOptions {
  /** True if changes of the path replicate between the two nodes, directly or through others. */
  readonly together?: (a: Witness, b: Witness, path: string) => boolean
  /** Age at which a tombstone is collected even if unacknowledged. */
  readonly tombstoneTtlMs?: number | undefined
}

/** The newest version of a path on any of the disks. */
export function newestOn(witnesses: readonly Witness[], path: string): Entry | undefined {
  let newest: Entry | undefined
  for (const { disk } of witnesses) {
    const entry = disk.record(path)?.entry ?? disk.withheld(path)
    if (entry === undefined) continue
    if (newest === undefined || compareVersions(entry, newest, sha256) > 0) newest = entry
  }
  return newest
}

export function isSame(a: Entry | undefined, b: Entry): boolean {
  return a !== undefined && compareVersions(a, b, sha256) === 0
}
