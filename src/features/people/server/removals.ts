import { listed } from '../../../core/fleet/words.ts'
import { serial } from '../../../core/serial.ts'
import { type Logger, warnOperator } from '../../../server/log.ts'
import { SECRET_NOTES } from '../../../store/layout.ts'
import type { Store } from '../../../store/store.ts'
import { noted, noteOf } from '../notes.ts'

const NOTE = `${SECRET_NOTES}people/ids`

const MAX_REMOVED_IDS = 10_000

interface KnownIds {
  readonly current: readonly string[]
  /** Oldest first. */
  readonly removed: readonly string[]
}

/**
 * Warns when a removed user's id is back in the token file. The ids are kept in the store, since the file and its state
 * may both have been restored, or edited by hand.
 */
export class Removals {
  readonly #store: Store
  readonly #logger: Logger | undefined
  readonly #inTurn = serial()

  constructor(store: Store, logger: Logger | undefined) {
    this.#store = store
    this.#logger = logger
  }

  /** Compares the ids of the token file with those that it had before. */
  check(current: readonly string[]): Promise<void> {
    return this.#inTurn(async () => {
      const known = (await noted<KnownIds>(this.#store, NOTE)) ?? { current: [], removed: [] }
      const ids = new Set(current)
      if (ids.size === known.current.length && known.current.every((id) => ids.has(id))) return
      const returned = known.removed.filter((id) => ids.has(id))
      if (returned.length > 0) {
        const message = `the token file lists removed users again, with access to their old data: ${listed(returned)}; if it was restored, repeat the removals, and if a name is now somebody else's, give that user a new 'id'`
        warnOperator(this.#logger, { ids: returned }, message)
      }
      const removed = [...known.removed, ...known.current]
        .filter((id) => !ids.has(id))
        .slice(-MAX_REMOVED_IDS)
      await this.#store.saveNotes([noteOf(NOTE, { current, removed })], 'any server')
    })
  }
}
