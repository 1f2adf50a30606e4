import type { Database } from '../database/database.ts'
import type { Row, RowChange } from '../database/tables.ts'
import { type ForeignHash, parseHash } from './hashes.ts'

/** The prefix keeps an imported hash apart from one of the app's own function, which may be bcrypt too. */
const STORED = /^imported:([^:]+):(.+)$/

/** Makes the `password` of a credential. It names its row, since Better Auth passes only this text to `verify`. */
export function storedForm(credentialId: string, hash: string): string {
  return `imported:${credentialId}:${hash}`
}

/** Parses the `password` of a credential. Returns undefined unless it is an imported hash. */
export function parseStored(password: unknown): ForeignHash | undefined {
  const [, , text] = (typeof password === 'string' && STORED.exec(password)) || []
  const hash = text && parseHash(text)
  return typeof hash === 'object' ? hash : undefined
}

/** Follows the imported hashes that are still stored, and replaces them. */
export class ImportedPasswords {
  readonly #database: Database
  readonly #warn: (error: unknown) => void
  readonly #schemes = new Map<string, { readonly sample: ForeignHash; count: number }>()

  /** The caller must pass all later changes of the tables to {@link follow}. */
  constructor(database: Database, warn: (error: unknown) => void) {
    this.#database = database
    this.#warn = warn
    for (const row of database.tables.of('account').rows.values()) this.#count(row, 1)
  }

  /** One hash of each scheme that is in use. */
  get samples(): ForeignHash[] {
    return Array.from(this.#schemes.values(), ({ sample }) => sample)
  }

  countByScheme(): Record<string, number> {
    return Object.fromEntries(Array.from(this.#schemes, ([scheme, { count }]) => [scheme, count]))
  }

  follow(changes: readonly RowChange[]): void {
    for (const { model, before, after } of changes) {
      if (model !== 'account') continue
      this.#count(after, 1)
      this.#count(before, -1)
    }
  }

  /** Stores the app's own hash, unless the password has changed meanwhile. After a failure, the old hash still works. */
  async replace(stored: string, password: string): Promise<void> {
    const [, id] = STORED.exec(stored)!
    await this.#database
      .transact((draft) => {
        const [row] = draft.having('account', 'id', id)
        if (row?.['password'] === stored) draft.put('account', row.id, { ...row, password })
      })
      .catch(this.#warn)
  }

  #count(row: Row | undefined, change: 1 | -1): void {
    const sample = parseStored(row?.['password'])
    if (sample === undefined) return
    const use = this.#schemes.get(sample.scheme) ?? { sample, count: 0 }
    use.count += change
    if (use.count === 0) this.#schemes.delete(sample.scheme)
    else this.#schemes.set(sample.scheme, use)
  }
}
