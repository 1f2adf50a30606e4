import { createHash } from 'node:crypto'
import type { Row } from '../database/tables.ts'

/**
 * The table of what imports have given each user, by the user's id. A repeated import gives only what is not in it, and
 * so undoes no later change. It is not part of Better Auth's schema, so no route or hook changes it.
 */
export const RECEIPTS = 'accountImport'

export interface Receipt extends Row {
  /** The {@link digestAddress} of the imported address, which recognises a user who has changed it since. */
  readonly address: string
  readonly teams: readonly string[]
  readonly hadPassword: boolean
  readonly wasSuspended: boolean
}

export function digestAddress(email: string): string {
  return createHash('sha256').update(email).digest().toString('base64url', 0, 12)
}
