import { covers, EVERYTHING, isGlob, matches, sharedKeys } from '../../core/path.ts'
import { fieldsOf, keysAt } from '../../core/query/fields.ts'
import type { Key } from '../../core/query/key.ts'
import { isEquality } from '../../core/query/query.ts'
import type { Selector } from './selector.ts'
import type { Version } from './version.ts'

/** The number of entries from which a folder gets an index for a member that is searched by its value. */
const INDEXED_FROM = 256
const MAX_INDEXES = 8

/** A record that the device has all entries of a list. */
export interface Coverage extends Pick<Selector, 'target' | 'globs' | 'conditions'> {
  /** The last entry, if a limit cut the list short. The record says nothing of what sorts after it. */
  readonly last?: Version | undefined
  readonly atMs: number
  /** The time at which some tab last watched or kept the list; 0 if none did. */
  readonly pinnedAtMs: number
}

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
  readonly #folders = new Map<string, Folder>()

  get(path: string): Version | undefined {
    return this.#folders.get(folderOf(path))?.versions.get(path)
  }

  /** Replaces what is known of a path. Undefined forgets it, which is not a delete. */
  set(path: string, version: Version | undefined): void {
    const name = folderOf(path)
    const folder = this.#folders.get(name) ?? this.#folders.set(name, new Folder()).get(name)!
    const before = folder.set(path, version)
    if (folder.versions.size === 0) this.#folders.delete(name)
    this.characters += sizeOf(version) - sizeOf(before)
    for (const listener of this.listeners) listener.version(path, before)
  }

  /** Lists the versions of a path or glob, deletes included. May leave out some that `selector` does not accept. */
  matching(pattern: string, selector?: Selector): Version[] {
    if (!isGlob(pattern)) return [this.get(pattern) ?? []].flat()
    const found: Version[] = []
    const isWholeFolder = /(^|\/)\*+$/.test(pattern)
    for (const [name, folder] of this.#folders) {
      if (pattern !== EVERYTHING && !matches(folderOf(pattern), name)) continue
      for (const version of folder.candidates(selector))
        if (isWholeFolder || matches(pattern, version.path)) found.push(version)
    }
    return found
  }

  setCoverage(target: string, coverage: Coverage | undefined): void {
    if (coverage === undefined) this.coverages.delete(target)
    else this.coverages.set(target, coverage)
    for (const listener of this.listeners) listener.coverage(target)
  }

  /** Records that the table has all entries of a list, up to `last`. */
  cover({ target, globs, conditions }: Selector, last?: Version): void {
    const { pinnedAtMs = 0 } = this.coverages.get(target) ?? {}
    this.setCoverage(target, { target, globs, conditions, last, atMs: Date.now(), pinnedAtMs })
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

/** The versions whose paths differ only in the last segment. */
class Folder {
  readonly versions = new Map<string, Version>()
  /** The paths by member and value. An index is built by the first query that it serves. */
  readonly #indexes = new Map<string, Map<Key, Set<string>>>()

  set(path: string, version: Version | undefined): Version | undefined {
    const before = this.versions.get(path)
    if (version === undefined) this.versions.delete(path)
    else this.versions.set(path, version)
    for (const member of this.#indexes.keys()) {
      this.#index(member, before, 'delete')
      this.#index(member, version, 'add')
    }
    return before
  }

  candidates(selector: Selector | undefined): Iterable<Version> {
    const clause = selector?.query.clauses.find(isEquality)
    if (clause === undefined || this.versions.size < INDEXED_FROM) return this.versions.values()
    const { member, operands } = clause
    if (!this.#indexes.has(member)) {
      if (this.#indexes.size === MAX_INDEXES) this.#indexes.clear()
      this.#indexes.set(member, new Map())
      for (const version of this.versions.values()) this.#index(member, version, 'add')
    }
    const index = this.#indexes.get(member)!
    const paths = new Set(operands.flatMap((key) => [...(index.get(key) ?? [])]))
    return Array.from(paths, (path) => this.versions.get(path)!)
  }

  #index(member: string, version: Version | undefined, change: 'add' | 'delete'): void {
    if (!version?.data) return
    const index = this.#indexes.get(member)!
    for (const key of keysAt(fieldsOf(version), member)) {
      const paths = index.get(key) ?? new Set<string>()
      paths[change](version.path)
      if (paths.size === 0) index.delete(key)
      else index.set(key, paths)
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
