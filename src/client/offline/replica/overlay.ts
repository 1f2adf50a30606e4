import { isGlob, matches } from '../../../core/path.ts'
import { stampOf } from '../../entry.ts'
import { byStamp, type ShownWrite } from '../parts.ts'
import type { Selector } from './selector.ts'
import type { EntryTable } from './table.ts'
import { deletion, type Version } from './version.ts'

/** A device's table as the app sees it: with the writes of the outbox on top. */
export class Overlay {
  /** The paths that may look different since this set was last cleared. */
  readonly changed = new Set<string>()
  readonly #table: EntryTable
  readonly #shown = new Map<string, Version | undefined>()
  /** The last version that was shown of each path with additions. It has each of them once. */
  readonly #counted = new Map<string, Version | undefined>()
  /** The writes by their path or glob, oldest first. */
  #writes = new Map<string, ShownWrite[]>()
  #globDeletes: readonly ShownWrite[] = []

  constructor(table: EntryTable) {
    this.#table = table
    table.listeners.push({ version: (path) => this.#touch(path), coverage: () => undefined })
  }

  isUnsent(path: string): boolean {
    return this.#writes.has(path)
  }

  setWrites(writes: readonly ShownWrite[]): void {
    const [before, now] = [this.#writes, new Map<string, ShownWrite[]>()]
    for (const write of writes)
      (now.get(write.path) ?? now.set(write.path, []).get(write.path)!).push(write)
    this.#writes = now
    this.#globDeletes = writes.filter(({ path }) => isGlob(path))
    for (const pattern of new Set([...before.keys(), ...now.keys()])) {
      if (areSame(before.get(pattern), now.get(pattern))) continue
      const held = this.#table.matching(pattern).map(({ path }) => path)
      for (const path of isGlob(pattern) ? [...held, ...now.keys()] : [pattern]) this.#touch(path)
      // Count now, before a newer version comes.
      if (now.get(pattern)?.some(isAddition)) this.get(pattern)
      else this.#counted.delete(pattern)
    }
  }

  get(path: string): Version | undefined {
    if (this.#shown.has(path)) return this.#shown.get(path)
    const deletes = this.#globDeletes.filter((write) => matches(write.path, path))
    const writes = deletes.concat(this.#writes.get(path) ?? []).sort(byStamp)
    let version = this.#table.get(path)
    const first = writes.find(isAddition)
    // A newer version may have some of the additions already, so it shows once those are answered.
    const isUnclear = first && version?.data && stampOf(version) >= first.stamp
    const counted = isUnclear && this.#counted.get(path)
    if (counted && counted.pending) version = counted
    for (const write of writes) {
      const next =
        written(version, { ...write, path }, '', this.#table.nowMs()) ??
        (first ? undefined : patched(version, write))
      const { refused } = write
      if (next) version = { pending: true, ...(refused && { refused }), ...next }
    }
    if (first) this.#counted.set(path, version)
    if (this.#writes.has(path)) this.#shown.set(path, version)
    return version
  }

  /** Lists the versions of a path or glob, as {@link EntryTable.matching} does. */
  matching(pattern: string, selector?: Selector): Version[] {
    const held = this.#table.matching(pattern, selector)
    const own = [...this.#writes.keys()].filter((path) => !isGlob(path) && matches(pattern, path))
    if (own.length + this.#globDeletes.length === 0) return held
    const paths = new Set([...held.map(({ path }) => path), ...own])
    return [...paths].flatMap((path) => this.get(path) ?? [])
  }

  #touch(path: string): void {
    this.#shown.delete(path)
    this.changed.add(path)
  }
}

function isAddition({ kind, refused }: ShownWrite): boolean {
  return kind === 'add' && refused === undefined
}

/** Shows a patch on a newer version: only the node can tell if that has set the same members. */
function patched(held: Version | undefined, { kind, data, refused }: ShownWrite) {
  if (kind !== 'patch' || refused || !held?.data) return undefined
  return { ...held, data: JSON.stringify(mergePatched(JSON.parse(held.data), data, false)) }
}

function areSame(a: readonly ShownWrite[] = [], b: readonly ShownWrite[] = []): boolean {
  if (a.length !== b.length) return false
  return a.every(
    ({ stamp, refused }, at) => stamp === b[at]!.stamp && refused?.code === b[at]!.refused?.code,
  )
}

/** Makes the version that a write leaves at its path; undefined if it changes nothing, as when `held` is newer. */
export function written(
  held: Version | undefined,
  { kind, path, stamp, data, refused }: ShownWrite,
  node: string,
  atMs: number,
): Version | undefined {
  if (held && stampOf(held) >= stamp) return undefined
  const before = held?.data ? held : undefined
  if (refused !== undefined && (before || kind !== 'set')) return undefined
  if (kind === 'delete') return deletion(path, stamp, node, atMs)
  if (kind !== 'set' && !before) return undefined
  const value =
    kind === 'set' ? data : mergePatched(JSON.parse(before!.data!), data, kind === 'add')
  const [created, updated] = before ? [before.created, stamp] : [stamp, 0n]
  return { path, created, updated, data: JSON.stringify(value), node, atMs }
}

/** Applies a merge patch (RFC 7396). If `adds` is true, numbers are added instead of replaced. */
function mergePatched(target: unknown, patch: unknown, adds: boolean): unknown {
  if (adds && typeof target === 'number') return +(target + Number(patch)).toFixed(9)
  if (!isObject(patch)) return patch
  const merged = new Map(Object.entries(isObject(target) ? target : {}))
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) merged.delete(name)
    else merged.set(name, mergePatched(merged.get(name), value, adds))
  }
  return Object.fromEntries(merged)
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
