import { isGlob } from '../../../core/path.ts'
import { fieldsOf } from '../../../core/query/fields.ts'
import { Hints } from '../../../core/query/hints.ts'
import type { Count } from '../../../core/query/options.ts'
import { isEquality } from '../../../core/query/query.ts'
import { Tally } from '../../../core/query/tally.ts'
import { patternOf } from '../../../core/query/target.ts'
import type { Overlay } from './overlay.ts'
import { refuse, type Selector } from './selector.ts'
import { areCovered, type EntryTable } from './table.ts'
import { isListed, type Version } from './version.ts'

export interface Answer {
  readonly versions: readonly Version[]
  /** False if the device may lack entries that belong to the answer. */
  readonly complete: boolean
}

/** Answers reads from a device's table and outbox. */
export class Answers {
  readonly #table: EntryTable
  readonly #overlay: Overlay

  constructor(table: EntryTable, overlay: Overlay) {
    this.#table = table
    this.#overlay = overlay
  }

  /** @param candidates if given, no other version can belong to the answer */
  find(selector: Selector, candidates?: readonly Version[]): Answer {
    const { target, query, globs } = selector
    if (!isGlob(target)) {
      const version = this.#overlay.get(target)
      const complete = version !== undefined || this.#table.hasAll(selector)
      return { versions: version?.data ? [version] : [], complete }
    }
    const hasAll = this.#table.hasAll(selector)
    const cut = hasAll ? undefined : this.#table.coverages.get(target)
    const last = cut && areCovered(globs, cut.globs) ? cut.last : undefined
    const all = candidates ?? this.#overlay.matching(patternOf(target), selector)
    const versions = selector.first(
      all.filter((version) => selector.accepts(version, version.pending ? undefined : last)),
    )
    const isFull = last !== undefined && versions.length === query.limit
    return { versions, complete: hasAll || (isFull && selector.accepts(versions.at(-1)!, last)) }
  }

  /** Updates an answer after changes at `paths`. Searches the table only if entries may move up into a limit. */
  update(selector: Selector, before: Answer, paths: ReadonlySet<string>): Answer {
    const changed = [...paths].filter((path) => !isGlob(path) && selector.matches(path))
    if (changed.length === 0 && before.complete) return before
    const stay = before.versions.filter(({ path }) => !paths.has(path))
    const { limit } = selector.query
    const mayMoveUp =
      stay.length < before.versions.length || this.#table.coverages.has(selector.target)
    if (limit < Infinity && mayMoveUp) return this.find(selector)
    return this.find(
      selector,
      stay.concat(changed.flatMap((path) => this.#overlay.get(path) ?? [])),
    )
  }

  /** Counts entries; undefined if the device may lack some. */
  count(selector: Selector): Count | undefined {
    const tally = new Tally(selector.options, refuse)
    if (!this.#table.hasAll(selector)) return undefined
    const found = this.#overlay
      .matching(patternOf(selector.target), selector)
      .filter((version) => selector.accepts(version))
    for (const version of found) tally.add(fieldsOf(version))
    return tally.result('device', this.hints(selector, found))
  }

  /** Tells where a query can't have meant what it did. Scans only if the found entries look wrong and no index helps. */
  hints({ query, options, target }: Selector, found: readonly Version[]): string[] {
    const hintsBy = (versions: readonly Version[]): Hints => {
      const hints = new Hints(query, options)
      for (const version of versions) hints.see(fieldsOf(version))
      return hints
    }
    const [own, glob] = [hintsBy(found), patternOf(target)]
    if (found.length > 0 && own.texts().length === 0) return []
    const indexes = new Map(
      query.clauses
        .filter(isEquality)
        .map(({ member }) => [member, this.#table.indexOf(glob, member)]),
    )
    if (![...indexes.values()].some(Boolean))
      return hintsBy(this.#overlay.matching(glob).filter(isListed)).texts()
    // An unknown barcode must cost no more than a known one.
    own.sample((member) => indexes.get(member)?.examples() ?? [])
    return own.texts()
  }
}
