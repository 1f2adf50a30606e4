import type { BetterAuthPlugin } from 'better-auth'
import { APIError } from 'better-auth/api'
import type { Logger } from '../../../server/log.ts'
import type { Suspension } from '../operator-api.ts'
import type { Draft } from './database/draft.ts'
import type { Row, RowChange, Tables } from './database/tables.ts'

/**
 * The table of suspensions, by the user's id. It is not part of Better Auth's schema, so no route or hook changes it,
 * and it has room when a flood of sign-ups has filled the table of users.
 */
export const SUSPENSIONS = 'accountSuspension'

export function suspensionOf(tables: Tables, user: string): Suspension | undefined {
  const row = tables.get(SUSPENSIONS, user)
  return row && { sinceMs: row['sinceMs'] as number, reason: row['reason'] as string | undefined }
}

/** True if the plugin `admin` has banned the user. It clears an expired ban only at the user's next sign-in. */
export function isBanned(user: Row): boolean {
  return Boolean(user['banned']) && (endOfBan(user) ?? Infinity) >= Date.now()
}

export function endOfBan({ banExpires }: Row): number | undefined {
  return (typeof banExpires === 'string' && Date.parse(banExpires)) || undefined
}

/** Suspends a user and ends their sessions. A repetition keeps the time, and the reason unless it gives one. */
export function suspend(draft: Draft, id: string, reason: string | undefined): void {
  const sessions = () =>
    ['userId', 'impersonatedBy'].flatMap((field) => draft.having('session', field, id))
  for (const session of sessions()) draft.put('session', session.id, undefined)
  const [earlier] = draft.having(SUSPENSIONS, 'id', id)
  const row = { id, sinceMs: Date.now(), ...earlier, ...(reason && { reason }) }
  // A sign-in or a deletion may commit first.
  const isValid = () => sessions().length === 0 && draft.having('user', 'id', id).length > 0
  draft.put(SUSPENSIONS, id, row, isValid)
}

export function resume(draft: Draft, id: string): void {
  draft.put(SUSPENSIONS, id, undefined)
}

/** Refuses a suspended user a session. As a plugin's hook, it runs before those of the app, and replaces none. */
export function suspensionsPlugin(tables: Tables): BetterAuthPlugin {
  const before = async ({ userId }: { userId: string }) => assertNotSuspended(tables, userId)
  return {
    id: 'skerry-suspensions',
    init: () => ({ options: { databaseHooks: { session: { create: { before } } } } }),
  }
}

/** Runs within each commit, since a sign-in may have passed the hook just before the suspension. */
export function refuseSuspendedSessions(tables: Tables, changes: readonly RowChange[]): void {
  for (const { model, before, after } of changes)
    if (model === 'session' && after && !before) assertNotSuspended(tables, String(after['userId']))
}

function assertNotSuspended(tables: Tables, user: string): void {
  const suspension = suspensionOf(tables, user)
  if (!suspension) return
  const { reason } = suspension
  const message = `This account is suspended${reason ? `: ${reason}` : ''}`
  throw new APIError('FORBIDDEN', { code: 'ACCOUNT_SUSPENDED', message })
}

/** A restore forgets the later changes, so the operator repeats them from the log. */
export function logSuspensions(
  tables: Tables,
  changes: readonly RowChange[],
  logger: Logger | undefined,
): void {
  for (const { model, before, after } of changes) {
    if (model !== SUSPENSIONS) continue
    if (after) logger?.info({ user: after.id }, 'an account was suspended')
    else if (tables.get('user', before!.id))
      logger?.info({ user: before!.id }, 'an account was resumed')
  }
}
