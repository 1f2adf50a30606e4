import { compareVersions, type Entry, isTombstone } from '../core/entry.ts'
import { sha256 } from './env.ts'

/** Tracks which nodes have had each tombstone, and which tombstones were lost with a disk. */
export class LostDeletes {
  /** The newest tombstone that each node ever had, by node name and path. */
  readonly #had = new Map<string, Entry>()
  /** The deletes that nodes lost in disk failures. Maps each path to its newest lost tombstone. */
  readonly #lost = new Map<string, Entry>()

  /** Records that a node has stored the tombstone `entry`. Does nothing if `entry` is not a tombstone. */
  has(node: string, entry: Entry): void {
    if (isTombstone(entry)) raise(this.#had, `${node} ${entry.path}`, entry)
  }

  /**
   * Records that a node's disk failure lost its tombstone of a path, if it had one.
   * @param newest the node's last version of the path before the failure
   */
  lose(node: string, newest: Entry): void {
    const deleted = isTombstone(newest) ? newest : this.#had.get(`${node} ${newest.path}`)
    if (deleted && isCovered(deleted, newest)) raise(this.#lost, newest.path, deleted)
  }

  /** True if `node` has ever stored a tombstone that deletes this version of the entry. */
  reached(node: string, entry: Entry): boolean {
    return isCovered(entry, this.#had.get(`${node} ${entry.path}`))
  }

  /** True if `entry` was deleted, but the tombstone was then lost with a disk. */
  explain(entry: Entry): boolean {
    return isCovered(entry, this.#lost.get(entry.path))
  }
}

function raise(entries: Map<string, Entry>, at: string, entry: Entry): void {
  if (!isCovered(entry, entries.get(at))) entries.set(at, entry)
}

function isCovered(entry: Entry, by: Entry | undefined): boolean {
  return by !== undefined && compareVersions(by, entry, sha256) >= 0
}
