import { isGlob } from '../../../core/path.ts'
import { fieldsOf } from '../../../core/query/fields.ts'
import { Hints } from '../../../core/query/hints.ts'
import { compareKeys, type Key } from '../../../core/query/key.ts'
import { patternOf } from '../../../core/query/target.ts'
import { isRecord } from '../../../core/value.ts'
import type { OfflineHost } from '../host.ts'
import type { PendingWrite } from '../../writes.ts'
import { partsOf, type ShownChange, type ShownWrite } from '../parts.ts'
import { Answers } from './answers.ts'
import { Overlay, written } from './overlay.ts'
import type { Selector } from './selector.ts'
import type { Snapshot } from './snapshot.ts'
import { candidatesIn, MAX_CANDIDATES, openIndex, searchableFields } from './stored-search.ts'
import { EntryTable } from './table.ts'
import type { Version } from './version.ts'

/**
 * Answers reads while the table loads. It reads the few entries that may matter into a table of their own, applies the
 * outbox, and lets the usual code decide. An answer is complete, or else undefined: the read then waits for the load.
 */
export class EarlyAnswers {
  /** The acknowledged writes that the saved entries lack, by timestamp. */
  readonly acknowledged = new Map<bigint, PendingWrite>()
  /** The pending and refused writes. */
  writes: ShownWrite[] = []
  readonly #snapshot: Snapshot
  readonly #nowMs: () => number
  readonly #translator: OfflineHost['translator']
  readonly #schemas: OfflineHost['model']
  /** A table with the saved coverages, and no entries. */
  #covered: EntryTable | undefined

  constructor(snapshot: Snapshot, host: Pick<OfflineHost, 'platform' | 'translator' | 'model'>) {
    this.#snapshot = snapshot
    this.#nowMs = host.platform.nowMs
    this.#translator = host.translator
    this.#schemas = host.model
  }

  /** Follows the outbox. No write is settled during the load, since none is sent. */
  change(change: ShownChange): void {
    if ('all' in change) this.writes = [...change.all]
    else if ('appended' in change) this.writes.push(...change.appended)
  }

  hasAll(selector: Selector): boolean {
    return (this.#covered ??= this.#emptyTable()).hasAll(selector)
  }

  /** Makes a table that has what the loaded one will have at these paths. */
  async tableAt(
    paths: readonly string[],
    acknowledged = this.#acknowledgedParts(),
    table = this.#emptyTable(),
  ): Promise<EntryTable | undefined> {
    const versions = await this.#snapshot.versions(paths)
    if (versions === undefined) return undefined
    for (const version of versions) table.set(version.path, version)
    for (const write of acknowledged) {
      for (const { path } of isGlob(write.path) ? table.matching(write.path) : [write]) {
        const version =
          paths.includes(path) &&
          written(
            table.get(path),
            { ...write, path },
            { node: '', atMs: this.#nowMs(), schemas: this.#schemas },
          )
        if (version) table.set(path, version)
      }
    }
    return table
  }

  async find(selector: Selector): Promise<readonly Version[] | undefined> {
    const { target, query } = selector
    const matters = ({ path }: PendingWrite) => isGlob(path) || selector.matches(path)
    const [acknowledged, writes] = [
      this.#acknowledgedParts().filter(matters),
      this.writes.filter(matters),
    ]
    const findAmong = async (paths: readonly string[]) => {
      const table = this.#emptyTable()
      const overlay = new Overlay(table, this.#translator, this.#schemas)
      if (!(await this.tableAt(paths, acknowledged, table))) return undefined
      overlay.change({ all: writes.filter(({ path }) => isGlob(path) || paths.includes(path)) })
      const answers = new Answers(table, overlay)
      const { versions, complete } = answers.find(selector)
      return complete && !answers.isUnknown(selector) ? versions : undefined
    }
    if (!isGlob(target)) return findAmong([target])
    // Stored indexes have the values from before a migration.
    if (query.members.some((field) => this.#translator?.mayChange(patternOf(target), field)))
      return undefined
    for (const field of this.hasAll(selector) ? searchableFields(query) : []) {
      const moved = new Set(
        [...acknowledged, ...writes]
          .filter((write) => maySet(write, field))
          .map(({ path }) => path),
      )
      const candidates =
        moved.size <= MAX_CANDIDATES && (await candidatesIn(this.#snapshot, selector, field))
      if (!candidates) continue
      const { items, isInOrder } = candidates
      for (let count = isInOrder ? query.limit : Infinity; ; count *= 2) {
        count = Math.min(count, MAX_CANDIDATES)
        const found = await findAmong([...moved, ...items.slice(0, count).map(([, path]) => path)])
        if (found === undefined || count >= items.length) return found
        const [last, [nextKey]] = [found[query.limit - 1], items[count]!]
        // A full page is final if all unread entries sort after it.
        const order = last ? compareKeys(fieldsOf(last)(field), nextKey) : 0
        if (query.isDescending ? order > 0 : order < 0) return found
        if (count === MAX_CANDIDATES) break
      }
    }
    return undefined
  }

  /** Like {@link Answers.hints}, with the bounds of the stored runs as examples. */
  async hints(selector: Selector, found: readonly Version[]): Promise<string[] | undefined> {
    const hints = new Hints(selector.query)
    for (const version of found) hints.see(fieldsOf(version))
    if (found.length > 0 && hints.texts().length === 0) return []
    const examples = new Map<string, Key[]>()
    for (const field of selector.query.members) {
      const index = await openIndex(this.#snapshot, selector, field)
      if (index === undefined) return undefined
      examples.set(
        field,
        index.bounds.flatMap(([first, , last]) => [first, last]),
      )
    }
    // Bounds represent only a field whose values, if present, have one simple type.
    for (const keys of examples.values()) {
      const types = new Set(keys.filter((key) => key !== undefined).map((key) => typeof key))
      if (types.size !== 1 || types.has('symbol')) return undefined
    }
    hints.sample((field) => examples.get(field)!)
    return hints.texts()
  }

  #acknowledgedParts(): PendingWrite[] {
    return [...this.acknowledged.values()].flatMap(partsOf)
  }

  #emptyTable(): EntryTable {
    const table = new EntryTable(this.#nowMs)
    for (const coverage of this.#snapshot.coverages) table.setCoverage(coverage.target, coverage)
    return table
  }
}

/** False if the write can't give its entry a value of the field that the stored index lacks. */
function maySet({ kind, data }: PendingWrite, field: string): boolean {
  if (kind === 'delete') return false
  return kind === 'set' || !isRecord(data) || !/^\w+$/.test(field) || field in data
}
