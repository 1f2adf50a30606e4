import type { Entry } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import type { Place, Query } from '../../core/query/query.ts'
import type { Turns } from '../../core/turns.ts'
import { Timeline } from '../reads/timeline.ts'
import { type Changes, type Contents, ListContents } from './contents.ts'

/** Thrown when a window has lost more entries than its reserve held. Its visible list is unchanged. */
export class WindowDrained extends Error {}

/** The extent of the entries that a window holds. */
export interface Extent {
  /** The most entries to hold, including the reserve. */
  readonly capacity: number
  /** The window holds all matching entries up to this place; undefined if it holds the whole result. */
  readonly last: Place | undefined
}

/** The result of a watched query. A reserve of entries beyond the limit replaces entries that leave the list. */
export class Window implements Contents {
  readonly #query: Query
  readonly #capacity: number
  readonly #held: Timeline
  #last: Place | undefined
  #shown!: Timeline
  #list!: ListContents

  /** @param held results of {@link admitted}, in the order of the query */
  constructor(query: Query, held: Timeline, { capacity, last }: Extent) {
    this.#query = query
    this.#held = held
    this.#capacity = capacity
    this.#last = last
    this.#rebuildList()
  }

  get characters(): number {
    return this.#list.characters
  }

  /** @throws WindowDrained */
  apply(changes: Changes): string[] {
    const { limit, compare } = this.#query
    const taken = new Map<string, Entry | undefined>()
    for (const [path, after] of changes) {
      const entry = after && admitted(this.#query, after)
      taken.set(path, entry && this.#last && compare(entry, this.#last) > 0 ? undefined : entry)
    }
    return this.#list.apply(limit === Infinity ? taken : this.#shift(taken))
  }

  /** @throws WindowDrained */
  delete(glob: string): boolean {
    if (this.#held.drop(({ path }) => matches(glob, path)).length === 0) return false
    this.#assertFilled()
    this.#rebuildList()
    return true
  }

  json(): string {
    return this.#list.json()
  }

  jsonInTurns(turns: Turns): Promise<string[]> {
    return this.#list.jsonInTurns(turns)
  }

  /**
   * Applies changes to the held entries.
   * @returns the changes within the limit
   */
  #shift(changes: Changes): Changes {
    const held = this.#held
    const { limit } = this.#query
    held.remove([...changes.keys()].flatMap((path) => held.get(path) ?? []))
    held.add([...changes.values()].filter((entry) => entry !== undefined))
    this.#assertFilled()
    // Each change moves the other entries by one position at most.
    const nearLimit = held.slice(limit - changes.size, limit + changes.size)
    const visible = new Map<string, Entry | undefined>()
    for (const path of [...changes.keys(), ...nearLimit.map((entry) => entry.path)]) {
      const entry = held.get(path)
      const shown = entry !== undefined && held.position(entry) < limit ? entry : undefined
      if (shown !== this.#shown.get(path)) visible.set(path, shown)
    }
    if (held.size > this.#capacity) {
      const [last, ...surplus] = held.slice(this.#capacity - 1, held.size)
      held.remove(surplus)
      this.#last = last
    }
    return visible
  }

  #assertFilled(): void {
    if (this.#last !== undefined && this.#held.size < this.#query.limit) throw new WindowDrained()
  }

  #rebuildList(): void {
    const { limit, compare } = this.#query
    this.#shown =
      limit === Infinity ? this.#held : new Timeline(this.#held.slice(0, limit), compare)
    this.#list = new ListContents(this.#shown)
  }
}

/** The entry with its place in the order of the query; undefined if it does not belong to the list. */
export function admitted(query: Query, entry: Entry): (Entry & Place) | undefined {
  const fields = fieldsOf(entry)
  if (!query.accepts(entry, fields)) return undefined
  return query.options.orderBy === undefined ? entry : { ...entry, ...query.placeOf(entry, fields) }
}
