import type { Entry } from '../../core/entry.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import type { Position, Query } from '../../core/query/query.ts'
import { Timeline } from '../reads/timeline.ts'
import { type Changes, type Compared, ListContents, ReloadNeeded } from './contents.ts'

/** The result of a live query, with spare entries beyond its limit. Throws {@link ReloadNeeded} if they run out. */
export class Window extends ListContents {
  readonly #query: Query
  /** The query's results, plus spare entries beyond its limit to refill the list. At most `#capacity` in all. */
  readonly #held: Timeline
  readonly #capacity: number
  /** The sort position of the last match held in memory; undefined if all matches are held. */
  #last: Position | undefined

  /**
   * @param held the query's matching entries in sorted order, each as returned by {@link admitted}
   */
  constructor(query: Query, held: Timeline, capacity = Infinity, last?: Position) {
    super(visiblePart(query, held))
    this.#query = query
    this.#held = held
    this.#capacity = capacity
    this.#last = last
  }

  get spareCharacters(): number {
    return this.#held.characters - this.characters
  }

  override apply(changes: Changes, compared?: Compared): string[] {
    const { limit, compare } = this.#query
    const taken = new Map<string, Entry | undefined>()
    for (const [path, after] of changes) {
      const entry = after && admitted(this.#query, after)
      taken.set(path, entry && this.#last && compare(entry, this.#last) > 0 ? undefined : entry)
    }
    return super.apply(limit === Infinity ? taken : this.#shift(taken), compared)
  }

  override delete(glob: string): boolean {
    if (this.#held.drop(glob).length === 0) return false
    this.#assertFilled()
    this.timeline = visiblePart(this.#query, this.#held)
    return true
  }

  /** Applies changes to the matches held in memory. Returns the changes within the query's limit. */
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
      if (shown !== this.timeline.get(path)) visible.set(path, shown)
    }
    if (held.size > this.#capacity) {
      const [last, ...surplus] = held.slice(this.#capacity - 1)
      held.remove(surplus)
      this.#last = last
    }
    return visible
  }

  #assertFilled(): void {
    if (this.#last !== undefined && this.#held.size < this.#query.limit) throw new ReloadNeeded()
  }
}

function visiblePart({ limit, compare }: Query, held: Timeline): Timeline {
  return limit === Infinity ? held : new Timeline(held.slice(0, limit), compare)
}

/** Returns the entry with the query's sort key added; undefined if the entry does not match the query. */
export function admitted(query: Query, entry: Entry): (Entry & Position) | undefined {
  const fields = fieldsOf(entry)
  if (!query.accepts(entry, fields)) return undefined
  if (query.options.orderBy === undefined && !query.isRanked) return entry
  return Object.assign({}, entry, query.placeOf(entry, fields))
}
