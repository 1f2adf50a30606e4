import { statSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf, skerryErrorFrom } from '../../../core/errors.ts'
import { Connection, openDatabase, type Row } from '../../../store/sqlite/driver.ts'
import { DATABASE } from '../../../store/sqlite/schema.ts'
import { assertOneStatement } from '../../../store/sqlite/report.ts'
import { vacuumTarget, writeReportCopy } from '../../../store/sqlite/report-copy.ts'

/**
 * Runs one SQL statement on the database of a running or stopped node, read-only and on one snapshot. Permissions and
 * read filters don't apply. It holds up the event loop, so a program with a node calls `server.sql` instead.
 * @param data a data directory, or a database file
 * @returns the names of the columns, then each row; integers are bigints
 * @throws SKERRY_FILE_FAILED, SKERRY_SQL_FAILED
 * @example const [columns, ...rows] = readSql('./data', 'select count(*) from entries')
 */
export function* readSql(data: string, sql: string): Generator<Row, void> {
  const connection = open(data)
  try {
    const statement = connection.database.prepare(sql)
    assertOneStatement(sql)
    yield statement.columns().map(({ name }) => name)
    const copy = vacuumTarget(connection.database, sql)
    if (copy === undefined) yield* connection.rows(sql)
    else writeReportCopy(connection.database, copy)
  } catch (error) {
    throw skerryErrorFrom(error, 'SQL_FAILED', messageOf(error))
  } finally {
    connection.close()
  }
}

function open(data: string) {
  let file = data
  try {
    if (statSync(data).isDirectory()) file = join(data, DATABASE)
    return new Connection(
      openDatabase(file, true),
      'PRAGMA busy_timeout = 5000; PRAGMA schema_version',
    )
  } catch (error) {
    const why = `${messageOf(error)}; name the data directory of a node that this release has run on`
    throw skerryErrorFrom(error, 'FILE_FAILED', file, why)
  }
}
