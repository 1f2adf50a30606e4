import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { messageOf } from '../../core/errors.ts'
import { SCAN_CHUNK } from '../engine.ts'
import { versionKey } from '../layout.ts'
import { assertPresent, isCutShort, missingWrites } from '../sqlite/check.ts'
import { connect, type Connection } from '../sqlite/driver.ts'
import { isDamage } from '../sqlite/failure.ts'
import { MARK, readMark, sizeOfFile } from '../sqlite/files.ts'
import { CHUNK_PREFIX } from '../sqlite/ledgers.ts'
import { VERSION_COLUMNS, storedVersionOf, valueOf } from '../sqlite/rows.ts'
import { DATABASE } from '../sqlite/schema.ts'
import { lockDirectory } from '../sqlite/lock.ts'

/**
 * Checks a database for damage, without changing it.
 * @param visit called with each intact record that is not an entry
 * @returns descriptions of damaged files, and the keys of damaged records
 * @throws SKERRY_DATA_DIR_IN_USE
 * @throws SKERRY_DATA_DIR_DAMAGED if there is no database
 */
export async function checkSqlite(
  dir: string,
  visit?: (key: string, value: Uint8Array) => void,
): Promise<{ files: string[]; keys: string[] }> {
  await assertPresent(dir)
  const unlock = await lockDirectory(dir)
  const file = join(dir, DATABASE)
  const [files, keys]: [string[], string[]] = [[], []]
  let connection: Connection | undefined
  try {
    if (isCutShort(dir)) files.push(`${DATABASE} has only ${sizeOfFile(file)} bytes`)
    // A writable connection would move a log into the database, and a read-only one would leave an empty log behind.
    connection = connect(file, sizeOfFile(`${file}-wal`) > 0)
    files.push(...faultsOf(connection, await readMark(join(dir, MARK))))
    let count = 0
    for (const row of connection.rows('SELECT key, value, sum FROM records')) {
      // A damaged chunk of a ledger shows below, as damage of its entry.
      const [key, value] = [String(row[0]), valueOf(row)]
      if (value !== undefined) visit?.(key, value)
      else if (!key.startsWith(CHUNK_PREFIX)) keys.push(key)
      if (++count % SCAN_CHUNK === 0) await nextTurn()
    }
    for (const row of connection.rows(`SELECT ${VERSION_COLUMNS} FROM versions`)) {
      if (storedVersionOf(row, connection) === undefined) keys.push(versionKey(String(row[0])))
      if (++count % SCAN_CHUNK === 0) await nextTurn()
    }
  } catch (error) {
    if (!isDamage(error)) throw error
    if (files.length === 0) files.push(`${DATABASE} is damaged: ${messageOf(error)}`)
  } finally {
    connection?.close()
    unlock()
  }
  return { files, keys: keys.sort() }
}

function* faultsOf(connection: Connection, mark: number): Generator<string, void> {
  const missing = missingWrites(mark - connection.number('SELECT writes FROM progress'))
  if (missing !== undefined) yield missing
  for (const [why] of connection.rows('SELECT why FROM losses'))
    yield `found before: ${String(why)}`
  const [found] = connection.get('PRAGMA integrity_check(1)')!
  if (found !== 'ok') yield `${DATABASE} is damaged: ${String(found)}`
}
