import { compare, type Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { type Author, withAuthor } from '../../core/author.ts'
import {
  additionsIn,
  lastWriteIn,
  memberChangesIn,
  newEditIn,
  type Stamped,
} from '../../core/members/members.ts'
import { assertPattern, isGlob } from '../../core/path.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { HistoryStore } from '../../store/history.ts'
import type { HistoryPage } from '../../store/store.ts'
import type { Rules } from '../rules/rules.ts'

export interface HistoryOptions {
  /** The most versions to return, from 1 to 1,000. Default 100. */
  readonly limit?: number
  /** The cursor for paging: `next` of the previous page. Default: start at the newest version. */
  readonly before?: number
}

/** Names versions and their writers, as the answers to writes do. */
interface Versions {
  of(entry: Entry): string
  writerOf(entry: Entry): string
  shownOrigin(origin: string): string
}

/** A current or earlier version of a path. */
export interface PathVersion {
  /** The version id, as reads report it and {@link State.restore} takes it. */
  readonly version: string
  /**
   * The state of the version. `current` is stored now. `superseded` was replaced by a later write. `overruled` lost to
   * a concurrent write, and may never have been current on this node.
   */
  readonly kind: 'current' | 'superseded' | 'overruled'
  /** The entry as of this version. Its `data` is null if this version is a delete. */
  readonly entry: Entry
  /**
   * The id of the node that accepted the write. An offline client appears as `client.` followed by digits. Empty if the
   * write came over the legacy pivot HTTP protocol.
   */
  readonly writer: string
  /** The time when this node added the version to its history, in Unix nanoseconds; undefined if still current. */
  readonly keptAt: bigint | undefined
  /** The JSON fields changed by patches or increments since the entry was last written whole; absent if none. */
  readonly members?: readonly MemberChange[]
}

/** The newest assignment of one member of an entry's data, or the newest addition since. */
export interface MemberChange extends Author {
  readonly name: string
  readonly change: 'set' | 'added' | 'removed'
  /** The time at which this JSON member last changed, in nanoseconds since the Unix epoch. */
  readonly updated: bigint
  /** The id of the node that made the change, or `client.<digits>` for an offline client. */
  readonly origin: string
}

/** An addition to a count. */
export interface Addition extends Omit<MemberChange, 'change'> {
  /** The amount, as the JSON text of a number. */
  readonly amount: string
}

/** A page of a path's version history. The version most recently added to the history comes first. */
export interface PathVersions {
  readonly versions: readonly PathVersion[]
  /** On the first page: the additions that nodes accepted last, newest first; at most `limit`. Absent if none. */
  readonly additions?: readonly Addition[]
  /** The value for the option `before` that reads the next page; absent on the last page. */
  readonly next?: number
}

const DEFAULT_PAGE = 100
const MAX_HISTORY_PAGE = 1000

const VERSION = /^[0-9a-f]{24}$/

/** Reads earlier versions of paths, through the read filters. */
export class HistoryReader {
  readonly #store: EntryStore & HistoryStore
  readonly #rules: Rules
  readonly #versions: Versions
  /** The stored version of each one that a read filter has changed. */
  readonly #stored = new WeakMap<Entry, Entry>()
  readonly #clearHooks: ((pattern: string) => Promise<void>)[] = []

  constructor(store: EntryStore & HistoryStore, rules: Rules, versions: Versions) {
    this.#store = store
    this.#rules = rules
    this.#versions = versions
  }

  async read(path: string, options: HistoryOptions = {}): Promise<PathVersions> {
    const { limit = DEFAULT_PAGE, before } = options
    assertPattern(path)
    if (isGlob(path)) throw skerryError('PATH_INVALID', path, 'a glob names many; name one of them')
    assertWhole('limit', limit, 1, MAX_HISTORY_PAGE)
    if (before !== undefined) assertWhole('before', before, 0, Number.MAX_SAFE_INTEGER)
    const [rules, store] = [this.#rules, this.#store]
    rules.assertOpen(path, 'read')
    if (store.history === undefined) throw skerryError('HISTORY_UNAVAILABLE')
    if (rules.delaysReads) await rules.beforeRead(path)
    const range = before === undefined ? { limit } : { limit, before }
    const page = await store.history(path, range)
    const versions = await this.#shown(path, page, before === undefined)
    if (versions === undefined) return { versions: [] }
    const additions =
      versions[0]?.kind === 'current' ? this.#additions(versions[0].entry, limit) : []
    return {
      versions,
      ...(additions.length > 0 && { additions }),
      ...(page.next !== undefined && { next: page.next }),
    }
  }

  /**
   * The JSON text that was stored in a version.
   * @throws SKERRY_VERSION_UNKNOWN, SKERRY_VERSION_DELETED
   */
  async dataOf(path: string, version: string): Promise<string> {
    if (!VERSION.test(version)) throw skerryError('VERSION_UNKNOWN', path, version)
    let deleted = false
    let before: number | undefined
    do {
      const options = { limit: MAX_HISTORY_PAGE, ...(before !== undefined && { before }) }
      const page = await this.read(path, options)
      for (const { entry } of page.versions.filter((each) => each.version === version)) {
        // An eviction has the same version id as the entry that it deleted.
        const { data } = this.#stored.get(entry) ?? entry
        if (data !== null) return data
        deleted = true
      }
      before = page.next
    } while (before !== undefined)
    throw skerryError(deleted ? 'VERSION_DELETED' : 'VERSION_UNKNOWN', path, version)
  }

  /** Registers a callback to run when history is cleared, so that a feature can delete its copies of old values. */
  onClear(clear: (pattern: string) => Promise<void>): void {
    this.#clearHooks.push(clear)
  }

  async clear(pattern: string): Promise<number> {
    assertPattern(pattern)
    if (this.#store.clearHistory === undefined) throw skerryError('HISTORY_UNAVAILABLE')
    const count = await this.#store.clearHistory(pattern)
    for (const clear of this.#clearHooks) await clear(pattern)
    return count
  }

  /**
   * Applies the read filters to a page of a path's history. Returns undefined if they hide the current version. If they
   * hide every value on the page, its deletes are hidden too.
   */
  async #shown(
    path: string,
    { current, versions, next }: HistoryPage,
    first: boolean,
  ): Promise<PathVersion[] | undefined> {
    const reader = this.#rules.reader(path)
    const show = async (entry: Entry): Promise<Entry | undefined> => {
      const [shown] = entry.data === null || !reader ? [entry] : await reader.all([entry])
      if (shown && shown !== entry) this.#stored.set(shown, entry)
      return shown
    }
    const present = current && (await show(current))
    if (current !== undefined && present === undefined) return undefined
    const shown: PathVersion[] = []
    const hasMore = next !== undefined && (versions.at(-1)?.entry ?? current)?.members !== undefined
    const more = hasMore ? await this.#store.history!(path, { limit: 1, before: next }) : undefined
    const all = [...versions, ...(more?.versions ?? [])]
    const replacedAt = (from: number) =>
      all.find(({ kind }, at) => at >= from && kind === 'superseded')?.entry
    for (const [at, kept] of versions.entries()) {
      const visible = await show(kept.entry)
      const before =
        kept.entry.members && kept.kind === 'superseded' ? replacedAt(at + 1) : undefined
      if (visible !== undefined) shown.push(this.#version(visible, kept, before))
    }
    if (first && present !== undefined)
      shown.unshift(this.#version(present, { kind: 'current', keptAt: undefined }, replacedAt(0)))
    const isVisible = reader === undefined || shown.some(({ entry }) => entry.data !== null)
    return isVisible ? shown : []
  }

  /** @param before the version that it has replaced, if that is known */
  #version(
    entry: Entry,
    { kind, keptAt }: Pick<PathVersion, 'kind' | 'keptAt'>,
    before?: Entry,
  ): PathVersion {
    const stored = this.#stored.get(entry) ?? entry
    const version = this.#versions.of(stored)
    if (stored.members === undefined)
      return { version, kind, entry, writer: this.#versions.writerOf(stored), keptAt }
    // An edit that arrives late is not the last write of its version, but it is what has made that version.
    const edit = before && entry.data !== null ? newEditIn(stored, before) : undefined
    const writer = edit
      ? this.#versions.shownOrigin(edit.author.origin)
      : this.#versions.writerOf(stored)
    const members = entry.data === null ? [] : this.#members(stored, entry)
    const signed =
      edit && edit.stamp !== lastWriteIn(stored).stamp ? this.#signed(entry, edit.author) : entry
    return { version, kind, entry: signed, writer, keptAt, ...(members.length > 0 && { members }) }
  }

  #signed(entry: Entry, author: Stamped['author']): Entry {
    const { path, created, updated, origin, data } = entry
    const signed = withAuthor({ path, created, updated, origin, data }, author)
    this.#stored.set(signed, this.#stored.get(entry) ?? entry)
    return signed
  }

  /** Lists the latest additions of a version. Omits those to members that a read filter hides or changes. */
  #additions(shown: Entry, limit: number): Addition[] {
    return additionsIn(this.#stored.get(shown) ?? shown, limit, this.#filtered(shown))
      .map(({ name, amount, ...write }) => ({ name, amount, ...this.#written(write) }))
      .sort((a, b) => compare(b.updated, a.updated))
  }

  /** Lists the latest changes to each JSON field of a version. Omits the fields that a read filter hides. */
  #members(stored: Entry, shown: Entry): MemberChange[] {
    return memberChangesIn(stored, this.#filtered(shown)).map(({ name, change, ...write }) => {
      return { name, change, ...this.#written(write) }
    })
  }

  /** Returns the data that readers see, if a read filter applies. */
  #filtered({ path, data }: Entry): string | undefined {
    return this.#rules.reader(path) && (data ?? '{}')
  }

  #written({ stamp, author }: Stamped) {
    return withAuthor({ updated: stamp, origin: this.#versions.shownOrigin(author.origin) }, author)
  }
}

function assertWhole(name: string, value: number, least: number, most: number): void {
  if (Number.isInteger(value) && value >= least && value <= most) return
  throw skerryError('RANGE_INVALID', name, value, `use a whole number from ${least} to ${most}`)
}
