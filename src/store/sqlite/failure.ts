/** SQLite's primary result codes. An extended result code has its primary code in the lowest byte. */
export const BUSY = 5
export const CORRUPT = 11
const NO_DATABASE = 26
/** The extended codes of failed reads: `IOERR_READ`, `IOERR_SHORT_READ` and `IOERR_CORRUPTFS`. */
const READ_ERRORS = [266, 522, 8458]

/** A non-SQLite error code that means "reopen the database". Used if the writer thread or the WAL file is gone. */
export const MUST_REOPEN = -1

/** These errors have SQLite's generic code. */
const DAMAGED_SCHEMA = /^(no such (table|column)|malformed database schema|unsupported file format)/

/** Creates an error with a SQLite result code, like those that `node:sqlite` throws. */
export function sqliteError(message: string, errcode?: number): Error {
  return Object.assign(new Error(message), { errcode })
}

export function codeOf(error: unknown): number | undefined {
  return (error as { errcode?: number }).errcode
}

/** True if another connection has held a lock for longer than the busy timeout. The statement had no effect then. */
export function isLocked(error: unknown): boolean {
  const code = codeOf(error)
  return code !== undefined && (code & 255) === BUSY
}

/** True if a SQLite error means that part of the database file is corrupt or unreadable. */
export function isDamage(error: unknown): boolean {
  const [code, { message }] = [codeOf(error), error as Error]
  if (DAMAGED_SCHEMA.test(message)) return true
  if (code === undefined) return false
  return [CORRUPT, NO_DATABASE].includes(code & 255) || READ_ERRORS.includes(code)
}
