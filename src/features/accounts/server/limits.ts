import { getHeapStatistics } from 'node:v8'
import { APIError } from 'better-auth/api'
import { type RowChange, sizeOf, type Tables } from './database/tables.ts'

const DEFAULT_MAX_USERS = 100_000

/** The share of the heap that the JSON of one table may have. */
const HEAP_SHARE = 1 / 32

/** Bounds the memory of the tables. Each has its own limit, so that users can still sign in when teams are refused. */
export class Limits {
  readonly #tables: Tables
  readonly #maxUsers: number
  readonly #maxCharacters: number

  constructor(
    tables: Tables,
    maxUsers = DEFAULT_MAX_USERS,
    heapBytes = getHeapStatistics().heap_size_limit,
  ) {
    this.#tables = tables
    this.#maxUsers = maxUsers
    this.#maxCharacters = heapBytes * HEAP_SHARE
  }

  get users(): number {
    return this.#tables.of('user').rows.size
  }

  /** The used share of the nearest limit. */
  get usage(): number {
    return Math.max(this.users / this.#maxUsers, this.#tables.largest / this.#maxCharacters)
  }

  admit(changes: readonly RowChange[]): void {
    const isOver = ({ model, before, after }: RowChange): boolean => {
      if (model === 'deleted' || sizeOf(after) <= sizeOf(before)) return false
      if (model === 'user' && !before && this.users >= this.#maxUsers) return true
      return this.#tables.of(model).characters >= this.#maxCharacters
    }
    if (!changes.some(isOver)) return
    const message = 'This service has no room for more accounts, teams or sessions'
    throw new APIError('SERVICE_UNAVAILABLE', { code: 'ACCOUNTS_FULL', message })
  }
}
