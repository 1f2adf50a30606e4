import { once } from 'node:events'
import { join } from 'node:path'
import { SQLITE_REPORT } from '#programs'
import { messageOf, skerryErrorFrom } from '../../core/errors.ts'
import { QUOTES_AND_COMMENTS } from './report-copy.ts'
import { DATABASE } from './schema.ts'
import { startThread } from './thread.ts'

/** A value in SQL. An integer is a bigint only beyond 2^53, as times in nanoseconds are. */
export type SqlValue = string | number | bigint | Uint8Array | null

/**
 * Runs one read-only statement on the database of a data directory, in a thread of its own.
 * @throws SKERRY_SQL_FAILED
 */
export async function runReport<Row>(
  dir: string,
  sql: string,
  values: readonly (SqlValue | boolean)[],
): Promise<Row[]> {
  try {
    assertOneStatement(sql)
    const thread = startThread(SQLITE_REPORT, {
      file: join(dir, DATABASE),
      sql,
      values: toParameters(values),
    })
    // The thread closes the file after it has answered.
    const ended = new Promise((resolve) => thread.on('exit', resolve))
    const answer = once(thread, 'message')
    await Promise.allSettled([answer, ended])
    const [rows] = (await answer) as [Row[]]
    return rows
  } catch (error) {
    throw skerryErrorFrom(error, 'SQL_FAILED', messageOf(error))
  }
}

/**
 * Converts values for node:sqlite, which binds every number as a REAL and `NaN` as NULL, and takes an object such as a
 * `Date` for named parameters.
 */
function toParameters(values: readonly (SqlValue | boolean)[]): SqlValue[] {
  if (!Array.isArray(values)) throw new Error('its values must be an array, with one for each ?')
  return Array.from(values, (value: unknown, at) => {
    if (Number.isSafeInteger(value)) return BigInt(value as number)
    if (typeof value === 'boolean') return BigInt(value)
    if (isSqlValue(value)) return value
    const types = 'a string, a number other than NaN, a bigint, a boolean, a Uint8Array or null'
    throw new Error(`its value ${at + 1} must be ${types}`)
  })
}

function isSqlValue(value: unknown): value is SqlValue {
  if (typeof value === 'number') return !Number.isNaN(value)
  if (typeof value === 'string' || typeof value === 'bigint') return true
  return value === null || value instanceof Uint8Array
}

/** Throws if a second statement follows the first. SQLite would ignore it. */
export function assertOneStatement(sql: string): void {
  if (/;\s*[^;\s]/.test(sql.replace(QUOTES_AND_COMMENTS, '')))
    throw new Error('another one follows it')
}
