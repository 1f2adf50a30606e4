import { folded } from '../../../core/query/texts.ts'
import type { Quota } from '../../../state/quota.ts'
import {
  type Account,
  type AccountPage,
  type AccountQuery,
  type Ban,
  DEFAULT_PAGE_ACCOUNTS,
  type Use,
} from '../operator-api.ts'
import { compareBy } from './database/adapter.ts'
import type { Row, Tables } from './database/tables.ts'
import { endOfBan, isBanned, suspensionOf } from './suspensions.ts'

interface Parts {
  readonly tables: Tables
  /** True if the app has the plugin `admin`. Without it, a stored ban has no effect. */
  readonly hasBans: boolean
  readonly quota: Quota | undefined
}

/** Describes and finds accounts for an operator. */
export class Directory {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  describe(user: Row): Account {
    return {
      id: user.id,
      name: textOf(user['name']),
      email: textOf(user['email']),
      emailVerified: user['emailVerified'] === true,
      isGuest: user['isAnonymous'] === true || undefined,
      suspension: suspensionOf(this.#parts.tables, user.id),
      ban: this.#banOf(user),
      use: this.#useOf(user.id),
    }
  }

  list(query: AccountQuery): AccountPage {
    const { search = '', suspended, heaviest, page = 1, limit = DEFAULT_PAGE_ACCOUNTS } = query
    const words = [...new Set(folded(search).match(/\S+/g))]
    const found = (heaviest ? this.#writers() : this.#users())
      .filter((user) => !suspended || this.#isStopped(user))
      .filter((user) => words.length === 0 || hasAll(user, words))
    if (!heaviest) found.sort((a, b) => compareBy('createdAt', b, a) || compareBy('id', a, b))
    const accounts = found
      .slice((page - 1) * limit, page * limit)
      .map((user) => ({ ...this.describe(user), createdMs: Date.parse(textOf(user['createdAt'])) }))
    return { accounts, total: found.length, countsUse: this.#parts.quota && true }
  }

  /** Counts each account under the first state that applies. */
  countByState(): Record<'suspended' | 'guest' | 'unverified' | 'verified', number> {
    const counts = { suspended: 0, guest: 0, unverified: 0, verified: 0 }
    for (const user of this.#users()) {
      if (this.#isStopped(user)) counts.suspended++
      else if (user['isAnonymous']) counts.guest++
      else counts[user['emailVerified'] ? 'verified' : 'unverified']++
    }
    return counts
  }

  #users(): Row[] {
    return [...this.#parts.tables.of('user').rows.values()]
  }

  /** Heaviest first. The quotas also count tokens of the token file, and accounts that are deleted by now. */
  #writers(): Row[] {
    const { quota, tables } = this.#parts
    return (quota?.heaviest(Infinity) ?? []).flatMap(({ user }) => tables.get('user', user) ?? [])
  }

  #useOf(id: string): Use | undefined {
    const counted = this.#parts.quota?.useOf(id)
    if (counted === undefined) return undefined
    const { sinceMs, writes, bytes, fileBytes, limited } = counted
    return { sinceMs, writes, bytes, fileBytes, limited }
  }

  #isStopped(user: Row): boolean {
    return (suspensionOf(this.#parts.tables, user.id) ?? this.#banOf(user)) !== undefined
  }

  #banOf(user: Row): Ban | undefined {
    if (!this.#parts.hasBans || !isBanned(user)) return undefined
    return { reason: textOf(user['banReason']) || undefined, untilMs: endOfBan(user) }
  }
}

/** Better Auth's `/update-user` takes any JSON as a name. */
function textOf(value: unknown): string {
  if (value === undefined || value === null) return ''
  return typeof value === 'string' ? value : JSON.stringify(value)
}

function hasAll({ id, name, email }: Row, words: readonly string[]): boolean {
  const text = folded(`${id} ${textOf(name)} ${textOf(email)}`)
  return words.every((word) => text.includes(word))
}
