import type { Entry } from '../../core/entry.ts'
import { intersect, isGlob, matches } from '../../core/path.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import type { Query } from '../../core/query/query.ts'
import type { Change, EntryStore, Staged } from '../../store/entry-store.ts'

/** The paths and queries that one attempt of a transaction has read. Notices each later change of their results. */
export class ReadSet {
  readonly close: () => void
  /** True if the change that made a read stale was not committed yet. */
  isStaleByStaged = false
  /** The conditions of the reads of each path and glob, in the order of the first reads. Undefined stands for none. */
  readonly #reads = new Map<string, (Query | undefined)[]>()
  readonly #globs: string[] = []
  /** The paths of which only some changes count. */
  readonly #followed = new Map<string, ((change: Change) => boolean)[]>()
  readonly #stale = new Set<string>()

  constructor(store: Pick<EntryStore, 'watch'>) {
    this.close = store.watch(({ changes, deleted = [], bulk, rewound }) => {
      if (rewound) for (const pattern of this.#patterns) this.#stale.add(pattern)
      else this.#see(changes, bulk ? [...deleted, ...bulk.patterns] : deleted)
    })
  }

  /** The paths and globs whose reads would now give another result, in the order in which they were read. */
  get stale(): string[] {
    return this.#stale.size === 0 ? [] : this.#patterns.filter((each) => this.#stale.has(each))
  }

  get #patterns(): string[] {
    return [...this.#reads.keys(), ...this.#followed.keys()]
  }

  /** Call it before the read. Without a query, each change under the pattern counts. */
  add(pattern: string, query?: Query): void {
    const queries = this.#reads.get(pattern)
    if (queries) return void queries.push(query)
    this.#reads.set(pattern, [query])
    if (isGlob(pattern)) this.#globs.push(pattern)
  }

  /** Follows a path that the function has not read, for the changes that matter. */
  addChanges(path: string, matters: (change: Change) => boolean): void {
    this.#followed.set(path, [...(this.#followed.get(path) ?? []), matters])
  }

  includes(path: string): boolean {
    return this.#reads.has(path) || this.#globs.some((glob) => matches(glob, path))
  }

  /** Runs inside the commit, and throws if a read is stale. */
  readonly check = ({ changes, newRanges }: Staged): void => {
    if (this.#stale.size === 0) {
      this.#see(
        changes,
        newRanges.map(({ pattern }) => pattern),
      )
      this.isStaleByStaged = this.#stale.size > 0
    }
    if (this.#stale.size > 0) throw new Error('an entry has changed since it was read')
  }

  /** @param globs patterns under which any entry may have changed */
  #see(changes: readonly Change[], globs: readonly string[]): void {
    for (const change of changes) {
      // Readers saw the entries of a range delete go when it was made.
      if (change.before === change.after || change.range) continue
      const { path } = change.entry
      if (this.#reads.has(path) || this.#followed.get(path)?.some((matters) => matters(change)))
        this.#stale.add(path)
      for (const glob of this.#globs)
        if (!this.#stale.has(glob) && matches(glob, path) && this.#isAffected(glob, change))
          this.#stale.add(glob)
    }
    for (const glob of globs)
      for (const pattern of this.#patterns)
        if (intersect(glob, pattern) !== undefined) this.#stale.add(pattern)
  }

  #isAffected(glob: string, { before, after }: Change): boolean {
    const versions = [before, after]
      .filter((entry): entry is Entry => entry !== undefined)
      .map((entry) => fieldsOf(entry))
    return this.#reads
      .get(glob)!
      .some((query) => !query || versions.some((fields) => query.meets(fields)))
  }
}
