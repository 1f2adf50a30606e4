import { getHeapStatistics } from 'node:v8'
import { APIError } from 'better-auth/api'
import { type RowChange, sizeOf, type Tables } from './database/tables.ts'
import { findDepartedGuests } from './departed-guests.ts'

const DEFAULT_MAX_USERS = 100_000

/** The share of the heap that the JSON of one table may have. */
const HEAP_SHARE = 1 / 32

/** Bounds the memory of the tables. Each has its own limit, so that users can still sign in when teams are refused. */
export class Limits {
  /** The room of one table, in characters of JSON. */
  readonly maxCharacters: number
  readonly #tables: Tables
  readonly #maxUsers: number

  constructor(
    tables: Tables,
    maxUsers = DEFAULT_MAX_USERS,
    heapBytes = getHeapStatistics().heap_size_limit,
  ) {
    this.#tables = tables
    this.#maxUsers = maxUsers
    this.maxCharacters = heapBytes * HEAP_SHARE
  }

  get users(): number {
    return this.#tables.of('user').rows.size
  }

  /** The used share of the nearest limit. */
  get usage(): number {
    return Math.max(this.#countUsers() / this.#maxUsers, this.#tables.largest / this.maxCharacters)
  }

  /** Tells whether the usage is at least `share`. Unlike the usage, that is quick to tell while there is room. */
  hasReached(share: number): boolean {
    return (
      this.#tables.largest >= share * this.maxCharacters || this.#hasUsers(share * this.#maxUsers)
    )
  }

  admit(changes: readonly RowChange[]): void {
    const added = changes.filter(({ model, before, after }) => model === 'user' && !before && after)
    const isOver = ({ model, before, after }: RowChange): boolean => {
      if (model === 'deleted' || sizeOf(after) <= sizeOf(before)) return false
      if (model === 'user' && !before && this.#hasUsers(this.#maxUsers + 1 - added.length))
        return true
      return this.#tables.of(model).characters >= this.maxCharacters
    }
    if (!changes.some(isOver)) return
    const message = 'This service has no room for more accounts, teams or sessions'
    throw new APIError('SERVICE_UNAVAILABLE', { code: 'ACCOUNTS_FULL', message })
  }

  #hasUsers(count: number): boolean {
    return this.users >= count && this.#countUsers() >= count
  }

  /** Leaves out the guests who can't return, or visitors would use up `maxUsers` for good. */
  #countUsers(): number {
    return this.users - findDepartedGuests(this.#tables).length
  }
}
