import { doubtfulCounts } from '../../../core/members/members.ts'
import type { Logger } from '../../../server/log.ts'
import type { Change, Commit } from '../../../store/store.ts'

/** The most entries that are listed; the most recently changed stay. */
const MAX_NAMED = 100

/** A count that may be wrong, since writes to it have met beyond the horizon. A stocktake ends that. */
export interface DoubtfulCount {
  readonly path: string
  readonly member: string
}

/** Reports the counts that are in doubt. */
export class Doubts {
  readonly #logger: Logger
  readonly #named = new Map<string, readonly DoubtfulCount[]>()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  get named(): DoubtfulCount[] {
    return [...this.#named.values()].reverse().flat()
  }

  follow({ changes }: Commit): void {
    const latest = new Map<string, Change['after']>()
    for (const { entry, before, after } of changes)
      if (after?.members ?? before?.members) latest.set(entry.path, after)
    for (const [path, after] of latest) {
      const members = after?.members ? doubtfulCounts(after) : []
      const wasNamed = this.#named.delete(path)
      if (members.length === 0) {
        if (wasNamed) this.#logger.info({ path }, 'a count is no longer in doubt')
        continue
      }
      if (!wasNamed)
        this.#logger.warn({ path, members }, 'a count is in doubt; take stock if that lasts')
      this.#named.set(
        path,
        members.map((member) => ({ path, member })),
      )
      if (this.#named.size > MAX_NAMED) this.#named.delete(this.#named.keys().next().value!)
    }
  }
}
