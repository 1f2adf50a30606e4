import type { Auth } from 'better-auth'
import { isAPIError } from 'better-auth/api'
import { messageOf, skerryErrorFrom } from '../../../../core/errors.ts'
import type { Authentication } from '../../../../server/tokens/authentication.ts'
import type { ImportAnswer, ImportedUser, ImportResult } from '../../import-api.ts'
import type { Database } from '../database/database.ts'
import { Draft } from '../database/draft.ts'
import { deriveId } from '../ids.ts'
import { type AccountOptions, pluginIn } from '../options.ts'
import type { AccountTokens } from '../tokens.ts'
import { Batch } from './batch.ts'
import type { Candidate, Rules } from './checks.ts'
import { loadCodeFor } from './hashes.ts'
import type { ImportedPasswords } from './passwords.ts'

interface Parts {
  readonly auth: Auth
  readonly database: Database
  readonly authentication: Authentication
  readonly tokens: AccountTokens
  readonly passwords: ImportedPasswords
}

/** Takes in the users of another system. */
export class Importer {
  readonly #parts: Parts
  readonly #options: AccountOptions

  constructor(parts: Parts, options: AccountOptions) {
    this.#parts = parts
    this.#options = options
  }

  /**
   * Commits all users that are not refused, at once.
   * @throws SKERRY_IMPORT_STOPPED if the accounts have no room for them, or bcrypt can't be loaded
   */
  async import(users: readonly ImportedUser[], isDryRun: boolean): Promise<ImportAnswer> {
    const { auth, database, passwords } = this.#parts
    const { options } = await auth.$context
    await assertCheckable(users)
    const stage = async (draft: Draft): Promise<ImportResult[]> => {
      const schemes = passwords.samples.map(({ scheme }) => scheme)
      const batch = new Batch(draft, options, this.#readRules(), schemes)
      const results: ImportResult[] = []
      for (const user of users) results.push(await batch.add(this.#complete(user)))
      return results
    }
    try {
      const results = await database.transact((draft) =>
        stage(isDryRun ? new Draft(database.tables) : draft),
      )
      return { results, schemes: passwords.countByScheme() }
    } catch (error) {
      if (!isAPIError(error) || error.body?.code !== 'ACCOUNTS_FULL') throw error
      const why = "the accounts are full; raise 'maxUsers', or the heap by --max-old-space-size"
      throw skerryErrorFrom(error, 'IMPORT_STOPPED', why)
    }
  }

  /** Gives a user without an id the same one at each import, so that a repetition finds them, or their deletion. */
  #complete(user: ImportedUser): Candidate {
    const email = user.email.toLowerCase()
    const { id = deriveId(this.#options.secret, email, 0), teams = [] } = user
    return { ...user, id, email, teams }
  }

  #readRules(): Rules {
    const { authentication, tokens } = this.#parts
    const plugin = pluginIn(this.#options, 'organization')
    const own = Object.keys({ ...plugin?.options?.['roles'], ...this.#options.teamRoles } as object)
    return {
      tokenFile: authentication.file!.file,
      teamRoles: plugin && [...new Set(['owner', 'admin', 'member', ...own])],
      isInTokenFile: (id) => tokens.isInTokenFile(id),
    }
  }
}

/** A stored hash that the node can't compute would fail the sign-ins of all users. */
async function assertCheckable(users: readonly ImportedUser[]): Promise<void> {
  try {
    for (const { passwordHash = '' } of users) await loadCodeFor(passwordHash)
  } catch (error) {
    const why = `the package bcrypt can't be loaded (${messageOf(error)}); install it, and leave it out of a bundle`
    throw skerryErrorFrom(error, 'IMPORT_STOPPED', why)
  }
}
