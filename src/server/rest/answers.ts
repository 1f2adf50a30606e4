import { getHeapStatistics } from 'node:v8'
import { type Entry, entryJson } from '../../core/entry.ts'
import { findHidingScopes } from '../../state/rules/hidden-fields.ts'
import type { State } from '../../state/state.ts'
import { ClockCache } from '../../store/reads/cache.ts'
import type { Principal } from '../access/access.ts'
import { etagOf } from './conditions.ts'

/** The size limit of the response cache, in characters. Small responses take several bytes for each. */
const MAX_CHARACTERS = Math.min(8 * 1024 * 1024, getHeapStatistics().heap_size_limit / 128)

/** The serialised response for an entry. */
export interface Answer {
  readonly entry: Entry
  readonly etag: string
  readonly text: string
}

/** Caches the serialised responses for recently read entries, since serialising takes half the time of a read. */
export class Answers {
  readonly state: State
  readonly #cache = new ClockCache<Answer>(MAX_CHARACTERS)

  constructor(state: State) {
    this.state = state
  }

  /** Returns the response body and ETag for an entry, from the cache if the entry has not changed. */
  of(entry: Entry, by: Principal): Answer {
    const isShared = findHidingScopes(by, entry.path) === undefined
    const kept = isShared ? this.#cache.get(entry.path) : undefined
    if (kept?.entry === entry) return kept
    const answer = { entry, etag: etagOf(this.state.versionOf(entry, by)), text: entryJson(entry) }
    if (isShared) this.#cache.set(entry.path, answer, entry.path.length + answer.text.length)
    return answer
  }
}
