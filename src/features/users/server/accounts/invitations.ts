import { hash, randomBytes } from 'node:crypto'
import { idOf, type UserRecord } from '../../../../server/tokens/schema.ts'
import { type Invitation, INVITATION_HOURS } from '../../admin-api.ts'

const HOUR_MS = 3_600_000
const LIFETIME_MS = INVITATION_HOURS * HOUR_MS
const CODE_BYTES = 16

export interface InvitationRecord {
  /** The user's id. */
  readonly id: string
  readonly sha256: string
  readonly expires: string
  /** The digest of the password hash to replace. Any new password ends the invitation, in the same atomic write. */
  readonly replaces: string
}

export function newInvitation(user: UserRecord, nowMs: number): [Invitation, InvitationRecord] {
  const code = randomBytes(CODE_BYTES).toString('hex')
  const expires = new Date(nowMs + LIFETIME_MS).toISOString()
  const replaces = hash('sha256', user.password)
  return [
    { code, expires },
    { id: idOf(user), sha256: digestOfCode(code), expires, replaces },
  ]
}

export function digestOfCode(code: string): string {
  return hash('sha256', code)
}

export function isOpen(record: InvitationRecord, user: UserRecord, nowMs: number): boolean {
  const leftMs = Date.parse(record.expires) - nowMs
  // A clock that was a year fast must not make an invitation that lasts for a year.
  const isInTime = leftMs > 0 && leftMs <= LIFETIME_MS + HOUR_MS
  return isInTime && record.replaces === hash('sha256', user.password)
}
