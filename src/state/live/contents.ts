import { type Entry, entryJson, MISSING_ENTRY_JSON } from '../../core/entry.ts'
import { EVERYTHING, matches } from '../../core/path.ts'
import type { Steps, Turns } from '../../core/turns.ts'
import { entryPatch, operation, removal } from './patch.ts'
import { Timeline } from '../reads/timeline.ts'

/** The new visible entry at each changed path; undefined if it was removed. */
export type Changes = ReadonlyMap<string, Entry | undefined>

/** The data of a live view. */
export interface Contents {
  /** Applies the read filters to changes, before {@link Contents.apply}. Absent without filters. */
  filtering?(changes: Changes): Steps<Changes>
  /**
   * Applies changes, and returns their JSON Patch operations: empty if nothing visible changed, undefined if
   * subscribers need a snapshot.
   */
  apply(changes: Changes): string[] | undefined
  /** Removes the entries that match the glob. False if nothing visible changed. */
  delete(glob: string): boolean
  /** The snapshot as JSON. */
  json(): string
  /** The current snapshot as JSON in parts, yielding to the event loop between them. */
  jsonInTurns(turns: Turns): Promise<string[]>
  /** The approximate length of the snapshot. */
  readonly characters: number
}

/** One entry, or its absence. */
export class EntryContents implements Contents {
  #entry: Entry | undefined

  constructor(entry: Entry | undefined) {
    this.#entry = entry
  }

  get characters(): number {
    return lengthOf(this.#entry)
  }

  apply(changes: Changes): string[] | undefined {
    const before = this.#entry
    // The view of one entry gets changes of that path only.
    const [after] = changes.values()
    this.#entry = after
    if (before !== undefined && after !== undefined) return entryPatch('', before, after)
    return before === after ? [] : undefined
  }

  delete(glob: string): boolean {
    if (this.#entry === undefined || !matches(glob, this.#entry.path)) return false
    this.#entry = undefined
    return true
  }

  json(): string {
    return this.#entry === undefined ? MISSING_ENTRY_JSON : entryJson(this.#entry)
  }

  jsonInTurns(): Promise<string[]> {
    return Promise.resolve([this.json()])
  }
}

/** The target size of one part of a long snapshot. */
const PART_CHARACTERS = 256 * 1024

/** The entries of a watched list, in order. */
export class ListContents implements Contents {
  readonly #timeline: Timeline
  #characters: number

  /** @param characters the sum of {@link lengthOf} over all entries */
  constructor(timeline: Timeline, characters = totalLength(timeline.copy())) {
    this.#timeline = timeline
    this.#characters = characters
  }

  get characters(): number {
    return this.#characters
  }

  apply(changes: Changes): string[] {
    const removed: Entry[] = []
    const added: Entry[] = []
    const replaced: { before: Entry; after: Entry }[] = []
    for (const [path, after] of changes) {
      const before = this.#timeline.get(path)
      this.#characters += lengthOf(after) - lengthOf(before)
      if (
        before !== undefined &&
        after !== undefined &&
        this.#timeline.isSamePlace(before, after)
      ) {
        replaced.push({ before, after })
        continue
      }
      if (before !== undefined) removed.push(before)
      if (after !== undefined) added.push(after)
    }
    const operations = this.#timeline.remove(removed).map((position) => removal(`/${position}`))
    for (const { entry, position } of this.#timeline.add(added)) {
      operations.push(operation('add', `/${position}`, entryJson(entry)))
    }
    for (const { before, after } of replaced) {
      this.#timeline.replace(after)
      operations.push(...entryPatch(`/${this.#timeline.position(after)}`, before, after))
    }
    return operations
  }

  delete(glob: string): boolean {
    if (glob === EVERYTHING) {
      this.#characters = 0
      return this.#timeline.clear()
    }
    const deleted = this.#timeline.drop(({ path }) => matches(glob, path))
    this.#characters -= totalLength(deleted)
    return deleted.length > 0
  }

  json(): string {
    return `[${this.#timeline.map(entryJson).join(',')}]`
  }

  async jsonInTurns(turns: Turns): Promise<string[]> {
    const entries = this.#timeline.copy()
    const parts: string[] = []
    let part: string[] = []
    let characters = 0
    for (let at = entries.length - 1; at >= 0; at--) {
      const json = entryJson(entries[at]!)
      part.push(json)
      characters += json.length
      if (characters < PART_CHARACTERS) continue
      parts.push(part.join(','))
      part = []
      characters = 0
      if (turns.isOver) await turns.next()
    }
    // Append the remainder to the last part, so that no part is short.
    if (part.length > 0) parts.push([...parts.splice(-1), ...part].join(','))
    return parts.map(
      (text, at) => `${at === 0 ? '[' : ','}${text}${at === parts.length - 1 ? ']' : ''}`,
    )
  }
}

/** The JSON overhead of an entry: member names, times and punctuation. */
const FRAME_CHARACTERS = 90

function totalLength(entries: readonly Entry[]): number {
  return entries.reduce((characters, entry) => characters + lengthOf(entry), 0)
}

/** The approximate length of an entry's JSON in a list. */
export function lengthOf(entry: Entry | undefined): number {
  if (entry === undefined) return 0
  const { path, data } = entry
  const indexLength = path.length - path.lastIndexOf('/') - 1
  return path.length + indexLength + data!.length + FRAME_CHARACTERS
}
