import { compareVersions, type Entry } from '../core/entry.ts'
import { sha256 } from './env.ts'

/** A tombstone that a node has purged, and the peers that the node knew at the time. */
interface Collected {
  readonly entry: Entry
  readonly known: ReadonlySet<string>
}

/**
 * Tracks which peers each node has exchanged data with since it last lost its disk. A node must
 * keep tombstones for exactly those peers.
 */
export class Contacts {
  readonly #known = new Map<string, Set<string>>()
  readonly #collected = new Map<string, Collected>()

  /** Records that a node has exchanged data with another. */
  met(node: string, other: string): void {
    const known = this.#known.get(node)
    if (known === undefined) this.#known.set(node, new Set([other]))
    else known.add(other)
  }

  /** Forgets a node's peers, because the node has lost its disk. */
  lost(node: string): void {
    this.#known.delete(node)
  }

  /** Records that `node` has purged the tombstone `entry`. Also records which peers the node knew then. */
  collected(node: string, entry: Entry): void {
    const at = `${node} ${entry.path}`
    const before = this.#collected.get(at)?.entry
    if (before !== undefined && compareVersions(before, entry, sha256) === 0) return
    this.#collected.set(at, { entry, known: new Set(this.#known.get(node)) })
  }

  /** True if the node has ever purged a tombstone of the path. */
  hasCollected(node: string, path: string): boolean {
    return this.#collected.has(`${node} ${path}`)
  }

  /** True if `other` was a known peer of `node` when `node` purged its tombstone of `path`. */
  knewOf(node: string, other: string, path: string): boolean {
    return this.#collected.get(`${node} ${path}`)?.known.has(other) === true
  }
}
