import type { Job } from '../../core/backlog.ts'
import { type Entry, entryJson, MISSING_ENTRY_JSON } from '../../core/entry.ts'
import { EVERYTHING, matches } from '../../core/path.ts'
import { lengthOf, Timeline } from '../reads/timeline.ts'
import { type Difference, differencesOf, entryPatch, operation, removal } from './patch.ts'

/** The size of the chunks in which a long list is sent to a subscriber. */
const PART_CHARACTERS = 256 * 1024

/** Data shorter than this is replaced whole, since a diff would save little. */
const SMALL_DATA = 256

/** The most JSON Patch operations from diffs for one commit. Further entries are sent whole. */
const MAX_DIFFERENCES = 40_000

/** The new visible entry at each changed path; undefined if the entry was removed. */
export type Changes = ReadonlyMap<string, Entry | undefined>

/** The diffs of changed entries, by path. An entry without a diff is sent whole. */
export type Compared = ReadonlyMap<string, readonly Difference[]> | undefined

/** Diffs each changed entry against its old version, for {@link Contents.apply}. */
export function* comparingEntries(contents: Contents, changes: Changes): Job<Compared> {
  let compared: Map<string, Difference[]> | undefined
  let room = MAX_DIFFERENCES
  for (const [path, after] of changes) {
    const before = after && after.data!.length >= SMALL_DATA ? contents.get(path) : undefined
    if (before === undefined || before.data === after!.data) continue
    const differences = differencesOf(before.data!, after!.data!)
    if ((room -= differences.length) < 0) break
    yield void (compared ??= new Map()).set(path, differences)
  }
  return compared
}

/** Signals that a live view lacks the entries to apply a change, and must be read from the store again. */
export class ReloadNeeded extends Error {}

export interface Contents {
  /** The approximate length of the watched data as JSON text, in characters. */
  readonly characters: number
  /** The length of the entries that are in memory, but not shown. Default 0. */
  readonly spareCharacters?: number
  /** The memory that the shown entries take, in characters. Default: their length. */
  readonly heldCharacters?: number
  get(path: string): Entry | undefined
  /**
   * Applies a non-empty set of changes to the watched data.
   * @returns the resulting JSON Patch operations: empty if nothing visible changed, undefined if subscribers need a
   * snapshot
   */
  apply(changes: Changes, compared?: Compared): string[] | undefined
  /** Removes the entries that match the glob. Returns false if nothing visible changed. */
  delete(glob: string): boolean
  /** Serializes the watched data as it was when the generator started. Returns the pieces of one JSON text. */
  json(): Job<string[]>
}

/** The data of a watched path: one entry, or none. */
export class EntryContents implements Contents {
  #entry: Entry | undefined

  constructor(entry: Entry | undefined) {
    this.#entry = entry
  }

  get characters(): number {
    return lengthOf(this.#entry)
  }

  get(): Entry | undefined {
    return this.#entry
  }

  apply(changes: Changes, compared?: Compared): string[] | undefined {
    const before = this.#entry
    // The view of one entry gets changes of that path only.
    const [after] = changes.values()
    this.#entry = after
    if (before && after) return entryPatch('', before, after, compared?.get(after.path))
    return before === after ? [] : undefined
  }

  delete(glob: string): boolean {
    if (this.#entry === undefined || !matches(glob, this.#entry.path)) return false
    this.#entry = undefined
    return true
  }

  *json(): Job<string[]> {
    return [this.#entry === undefined ? MISSING_ENTRY_JSON : entryJson(this.#entry)]
  }
}

/** The entries of a watched list, in order. */
export class ListContents implements Contents {
  protected timeline: Timeline

  constructor(timeline: Timeline) {
    this.timeline = timeline
  }

  get characters(): number {
    return this.timeline.characters
  }

  get(path: string): Entry | undefined {
    return this.timeline.get(path)
  }

  apply(changes: Changes, compared?: Compared): string[] {
    const { timeline } = this
    const removed: Entry[] = []
    const added: Entry[] = []
    const replaced: { before: Entry; after: Entry }[] = []
    for (const [path, after] of changes) {
      const before = timeline.get(path)
      if (before && after && timeline.order(before, after) === 0) {
        replaced.push({ before, after })
        continue
      }
      if (before !== undefined) removed.push(before)
      if (after !== undefined) added.push(after)
    }
    const operations = timeline.remove(removed).map((position) => removal(`/${position}`))
    for (const { entry, position } of timeline.add(added)) {
      operations.push(operation('add', `/${position}`, entryJson(entry)))
    }
    for (const { before, after } of replaced) {
      timeline.replace(after)
      const pointer = `/${timeline.position(after)}`
      operations.push(...entryPatch(pointer, before, after, compared?.get(after.path)))
    }
    return operations
  }

  delete(glob: string): boolean {
    const { size } = this.timeline
    if (glob === EVERYTHING) this.timeline = new Timeline([])
    else this.timeline.drop(glob)
    return this.timeline.size < size
  }

  *json(): Job<string[]> {
    const parts: string[] = []
    let part: string[] = []
    let characters = 0
    for (const entry of this.timeline.slice()) {
      const json = entryJson(entry)
      part.push(json)
      characters += json.length
      if (characters < PART_CHARACTERS) continue
      parts.push(part.join(','))
      part = []
      characters = 0
      yield
    }
    // Append the remainder to the last part, so that no part is short.
    parts.push([...parts.splice(-1), ...part].join(','))
    return parts.map(
      (text, at) => `${at === 0 ? '[' : ','}${text}${at === parts.length - 1 ? ']' : ''}`,
    )
  }
}
