import type { DBAdapter } from 'better-auth'
import { messageOf } from '../../../core/errors.ts'
import type { FeatureNode } from '../../../server/feature.ts'
import { warnOperator } from '../../../server/log.ts'
import type { AccountsContext } from '../plugin.ts'
import type { Database } from './database/database.ts'
import { CHARGED_TO, type Row, TRANSIENT } from './database/tables.ts'
import { deleteTree } from './delete-tree.ts'
import { DepartedGuests } from './departed-guests.ts'
import { moveEntries } from './move-guest.ts'
import type { AccountOptions } from './options.ts'

const RETRY_MS = 60_000
const SWEEP_MS = 3_600_000
/** The time after which an unfinished `onDeleted` is reported, even if it has not failed. */
const OVERDUE_MS = 600_000
/** The time for which an unverified registration keeps its address. */
const PENDING_MS = 7 * 86_400_000
const ROWS_PER_COMMIT = 200

interface Parts {
  readonly node: FeatureNode
  readonly context: AccountsContext
  readonly database: Database
  readonly adapter: DBAdapter
  readonly onDeleted: AccountOptions['onDeleted']
}

/** Runs `onDeleted` until it has succeeded, and removes expired rows and departed guests. Of a shared store, only the leading server does. */
export class Cleaner {
  readonly #parts: Parts
  /** The time of the last failure of each deletion. */
  readonly #failedMs = new WeakMap<Row, number>()
  readonly #guests: DepartedGuests
  #leads = false
  #isWanted = false
  #sweptMs = -Infinity
  #running: Promise<void> | undefined
  #cancelTimer: (() => void) | undefined
  #unfollow: (() => void) | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.#guests = new DepartedGuests(parts.database, parts.context)
  }

  /** The markers of the deletions whose hook has yet to succeed. */
  get due(): Row[] {
    return [...this.#parts.database.tables.of('deleted').having('isDue', true)]
  }

  get stuck(): Row[] {
    const isOverdue = ({ deletedMs }: Row) => Date.now() - Number(deletedMs) > OVERDUE_MS
    return this.due.filter((marker) => this.#failedMs.has(marker) || isOverdue(marker))
  }

  start(): void {
    const { store } = this.#parts.context
    const follow = (leads: boolean): void => {
      this.#leads = leads
      this.wake()
    }
    if (store.lead) this.#unfollow = store.lead(follow)
    else follow(true)
  }

  wake(): void {
    this.#isWanted = true
    if (this.#leads) this.#running ??= this.#run()
  }

  async stop(): Promise<void> {
    this.#unfollow?.()
    this.#leads = false
    this.#cancelTimer?.()
    await this.#running
  }

  async #run(): Promise<void> {
    this.#cancelTimer?.()
    while (this.#isWanted && this.#leads) {
      this.#isWanted = false
      await this.#sweep().catch((error: unknown) =>
        this.#warn('expired sessions were not removed', error),
      )
      const emptied: Row[] = []
      for (const marker of this.due)
        if (this.#leads && (await this.#attempt(marker, () => this.#runHook(marker))))
          emptied.push(marker)
      // Files go after all hooks, since a team that was deleted with its last member may refer to theirs.
      for (const marker of emptied) await this.#attempt(marker, () => this.#finish(marker))
      await this.#guests
        .removeUnused(() => this.#leads)
        .catch((error: unknown) => this.#warn('departed guests were not removed', error))
    }
    this.#running = undefined
    if (this.#leads)
      this.#cancelTimer = this.#parts.context.env.setTimer(RETRY_MS, () => this.wake())
  }

  /** Runs a step of a deletion, unless one has just failed. Resolves to true if it succeeds. */
  async #attempt(marker: Row, step: () => Promise<void>): Promise<boolean> {
    const nowMs = this.#parts.context.env.monotonicMs()
    if (nowMs - (this.#failedMs.get(marker) ?? -Infinity) < RETRY_MS) return false
    try {
      await step()
      return true
    } catch (error) {
      this.#failedMs.set(marker, nowMs)
      const hook = `onDeleted.${String(marker['model'])}`
      this.#warn(`${hook} has failed for ${marker.id}, and will be repeated`, error)
      return false
    }
  }

  async #runHook({ id, model, linkedTo, movedPaths, keepsEntries }: Row): Promise<void> {
    const { node, onDeleted, context, database } = this.#parts
    const user = String(linkedTo)
    // The guest could write until their deletion.
    if (movedPaths && database.tables.get('user', user)) {
      const [staying] = await moveEntries(node, { guest: id, user, paths: movedPaths as string[] })
      if (staying !== undefined)
        throw new Error(
          `the guest's entry '${staying}' was not moved, since user ${user} has another one there, and a read filter hides some of it; merge and delete it, best in onLinkAccount before moveGuest`,
        )
    }
    // Release 0.8.0 has stored this flag for a guest whose entries no hook has moved.
    if (!keepsEntries)
      await onDeleted?.[model as 'user' | 'organization']?.(id, {
        deleteTree: (path) => deleteTree(node, path),
      })
    if (model === 'user') await context.forgetDevicesOf(id)
  }

  async #finish(marker: Row): Promise<void> {
    const { id, model, linkedTo } = marker
    const { database, context } = this.#parts
    // A linked guest's device may have yet to send the writes that refer to their uploads.
    if (model === 'user' && !linkedTo) await context.collectFilesOf(id)
    const finished = { id, model, linkedTo, [CHARGED_TO]: marker[CHARGED_TO] }
    await database.transact((draft) => draft.put('deleted', id, finished))
  }

  async #sweep(): Promise<void> {
    const { database, adapter, context } = this.#parts
    if (context.env.monotonicMs() - this.#sweptMs < SWEEP_MS) return
    this.#sweptMs = context.env.monotonicMs()
    const olderThan = (field: string, ageMs: number) =>
      ({ field, operator: 'lt', value: new Date(Date.now() - ageMs).toISOString() }) as const
    for (const model of [...TRANSIENT, 'user']) {
      const expired =
        model === 'user'
          ? [
              { field: 'isPending', value: true },
              { field: 'emailVerified', value: false },
              olderThan('updatedAt', PENDING_MS),
            ]
          : [olderThan('expiresAt', 0)]
      const ids = await database.transact((draft) => draft.find(model, expired).map(({ id }) => id))
      while (ids.length > 0 && this.#leads) {
        const where = [
          ...expired,
          { field: 'id', operator: 'in' as const, value: ids.splice(0, ROWS_PER_COMMIT) },
        ]
        // Better Auth's schema lacks the invite links.
        if (model !== 'inviteLink') await adapter.deleteMany({ model, where })
        else
          await database.transact((draft) =>
            draft.find(model, where).forEach(({ id }) => draft.put(model, id, undefined)),
          )
      }
    }
  }

  #warn(what: string, error: unknown): void {
    warnOperator(this.#parts.context.options.logger, { err: error }, `${what}: ${messageOf(error)}`)
  }
}
