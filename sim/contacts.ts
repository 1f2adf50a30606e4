import { compareVersions, type Entry } from '../src/core/entry.ts'
import { sha256 } from './env.ts'

/** A collected tombstone, and the peers that its node knew at the time. */
interface Collected {
  readonly entry: Entry
  readonly known: ReadonlySet<string>
}

/**
 * The peers that each node has exchanged versions with since it last lost its disk. A node must keep tombstones for
 * these peers; a lost disk excuses only not waiting for others.
 */
export class Contacts {
  readonly #known = new Map<string, Set<string>>()
  readonly #collected = new Map<string, Collected>()

  /** Records an exchange of versions. */
  met(node: string, other: string): void {
    const known = this.#known.get(node)
    if (known === undefined) this.#known.set(node, new Set([other]))
    else known.add(other)
  }

  /** Forgets a node's peers when it loses its disk. */
  lost(node: string): void {
    this.#known.delete(node)
  }

  /** Records a collected tombstone with the peers known at that time. */
  collected(node: string, entry: Entry): void {
    const at = `${node} ${entry.path}`
    const before = this.#collected.get(at)?.entry
    if (before !== undefined && compareVersions(before, entry, sha256) === 0) return
    this.#collected.set(at, { entry, known: new Set(this.#known.get(node)) })
  }

  /** True if the node has ever collected a delete of the path. */
  hasCollected(node: string, path: string): boolean {
    return this.#collected.has(`${node} ${path}`)
  }

  /** True if the node knew the other one as it collected its delete of the path. */
  knewOf(node: string, other: string, path: string): boolean {
    return this.#collected.get(`${node} ${path}`)?.known.has(other) === true
  }
}
