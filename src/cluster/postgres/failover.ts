import type { Queryable } from '../../features/postgres/database.ts'
import { reasonOf } from '../../features/postgres/primary.ts'

/** The SQL columns of a {@link PrimaryState}. */
export const PRIMARY_STATE = `extract(epoch FROM pg_postmaster_start_time())::text AS started,
  current_setting('synchronous_standby_names') <> '' AS synchronous`

export interface PrimaryState {
  readonly started: string
  readonly synchronous: boolean
}

/**
 * Returns a warning if an asynchronous replica has become the primary. The registry counts no checkpoints, so it can't
 * tell whether it has lost any. A mere restart loses nothing.
 */
export async function failoverWarning(
  database: Queryable,
  before: PrimaryState,
  now: PrimaryState,
): Promise<string | undefined> {
  if (before.started === now.started || before.synchronous) return undefined
  // Some hosted databases lack this function, which must not fail the registry.
  const event = await database.query('SELECT WHERE pg_last_wal_receive_lsn() IS NOT NULL').then(
    (rows) => (rows.length > 0 ? 'failed over to an asynchronous replica' : undefined),
    (error: unknown) => `failed over or restarted (it does not tell which: ${reasonOf(error)})`,
  )
  if (event === undefined) return undefined
  return (
    `the PostgreSQL of the registry has ${event}, and may have lost its last writes: ` +
    'repeat any recent distribute or release; a job whose last checkpoint was lost may repeat that work'
  )
}
