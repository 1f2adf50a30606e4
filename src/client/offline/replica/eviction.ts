import { EVERYTHING } from '../../../core/path.ts'
import { candidates } from './search.ts'
import { Selector } from './selector.ts'
import { type EntryTable, sizeOf } from './table.ts'
import type { Version } from './version.ts'
import type { Coverage } from '../storage/schema.ts'

/** The most characters of entries that are neither kept, nor watched, nor changed by an unsent write. */
const MAX_CHARACTERS = 32 * 1024 * 1024
const MAX_COVERAGES = 1000

/** The time for which a list stays pinned after its last use, since another tab or the next start may need it. */
const PIN_MS = 7 * 24 * 3_600_000
const RENEW_PIN_MS = 3_600_000

/** Limits the size of a device's table by evicting the least recently read entries. */
export class Eviction {
  readonly #table: EntryTable
  readonly #maxCharacters: number
  #dueAtCharacters: number

  constructor(table: EntryTable, maxCharacters = MAX_CHARACTERS) {
    this.#table = table
    this.#dueAtCharacters = this.#maxCharacters = maxCharacters
  }

  /** True if a partial table must be loaded for an eviction, since its disk has so many entries that are not kept. */
  isDueOnDisk(unkeptCharacters: number): boolean {
    return unkeptCharacters > this.#maxCharacters
  }

  /** @param inUse the paths, globs and queries that this client keeps or watches */
  run(inUse: ReadonlySet<string>, isUnsent: (path: string) => boolean): void {
    const table = this.#table
    const nowMs = table.nowMs()
    for (const target of inUse) {
      const coverage = table.coverages.get(target)
      if (coverage && Math.abs(nowMs - coverage.pinnedAtMs) > RENEW_PIN_MS)
        table.setCoverage(target, { ...coverage, pinnedAtMs: nowMs })
    }
    const idle = [...table.coverages.values()].filter(({ target }) => !inUse.has(target))
    // Drop queries first, so that a search field does not displace a whole list.
    const worth = ({ conditions, last }: Coverage) => Number(conditions.length === 0 && !last)
    idle.sort((a, b) => worth(a) - worth(b) || a.atMs - b.atMs)
    for (const { target } of idle.slice(0, -MAX_COVERAGES)) table.setCoverage(target, undefined)
    if (table.loaded || table.characters <= this.#dueAtCharacters) return
    const recent = idle.filter(({ pinnedAtMs }) => nowMs - pinnedAtMs < PIN_MS)
    const targets = [...inUse, ...recent.map(({ target }) => target)]
    const pinned = new Set(targets.flatMap((target) => this.#versionsOf(target)))
    this.#evict(
      table.matching(EVERYTHING).filter((each) => !pinned.has(each) && !isUnsent(each.path)),
    )
    this.#dueAtCharacters = table.characters + this.#maxCharacters / 4
  }

  #evict(versions: Version[]): void {
    let room = 0.75 * this.#maxCharacters
    versions.sort((a, b) => b.atMs - a.atMs)
    const evicted = new Set(versions.filter((version) => (room -= sizeOf(version)) < 0))
    if (evicted.size === 0) return
    for (const target of this.#table.coverages.keys()) {
      if (this.#versionsOf(target).some((version) => evicted.has(version)))
        this.#table.setCoverage(target, undefined)
    }
    for (const { path } of evicted) this.#table.set(path, undefined)
  }

  #versionsOf(target: string): Version[] {
    const selector = new Selector(target, this.#table)
    const { last } = this.#table.coverages.get(target) ?? {}
    return candidates(this.#table, selector).filter(
      (version) => version.path === target || selector.accepts(version, last),
    )
  }
}
