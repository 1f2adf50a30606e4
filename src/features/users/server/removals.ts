import type { Env } from '../../../core/env.ts'
import { listed } from '../../../core/fleet/format.ts'
import { serial } from '../../../core/serial.ts'
import { TimeSlice } from '../../../core/time-slice.ts'
import { type Logger, warnOperator } from '../../../server/log.ts'
import { feedPages } from '../../../store/reading.ts'
import { RECORD } from '../../../store/records.ts'
import type { Store } from '../../../store/store.ts'
import { readRecord, recordOf } from '../records.ts'

const MAX_REMOVED_IDS = 10_000

const MAX_AUTHORS = 100_000
const PAGE_CHANGES = 1000

interface KnownIds {
  readonly current: readonly string[]
  /** Oldest first. */
  readonly removed: readonly string[]
  /** True once `removed` includes the authors of the entries that are older than this metadata record. */
  readonly hasAuthors?: boolean
}

/**
 * Warns when a removed user's id is back in the token file. The ids are kept in the store, since the file and its state
 * may both have been restored, or edited by hand.
 */
export class Removals {
  readonly #store: Store
  readonly #logger: Logger | undefined
  readonly #inTurn = serial()
  readonly #env: Env
  #isStopped = false

  constructor(store: Store, env: Env, logger: Logger | undefined) {
    this.#store = store
    this.#env = env
    this.#logger = logger
  }

  /** Compares the ids of the token file with those that it had before. */
  check(current: readonly string[]): Promise<void> {
    return this.#inTurn(async () => {
      const known = await this.#known()
      const ids = new Set(current)
      if (ids.size === known.current.length && known.current.every((id) => ids.has(id))) return
      const returned = known.removed.filter((id) => ids.has(id))
      if (returned.length > 0) {
        const message = `the token file lists removed users again, with access to their old data: ${listed(returned)}; if it was restored, repeat the removals, and if a name is now somebody else's, give that user a new 'id'`
        warnOperator(this.#logger, { ids: returned }, message)
      }
      const removed = [...known.removed, ...known.current].filter((id) => !ids.has(id))
      await this.#save({ ...known, current, removed })
    })
  }

  /**
   * Counts the authors of stored entries as removed users, unless they are listed. Release 0.3.0 and backups have no
   * other record of who has left. This reads a store once in its life.
   */
  addAuthors(tokenNames: readonly string[]): Promise<void> {
    return this.#inTurn(async () => {
      if ((await this.#known()).hasAuthors) return
      const authors = await this.#authors()
      if (this.#isStopped) return
      // Another server of the store may have changed the metadata record meanwhile.
      const { current, removed } = await this.#known()
      for (const id of [...current, ...removed, ...tokenNames]) authors.delete(id)
      await this.#save({ current, removed: [...authors, ...removed], hasAuthors: true })
    })
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#inTurn(() => Promise.resolve())
  }

  async #authors(): Promise<Set<string>> {
    const authors = new Set<string>()
    const slice = new TimeSlice(this.#env)
    for await (const { changes } of feedPages(this.#store, 0, PAGE_CHANGES)) {
      await slice.each(changes, ({ entry }) => entry.by && authors.add(entry.by))
      if (authors.size >= MAX_AUTHORS || this.#isStopped) break
    }
    return authors
  }

  async #known(): Promise<KnownIds> {
    return (await readRecord<KnownIds>(this.#store, RECORD.userIds)) ?? { current: [], removed: [] }
  }

  async #save(known: KnownIds): Promise<void> {
    const removed = known.removed.slice(-MAX_REMOVED_IDS)
    await this.#store.saveNotes([recordOf(RECORD.userIds, { ...known, removed })])
  }
}
