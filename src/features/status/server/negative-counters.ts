import type { Entry } from '../../../core/entry.ts'
import { countedKeys, dotted, FieldTree, versionIn } from '../../../core/merge/merge.ts'
import type { Commit } from '../../../store/store.ts'
import type { Logger } from '../../../server/log.ts'

/** Limit on the paths listed as having a negative counter; the most recently changed are kept. */
const MAX_NAMED = 20

/** A counter in an entry whose increments and decrements sum to less than 0. */
export interface NegativeCount {
  readonly path: string
  readonly member: string
  readonly value: number
}

/**
 * Reports counters that have dropped below 0. That can't be prevented while nodes are disconnected: two nodes may each
 * subtract the last unit.
 */
export class NegativeCounters {
  readonly #logger: Logger
  readonly #named = new Map<string, readonly NegativeCount[]>()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** The counters found to be below 0, the most recently changed first. */
  get named(): NegativeCount[] {
    return [...this.#named.values()].reverse().flat()
  }

  follow({ changes }: Commit): void {
    for (const { entry, before, after } of changes) {
      if (this.#named.size > 0) this.#named.delete(entry.path)
      if (after?.members !== undefined) this.#note(after, before)
    }
  }

  #note(after: Entry, before: Entry | undefined): void {
    // Look for a minus sign first, since splitting long data would lengthen its commit.
    const keys = after.data!.includes('-') ? countedKeys(versionIn(after)) : []
    const counts = negativeCounts(after, keys)
    if (counts.length === 0) return
    this.#named.set(after.path, counts)
    if (this.#named.size > MAX_NAMED) this.#named.delete(this.#named.keys().next().value!)
    const earlier = new Set(before && negativeCounts(before, keys).map(({ member }) => member))
    const fallen = counts.find(({ member }) => !earlier.has(member))
    if (fallen !== undefined) this.#logger.warn({ ...fallen }, 'a count has fallen below 0')
  }
}

function negativeCounts({ path, data }: Entry, keys: readonly string[]): NegativeCount[] {
  if (keys.length === 0) return []
  const values = new FieldTree(data)
  const counts = keys.map((key) => ({ path, member: dotted(key), value: Number(values.get(key)) }))
  return counts.filter(({ value }) => value < 0)
}
