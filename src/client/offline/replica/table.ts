import { covers, EVERYTHING, isGlob, matches, sharedKeys } from '../../../core/path.ts'
import { isEquality } from '../../../core/query/query.ts'
import { FieldIndex } from './field-index.ts'
import type { Selector } from './selector.ts'
import type { Version } from './version.ts'
import type { Coverage } from '../storage/schema.ts'

/** The number of entries from which a glob gets an index for a member that is searched by its value. */
const INDEXED_FROM = 256
const MAX_INDEXES = 16

export interface TableListener {
  version(path: string, before: Version | undefined): void
  coverage(target: string): void
}

/** The entries of a device by path, and the record of which lists are complete. All of it is in memory. */
export class EntryTable {
  /** The paths and globs that the token could read at the last connection. */
  rights: readonly string[] = [EVERYTHING]
  characters = 0
  readonly listeners: TableListener[] = []
  readonly coverages = new Map<string, Coverage>()
  /** The versions by path, in one map for all paths that differ only in the last segment. */
  readonly #folders = new Map<string, Map<string, Version>>()
  /** The indexes by glob and member, the least recently used first. The first query that needs one builds it. */
  readonly #indexes = new Map<string, FieldIndex>()
  /** Reads the clock by which versions and coverages are dated. */
  readonly nowMs: () => number

  constructor(nowMs: () => number) {
    this.nowMs = nowMs
  }

  get(path: string): Version | undefined {
    return this.#folders.get(folderOf(path))?.get(path)
  }

  /** Replaces what is known of a path. Undefined forgets it, which is not a delete. */
  set(path: string, version: Version | undefined): void {
    const name = folderOf(path)
    const folder = this.#folders.get(name) ?? this.#folders.set(name, new Map()).get(name)!
    const before = folder.get(path)
    if (version === undefined) folder.delete(path)
    else folder.set(path, version)
    if (folder.size === 0) this.#folders.delete(name)
    for (const index of this.#indexes.values()) index.replace(path, before, version)
    this.characters += sizeOf(version) - sizeOf(before)
    for (const listener of this.listeners) listener.version(path, before)
  }

  /** Lists the versions of a path or glob, deletes included. May leave out some that `selector` does not accept. */
  matching(pattern: string, selector?: Selector): Version[] {
    if (!isGlob(pattern)) return [this.get(pattern) ?? []].flat()
    const lookups = (selector?.query.clauses.filter(isEquality) ?? []).flatMap(
      ({ member, operands }) => {
        const index = this.indexOf(pattern, member)
        return index ? [index.lookUp(operands)] : []
      },
    )
    // Begin with the rarest value, such as the barcode in `{ active: true, barcode }`.
    const [rarest] = lookups.sort((a, b) => a.size - b.size)
    if (rarest) return rarest.paths().map((path) => this.get(path)!)
    const found: Version[] = []
    const parent = folderOf(pattern)
    const isWholeFolder = /(^|\/)\*+$/.test(pattern)
    for (const name of isGlob(parent) || pattern === EVERYTHING ? this.#folders.keys() : [parent]) {
      if (pattern !== EVERYTHING && !matches(parent, name)) continue
      for (const version of this.#folders.get(name)?.values() ?? [])
        if (isWholeFolder || matches(pattern, version.path)) found.push(version)
    }
    return found
  }

  /** Returns the index of a glob's entries by a member; undefined while they are so few that a scan is as fast. */
  indexOf(glob: string, member: string): FieldIndex | undefined {
    const [indexes, key] = [this.#indexes, `${glob}\n${member}`]
    let index = indexes.get(key)
    if (index === undefined) {
      const versions = this.matching(glob)
      if (versions.length < INDEXED_FROM) return undefined
      index = new FieldIndex(glob, member, versions)
    }
    indexes.delete(key)
    if (indexes.size === MAX_INDEXES) indexes.delete(indexes.keys().next().value!)
    indexes.set(key, index)
    return index
  }

  setCoverage(target: string, coverage: Coverage | undefined): void {
    if (coverage === undefined) this.coverages.delete(target)
    else this.coverages.set(target, coverage)
    for (const listener of this.listeners) listener.coverage(target)
  }

  /** Records that the table has all entries of a list, up to `last`. */
  cover({ target, globs, conditions }: Selector, last?: Version): void {
    const { pinnedAtMs = 0 } = this.coverages.get(target) ?? {}
    this.setCoverage(target, { target, globs, conditions, last, atMs: this.nowMs(), pinnedAtMs })
  }

  /** True if the table has every entry that meets the conditions. */
  hasAll({ globs, conditions }: Pick<Selector, 'globs' | 'conditions'>): boolean {
    const wider = [...this.coverages.values()]
      .filter((each) => !each.last && each.conditions.every((one) => conditions.includes(one)))
      .flatMap((each) => each.globs)
    return areCovered(globs, wider)
  }

  /** Takes the token's rights, and forgets all that it may no longer read. */
  restrict(rights: readonly string[]): void {
    const isNarrower = !areCovered(this.rights, rights)
    this.rights = rights
    if (!isNarrower) return
    for (const { path } of this.matching(EVERYTHING))
      if (!areCovered([path], rights)) this.set(path, undefined)
    for (const [target, coverage] of this.coverages) {
      const globs = sharedKeys(coverage.globs, rights)
      const stays = globs.length > 0 && (!coverage.last || this.get(coverage.last.path))
      this.setCoverage(target, stays ? { ...coverage, globs } : undefined)
    }
  }
}

/** True if each of the paths and globs lies within one of `wider`. */
export function areCovered(patterns: readonly string[], wider: readonly string[]): boolean {
  return patterns.every((pattern) => wider.some((glob) => covers(glob, pattern)))
}

/** Estimates the memory of a version, in characters. */
export function sizeOf(version: Version | undefined): number {
  return version === undefined ? 0 : 150 + version.path.length + (version.data?.length ?? 0)
}

function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/') + 1)
}
