import { HashTree } from '../../../core/hash-tree.ts'
import { patternOf } from '../../../core/query/target.ts'
import type { Selector } from './selector.ts'
import type { EntryTable } from './table.ts'

interface Cached {
  readonly selector: Selector
  readonly tree: HashTree
  /** The paths that have changed since the tree was last asked for. */
  readonly changed: Set<string>
}

/** The hash trees of the synced lists. They outlast a connection, so that a reconnect hashes only what has changed. */
export class KeptTrees {
  readonly #table: EntryTable
  readonly #cached = new Map<string, Cached>()

  constructor(table: EntryTable) {
    this.#table = table
    table.listeners.push({ version: (path) => this.#note(path), coverage: () => undefined })
  }

  /** Returns the tree of the entries that a selector accepts. It stays as it is until the next call for that list. */
  of(selector: Selector): HashTree {
    const table = this.#table
    const { target } = selector
    const cached = this.#cached.get(target)
    const tree = cached?.tree ?? new HashTree()
    const paths = cached?.changed ?? table.matching(patternOf(target)).map(({ path }) => path)
    for (const path of paths) {
      const version = table.get(path)
      tree.set(path, version && selector.accepts(version) ? version : undefined)
    }
    this.#cached.set(target, { selector, tree, changed: new Set() })
    return tree
  }

  /** Frees the trees of all other lists. */
  retain(targets: readonly string[]): void {
    for (const target of this.#cached.keys())
      if (!targets.includes(target)) this.#cached.delete(target)
  }

  #note(path: string): void {
    for (const { selector, changed } of this.#cached.values())
      if (selector.matches(path)) changed.add(path)
  }
}
