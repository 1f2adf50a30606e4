import { isGlob, sharedKeys } from '../../../core/path.ts'
import { patternOf, targetOf } from '../../../core/query/target.ts'
import type { ClientError } from '../../error.ts'
import { Selector } from './selector.ts'
import { areCovered, type EntryTable } from './table.ts'
import type { Version } from './version.ts'

/** The lists of the option `keep`, as far as the token may read them. */
export class KeptLists {
  /** The mistake in a `where`. Its list is left out. */
  readonly failure: ClientError | undefined
  readonly #lists: Selector[] = []
  readonly #table: EntryTable
  #known: { rights: readonly string[]; selectors: readonly Selector[] } | undefined

  /** @param targets paths and globs, with their conditions if they have any */
  constructor(targets: readonly string[], table: EntryTable) {
    this.#table = table
    for (const target of targets) {
      try {
        this.#lists.push(new Selector(target, table))
      } catch (error) {
        this.failure = error as ClientError
      }
    }
  }

  /**
   * One selector for each readable part of a list. A list with no readable part is not split, so that the node refuses
   * it, unless it has `readable`.
   */
  get selectors(): readonly Selector[] {
    const { rights } = this.#table
    if (this.#known?.rights === rights) return this.#known.selectors
    const targets = this.#lists.flatMap((list) => {
      const { where, readable } = list.options
      const glob = patternOf(list.target)
      const target = readable === undefined ? list.target : targetOf(glob, { where })
      const parts = sharedKeys([glob], rights)
      // Only a glob can have conditions.
      const withOptions = (part: string) => (isGlob(part) ? part + target.slice(glob.length) : part)
      return parts.length > 0 || readable ? parts.map(withOptions) : target
    })
    const selectors = [...new Set(targets)].map((target) => new Selector(target, this.#table))
    this.#known = { rights, selectors }
    return selectors
  }

  /** True if the app keeps no list, whatever the token may read. */
  get isEmpty(): boolean {
    return this.#lists.length === 0
  }

  get targets(): string[] {
    return this.selectors.map(({ target }) => target)
  }

  /** The lists that the token may read. */
  get readable(): Selector[] {
    return this.selectors.filter(({ globs }) => areCovered(globs, this.#table.rights))
  }

  /** True if the lists include all that a read may find. */
  cover({ globs, conditions }: Selector): boolean {
    const wider = this.readable.filter((list) =>
      list.conditions.every((one) => conditions.includes(one)),
    )
    return (
      globs.length > 0 &&
      areCovered(
        globs,
        wider.flatMap((list) => list.globs),
      )
    )
  }

  accept(version: Version): boolean {
    return this.selectors.some((list) =>
      list.conditions.length === 0 ? list.matches(version.path) : list.accepts(version),
    )
  }

  /** True if the version belongs to a list with conditions, which it may leave without being deleted. */
  acceptConditionally(version: Version | undefined): boolean {
    return this.selectors.some(
      (list) => version && list.conditions.length > 0 && list.accepts(version),
    )
  }
}
