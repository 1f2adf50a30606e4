import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { messageOf, skerryErrorFrom } from '../../../../core/errors.ts'
import { decodeText } from '../../../../runtime/decoding.ts'
import { fileSignature } from '../../../../server/access/watch.ts'
import { stateFileOf } from '../../../../server/tokens/state-file.ts'
import { parseSecretJson } from '../../../../server/access/secret-json.ts'
import { ajv } from '../../../../server/tokens/ajv.ts'
import type { InvitationRecord } from './invitations.ts'

/** The account data kept in a second file beside the token file. */
export interface AccountState {
  /** Every user id that an edit has seen. Current ones count too, since a user may be removed by hand. */
  readonly usedIds: readonly string[]
  /** The users whom a command or the admin API has removed, until their id is added again. */
  readonly removedIds?: readonly string[]
  /** At most one for each user. */
  readonly invitations?: readonly InvitationRecord[]
}

const text = { type: 'string' }

const isState = ajv.compile<AccountState>({
  type: 'object',
  required: ['usedIds'],
  properties: {
    usedIds: { type: 'array', items: text },
    removedIds: { type: 'array', items: text },
    invitations: {
      type: 'array',
      items: {
        type: 'object',
        required: ['id', 'sha256', 'expires', 'replaces'],
        properties: { id: text, sha256: text, expires: text, replaces: text },
      },
    },
  },
})

/** @throws SKERRY_FILE_FAILED if the file is damaged; taking it for empty would reuse ids */
export async function readState(tokenFile: string): Promise<AccountState> {
  const file = stateFileOf(tokenFile)
  if (!existsSync(file)) return { usedIds: [] }
  try {
    const state = parseSecretJson(decodeText(await readFile(file)))
    if (isState(state)) return state
    throw new Error('it is not the state of a token file')
  } catch (error) {
    const why = `${messageOf(error)}; repair it, or restore it from a backup`
    throw skerryErrorFrom(error, 'FILE_FAILED', file, why)
  }
}

/** Returns a reader that parses the state again only after a change, since callers without a valid token cause reads. */
export function cachedState(tokenFile: string): () => Promise<AccountState> {
  let cached: { signature: string; state: AccountState } | undefined
  return async () => {
    const signature = await fileSignature(stateFileOf(tokenFile))
    if (cached?.signature !== signature) cached = { signature, state: await readState(tokenFile) }
    return cached.state
  }
}
