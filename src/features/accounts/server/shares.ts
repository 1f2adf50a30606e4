import { APIError } from 'better-auth/api'
import { compareBy } from './database/adapter.ts'
import type { Draft } from './database/draft.ts'
import { CHARGED_TO, hasExpired, type Row, type RowChange, sizeOf } from './database/tables.ts'

const MAX_SESSIONS = 100
const MAX_USER_AGENT_LENGTH = 512

/** Each request of a user works out the permissions of all their teams. */
export const MAX_MEMBERSHIPS = 1000

/** The part of a table's room that one caller may fill. */
const TABLE_SHARE = 1 / 32
const MIN_SHARE_CHARACTERS = 256 * 1024

/** Bounds what one user adds to the tables that all users share. Rows that are there stay, unless they are of no use. */
export class Shares {
  readonly #maxCharacters: number
  readonly #sizes = new WeakMap<Row, number>()
  /** The last use of each session at this server. Better Auth stores that only once a day. */
  readonly #usedMs = new WeakMap<Row, number>()

  constructor(tableCharacters: number) {
    this.#maxCharacters = Math.max(MIN_SHARE_CHARACTERS, tableCharacters * TABLE_SHARE)
  }

  noteUse(session: Row): void {
    this.#usedMs.set(session, Date.now())
  }

  /** Makes a draft fit its caller's shares, or refuses it. Runs within the commit, so concurrent requests count. */
  enforce(draft: Draft): void {
    const { changes } = draft
    // A deletion only passes rows on, and must not fail.
    if (changes.some(({ model, after }) => model === 'user' && !after)) return
    for (const change of changes) {
      const { model, before, after } = change
      if (!after || sizeOf(after) <= sizeOf(before)) continue
      if (model === 'session' && !before) this.#addSession(draft, after)
      const payer = findPayer(draft, change)
      if (payer === undefined) continue
      draft.put(model, after.id, { ...after, [CHARGED_TO]: payer })
      this.#fit(draft, model, payer)
      if (before) continue
      // Each deleted team leaves a marker for good.
      if (model === 'organization') this.#fit(draft, 'deleted', payer)
      if (
        model === 'member' &&
        draft.having(model, 'userId', after['userId']).length > MAX_MEMBERSHIPS
      )
        throw refusal(`A user can be in at most ${MAX_MEMBERSHIPS} teams`)
    }
  }

  #addSession(draft: Draft, session: Row): void {
    const { id, userId, userAgent } = session
    if (typeof userAgent === 'string' && userAgent.length > MAX_USER_AGENT_LENGTH)
      draft.put('session', id, { ...session, userAgent: userAgent.slice(0, MAX_USER_AGENT_LENGTH) })
    const others = draft.having('session', 'userId', userId).filter((other) => other.id !== id)
    if (others.length < MAX_SESSIONS) return
    const lastUse = (row: Row): number =>
      hasExpired(row) ? 0 : (this.#usedMs.get(row) ?? Date.parse(String(row['updatedAt'])))
    const unused = others.reduce((least, row) => (lastUse(row) < lastUse(least) ? row : least))
    draft.put('session', unused.id, undefined)
  }

  /** Removes the payer's oldest spent rows until the others fit, and throws if that is not enough. */
  #fit(draft: Draft, model: string, payer: string): void {
    const rows = draft.having(model, CHARGED_TO, payer)
    let excess = rows.reduce((sum, row) => sum + this.#measure(row), 0) - this.#maxCharacters
    if (excess <= 0) return
    const spent = rows.filter((row) => isSpent(model, row))
    for (const row of spent.sort((a, b) => compareBy('createdAt', a, b))) {
      draft.put(model, row.id, undefined)
      excess -= this.#measure(row)
      if (excess <= 0) return
    }
    throw refusal('This account has no room for more teams, invitations or the like')
  }

  #measure(row: Row): number {
    return this.#sizes.getOrInsertComputed(row, () => sizeOf(row))
  }
}

/** Returns undefined for a change that counts towards no share. */
function findPayer({ caller }: Draft, { model, before, after }: RowChange): string | undefined {
  // Users and sessions are bounded in number, and a team has paid for its marker.
  if (!caller || ['user', 'session', 'deleted'].includes(model)) return undefined
  // To cancel or answer an invitation is how a user gets room back.
  if (before && isSpent(model, after!)) return undefined
  // A provider's callback has no session, and an administrator must not pay for the passwords of others.
  if (model === 'account') return String(after!['userId'])
  // Anybody can ask for a reset link, or begin to sign in at a provider.
  return caller.user ?? (model === 'verification' ? caller.address : undefined)
}

function isSpent(model: string, row: Row): boolean {
  if (model === 'invitation') return row['status'] !== 'pending' || hasExpired(row)
  return model === 'verification' && hasExpired(row)
}

function refusal(message: string): Error {
  return new APIError('FORBIDDEN', { code: 'ACCOUNT_LIMIT_REACHED', message })
}
