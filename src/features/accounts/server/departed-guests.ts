import type { Entry } from '../../../core/entry.ts'
import { EVERYTHING } from '../../../core/path.ts'
import { TimeSlice } from '../../../core/time-slice.ts'
import type { AccountsContext } from '../plugin.ts'
import type { Database } from './database/database.ts'
import { hasExpired, type Row, type Tables } from './database/tables.ts'
import { SUSPENSIONS } from './suspensions.ts'

/** The least time between two searches, each of which reads all entries. */
const SEARCH_MS = 86_400_000

/** A new guest gets their session in a later commit. */
const ARRIVAL_MS = 60_000

const GUESTS_PER_COMMIT = 200

/** The ids that Better Auth makes. The search can't tell any other in a text, so its guest stays. */
const ID = /^[A-Za-z0-9]{32}$/
const ID_LENGTH = 32
const RUNS_WITH_IDS = /[A-Za-z0-9]{32,64}/g

/** The addresses that Better Auth makes up. In the data of 0.8.0, a guest who got a real one is still flagged. */
const PLACEHOLDER = /^temp[-@]|\.invalid$/

/** The tables of plugins by whose rows a user signs in. */
const CREDENTIALS = ['account', 'passkey', 'walletAddress']

export function findDepartedGuests(tables: Tables): Row[] {
  return [...tables.of('user').having('isAnonymous', true)].filter((row) =>
    hasDeparted(tables, row),
  )
}

/** True for a guest who has no session, and no way to get one. */
function hasDeparted(tables: Tables, guest: Row): boolean {
  const { id, isAnonymous, emailVerified, phoneNumber } = guest
  if (!isAnonymous || emailVerified || phoneNumber) return false
  if (![...tables.of('session').having('userId', id)].every(hasExpired)) return false
  return CREDENTIALS.every((model) => tables.of(model).having('userId', id).size === 0)
}

/**
 * Removes the guests who can't return and have left nothing. That leaves no marker and runs no hook: after a restore,
 * their devices may have the only copy of their entries, and would erase it.
 */
export class DepartedGuests {
  readonly #database: Database
  readonly #context: AccountsContext
  /** The guests who had an entry or a file at the last search. They alone are no reason for another. */
  #staying = new Set<string>()
  #dueMs = -Infinity

  constructor(database: Database, context: AccountsContext) {
    this.#database = database
    this.#context = context
  }

  /** @param goesOn returns false to end the work early */
  async removeUnused(goesOn: () => boolean): Promise<void> {
    const { env, store } = this.#context
    if (env.monotonicMs() < this.#dueMs) return
    this.#dueMs = env.monotonicMs() + SEARCH_MS
    await store.catchUp?.()
    const { tables } = this.#database
    const guests = findDepartedGuests(tables)
      .filter((guest) => this.#isRemovable(guest))
      .map(({ id }) => id)
    if (guests.every((id) => this.#staying.has(id))) return
    const unused = await this.#findUnused(guests, goesOn)
    this.#staying = new Set(guests.filter((id) => !unused.has(id)))
    for (const rest = [...unused]; rest.length > 0 && goesOn();)
      await this.#remove(rest.splice(0, GUESTS_PER_COMMIT))
  }

  /** True if no row of any other table, such as a membership, belongs to the departed guest. */
  #isRemovable(guest: Row): boolean {
    const { tables } = this.#database
    const { id, email, createdAt } = guest
    if (!PLACEHOLDER.test(String(email))) return false
    if (!hasDeparted(tables, guest) || !ID.test(id) || tables.get(SUSPENSIONS, id)) return false
    if (Date.now() - Date.parse(String(createdAt)) < ARRIVAL_MS) return false
    const isOwn = (model: string) => tables.of(model).having('userId', id).size > 0
    return !tables.models.some((model) => model !== 'user' && isOwn(model))
  }

  /** Finds the guests who have sent no file, and whom no entry names: in its path, in its data, or as its writer. */
  async #findUnused(guests: readonly string[], goesOn: () => boolean): Promise<Set<string>> {
    const { store, env } = this.#context
    const unused = new Set(guests)
    for (const id of await this.#context.findFileSenders(guests)) unused.delete(id)
    const spareNamedIn = (text: string): void => {
      for (const [run] of text.matchAll(RUNS_WITH_IDS))
        for (let at = 0; at + ID_LENGTH <= run.length; at++)
          unused.delete(run.slice(at, at + ID_LENGTH))
    }
    // Only an error stops a scan.
    const stop = new Error('the search has ended early')
    const inspect = ({ path, data, by = '' }: Entry): void => {
      if (unused.size === 0 || !goesOn()) throw stop
      for (const text of [path, data ?? '', by]) spareNamedIn(text)
    }
    try {
      await store.visit(EVERYTHING, inspect, new TimeSlice(env))
    } catch (error) {
      if (error !== stop) throw error
      unused.clear()
    }
    return unused
  }

  #remove(guests: readonly string[]): Promise<void> {
    return this.#database.transact((draft) => {
      for (const row of draft.find('user', [{ field: 'id', operator: 'in', value: guests }]))
        if (this.#isRemovable(row))
          draft.put('user', row.id, undefined, () => this.#isRemovable(row))
    })
  }
}
