import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { BetterAuthOptions, DBAdapter } from 'better-auth'
import type { ImportedTeam, ImportResult } from '../../import-api.ts'
import { adapterOn } from '../database/adapter.ts'
import type { Draft } from '../database/draft.ts'
import { suspend } from '../suspensions.ts'
import { type Candidate, findFault, type Rules, wasDeleted } from './checks.ts'
import { parseHash } from './hashes.ts'
import { parseStored, storedForm } from './passwords.ts'
import { digestAddress, type Receipt, RECEIPTS } from './receipts.ts'

/** Each sign-in computes one hash of each scheme. */
const MAX_SCHEMES = 8

/** Stages the users of one commit. A refused user stages nothing. */
export class Batch {
  readonly #draft: Draft
  readonly #rules: Rules
  readonly #schemes: Set<string>
  /** Applies the defaults and constraints of the app's schema, but runs none of its hooks, which may send mail. */
  readonly #adapter: DBAdapter

  /** @param schemes those of the hashes that are already stored */
  constructor(draft: Draft, options: BetterAuthOptions, rules: Rules, schemes: readonly string[]) {
    this.#draft = draft
    this.#rules = rules
    this.#schemes = new Set(schemes)
    this.#adapter = adapterOn({ transact: async (work) => work(draft) })(options)
  }

  async add(user: Candidate): Promise<ImportResult> {
    const draft = this.#draft
    const { id, email } = user
    if (wasDeleted(draft, 'user', id)) return { outcome: 'deleted' }
    if (user.deleted) return this.#suspendDeleted(id)
    const why = findFault(draft, user, this.#rules) ?? this.#admitHash(user)
    if (why !== undefined) return { outcome: 'refused', why }

    const earlier = draft.having(RECEIPTS, 'id', id)[0] as Receipt | undefined
    if (!earlier) await this.#createUser(user)
    const isRefreshed = earlier !== undefined && (await this.#refresh(user, earlier))
    const teams = new Set(earlier?.teams)
    for (const team of user.teams) {
      if (teams.has(team.id) || wasDeleted(draft, 'organization', team.id)) continue
      teams.add(team.id)
      await this.#join(id, team)
    }
    if (user.suspended && !earlier?.wasSuspended) suspend(draft, id, undefined)

    const receipt: Receipt = {
      id,
      address: earlier?.address ?? digestAddress(email),
      teams: [...teams],
      hadPassword: Boolean(earlier?.hadPassword || this.#hasImportedHash(id)),
      wasSuspended: Boolean(earlier?.wasSuspended || user.suspended),
    }
    if (isDeepStrictEqual(receipt, earlier))
      return { outcome: isRefreshed ? 'updated' : 'unchanged' }
    draft.put(RECEIPTS, id, receipt)
    return { outcome: earlier ? 'updated' : 'added' }
  }

  /** Shuts out an imported user whom the other system has deleted since. Their data stays, as the file may be wrong. */
  #suspendDeleted(id: string): ImportResult {
    const earlier = this.#draft.having(RECEIPTS, 'id', id)[0] as Receipt | undefined
    if (!earlier || earlier.wasSuspended) return { outcome: 'deleted' }
    suspend(this.#draft, id, undefined)
    this.#draft.put(RECEIPTS, id, { ...earlier, wasSuspended: true })
    return { outcome: 'updated' }
  }

  #hasImportedHash(id: string): boolean {
    return this.#draft.having('account', 'userId', id).some(({ password }) => parseStored(password))
  }

  /** Counts the scheme of the user's hash as in use, or returns why the hash is refused. */
  #admitHash({ passwordHash }: Candidate): string | undefined {
    const hash = passwordHash === undefined ? undefined : parseHash(passwordHash)
    if (typeof hash !== 'object') return hash
    if (!this.#schemes.has(hash.scheme) && this.#schemes.size >= MAX_SCHEMES)
      return `its ${hash.scheme} would slow all sign-ins, which already compute ${MAX_SCHEMES} kinds of hashes`
    this.#schemes.add(hash.scheme)
    return undefined
  }

  async #createUser({ id, email, name, emailVerified = false, passwordHash }: Candidate) {
    await this.#create('user', { id, email, name: name ?? email.split('@')[0], emailVerified })
    if (passwordHash !== undefined) await this.#createCredential(id, passwordHash)
  }

  async #createCredential(userId: string, hash: string): Promise<void> {
    const id = randomUUID()
    const password = storedForm(id, hash)
    await this.#create('account', {
      id,
      userId,
      accountId: userId,
      providerId: 'credential',
      password,
    })
  }

  /**
   * Takes the hash and the verification of a newer export, unless the user has a credential or an address from here.
   * @returns true if it has changed anything
   */
  async #refresh(given: Candidate, { hadPassword }: Receipt): Promise<boolean> {
    const { id, email, emailVerified = false, passwordHash } = given
    const user = this.#draft.having('user', 'id', id)[0]!
    const credentials = this.#draft.having('account', 'userId', id)
    if (user['email'] !== email || !credentials.every(({ password }) => parseStored(password)))
      return false
    // Anybody may have chosen the password of an unverified address, whose owner has since proved it here.
    if (user['emailVerified'] && !emailVerified) return false
    const [credential] = credentials
    // The owner may have proved the address over there, and so dropped the password that is stored here.
    if (credential && passwordHash === undefined) return false
    const isNewlyVerified = emailVerified && !user['emailVerified']
    if (isNewlyVerified) await this.#update('user', id, { emailVerified })
    if (passwordHash === undefined) return isNewlyVerified
    if (credential === undefined) {
      // A password that has been dropped stays so.
      if (!hadPassword) await this.#createCredential(id, passwordHash)
      return isNewlyVerified || !hadPassword
    }
    const password = storedForm(credential.id, passwordHash)
    if (password === credential['password']) return isNewlyVerified
    await this.#update('account', credential.id, { password })
    return true
  }

  async #join(userId: string, { id, name = id, role = 'member' }: ImportedTeam): Promise<void> {
    const draft = this.#draft
    if (draft.having('organization', 'id', id).length === 0) {
      // Users choose the slugs of their own teams.
      const isTaken = draft.having('organization', 'slug', id).length > 0
      await this.#create('organization', { id, name, slug: isTaken ? randomUUID() : id })
    }
    if (draft.having('member', 'userId', userId).some((row) => row['organizationId'] === id)) return
    await this.#create('member', { id: randomUUID(), organizationId: id, userId, role })
  }

  async #create(model: string, fields: Record<string, unknown>): Promise<void> {
    const data = { ...fields, createdAt: new Date(), updatedAt: new Date() }
    await this.#adapter.create({ model, data, forceAllowId: true })
  }

  async #update(model: string, id: string, update: Record<string, unknown>): Promise<void> {
    await this.#adapter.update({ model, where: [{ field: 'id', value: id }], update })
  }
}
