import { HashTree } from '../../../core/hash-tree.ts'
import { Patterns } from '../../../core/patterns.ts'
import { patternOf } from '../../../core/query/target.ts'
import { serial } from '../../../core/serial.ts'
import type { Platform } from '../../platform.ts'
import { inSlices, STEP_ITEMS, type Steps } from '../slices.ts'
import type { Selector } from './selector.ts'
import type { EntryTable } from './table.ts'

interface Cached {
  readonly pattern: string
  readonly tree: HashTree
  /** The paths that have changed since the tree was last asked for. */
  readonly changed: Set<string>
}

/** The hash trees of the synced lists. They outlast a connection, so that a reconnect hashes only what has changed. */
export class KeptTrees {
  readonly #table: EntryTable
  readonly #cached = new Map<string, Cached>()
  readonly #byPattern = new Patterns<Cached>()
  readonly #platform: Platform
  readonly #inOrder = serial()

  constructor(platform: Platform, table: EntryTable) {
    this.#platform = platform
    this.#table = table
    table.listeners.push({ version: (path) => this.#note(path), coverage: () => undefined })
  }

  /** Returns the tree of the entries that a selector accepts. It stays as it is until the next call for that list. */
  of(selector: Selector): Promise<HashTree> {
    return this.#inOrder(() => inSlices(this.#platform, this.#updating(selector)))
  }

  *#updating(selector: Selector): Steps<HashTree> {
    const { target } = selector
    const cached = this.#cached.get(target)
    const { pattern, tree, changed } = cached ?? this.#add(target)
    const all = cached ? [] : this.#table.matching(pattern).map(({ path }) => path)
    let count = 0
    // The set also yields the paths that change between two steps.
    for (const paths of [all, changed]) {
      for (const path of paths) {
        changed.delete(path)
        const version = this.#table.get(path)
        tree.set(path, version && selector.accepts(version) ? version : undefined)
        if (++count % STEP_ITEMS === 0) yield
      }
    }
    return tree
  }

  #add(target: string): Cached {
    const cached = { pattern: patternOf(target), tree: new HashTree(), changed: new Set<string>() }
    this.#cached.set(target, cached)
    this.#byPattern.add(cached)
    return cached
  }

  /** Frees the trees of all other lists. */
  retain(targets: ReadonlySet<string>): void {
    for (const [target, cached] of this.#cached) {
      if (targets.has(target)) continue
      this.#cached.delete(target)
      this.#byPattern.delete(cached)
    }
  }

  #note(path: string): void {
    for (const { changed } of this.#byPattern.matching(path)) changed.add(path)
  }
}
