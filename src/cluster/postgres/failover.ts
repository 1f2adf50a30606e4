import type { Queryable } from '../../features/postgres/database.ts'

const SERVER_COLUMNS = `extract(epoch FROM pg_postmaster_start_time())::text AS started,
  current_setting('synchronous_standby_names') <> '' AS synchronous`

const WAL_COLUMNS = `left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) AS timeline,
  pg_last_wal_replay_lsn() - '0/0'::pg_lsn AS replayed,
  CASE WHEN txid_current_if_assigned() IS NOT NULL THEN pg_current_wal_insert_lsn() - '0/0'::pg_lsn END AS written`

export interface PrimaryState {
  readonly started: string
  readonly synchronous: boolean
  /** Changes with each promotion, but not with a restart. */
  readonly timeline?: string
  /** The position in the write-ahead log at which the server was promoted, unless it has restarted since. */
  readonly replayed?: string | null
  /** A position in that log before the commit of this process's last write. */
  readonly written?: string | null | undefined
}

/** Returns the SQL columns of a {@link PrimaryState}. Some hosted databases lack the functions of the log. */
export function primaryColumns(database: Queryable): Promise<string> {
  return database.query(`SELECT ${WAL_COLUMNS}`).then(
    () => `${SERVER_COLUMNS}, ${WAL_COLUMNS}`,
    () => SERVER_COLUMNS,
  )
}

/** Returns a warning if an asynchronous replica has become the primary. A mere restart loses nothing. */
export function failoverWarning(before: PrimaryState, now: PrimaryState): string | undefined {
  const hasTimelines = before.timeline && now.timeline
  if (hasTimelines ? before.timeline === now.timeline : before.started === now.started)
    return undefined
  // A primary with a synchronous replica may have asynchronous ones too.
  const isBehind = before.written && now.replayed && BigInt(now.replayed) <= BigInt(before.written)
  if (before.synchronous && !isBehind) return undefined
  const event = hasTimelines ? 'failed over to an asynchronous replica' : 'failed over or restarted'
  return (
    `the PostgreSQL of the registry has ${event}, and may have lost its last writes: ` +
    'repeat any recent distribute or release; a job whose last checkpoint was lost may repeat that work'
  )
}
