import { existsSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { skerryError } from '../../core/errors.ts'
import { depthOf } from '../../core/path.ts'
import { connect, type Connection, createDatabase, type Row } from './driver.ts'
import { makePrivateFile, MARK, readMark } from './files.ts'
import { Pages } from './pages.ts'
import { DATABASE, LIST_NEW, LOSE } from './schema.ts'
import { syncPath } from '../../runtime/fsync.ts'

/** File name of the new database while rows are salvaged into it from the damaged one. */
const UNFINISHED = 'data.new'
const SALVAGED = 'data.salvaged'

/** File name under which a damaged database is kept after its rows were salvaged. The next salvage replaces it. */
const DAMAGED = 'data.damaged'

const TURN_PAGES = 200

/** The tables to salvage, each with a validity check for a row's key. Checksums detect other damage. */
const COPIED: Record<string, (row: Row) => boolean> = {
  versions: ([, depth, path]) => typeof path === 'string' && depth === BigInt(depthOf(path)),
  records: ([, key]) => typeof key === 'string',
  deferred: () => true,
}

/**
 * Replaces a damaged database by a new one with all its readable rows. The database must be closed.
 * @throws SKERRY_DATA_DIR_DAMAGED if no row is readable; an error if reads fail only at times. Nothing is replaced
 * then.
 */
export async function salvage(dir: string): Promise<void> {
  const made = join(dir, UNFINISHED)
  await rm(made, { force: true })
  const pages = new Pages(join(dir, DATABASE))
  try {
    makePrivateFile(made)
    createDatabase(made)
    const target = connect(made)
    await copyRows(dir, pages, target).finally(() => target.close())
    // Ask only now: the disk has just synced the copy, so an outage during the reads is over.
    if (!pages.areFailuresLasting) throw new Error(`reads of '${DATABASE}' fail at times`)
    await rename(made, join(dir, SALVAGED))
  } finally {
    pages.close()
    await rm(made, { force: true })
  }
  await finishSalvage(dir)
}

/** Renames a completed salvage file, if any, to replace the damaged database. */
export async function finishSalvage(dir: string): Promise<void> {
  const [file, salvaged] = [join(dir, DATABASE), join(dir, SALVAGED)]
  if (!existsSync(salvaged)) return
  await syncPath(salvaged)
  // SQLite would apply the old log to the new database.
  for (const end of ['', '-wal']) {
    if (existsSync(file + end)) await rename(file + end, join(dir, DAMAGED + end))
  }
  await rm(`${file}-shm`, { force: true })
  await syncPath(dir)
  await rename(salvaged, file)
  await syncPath(dir)
}

async function copyRows(dir: string, pages: Pages, target: Connection): Promise<void> {
  // An unfinished file is thrown away, so it needs no log.
  target.database.exec('PRAGMA journal_mode = MEMORY')
  target.begin('IMMEDIATE')
  // A page does not name its table, but each table has another number of columns.
  const columns = 'SELECT count(*) FROM pragma_table_info(?)'
  const tables = new Map(Object.keys(COPIED).map((name) => [target.number(columns, name), name]))
  let found = 0
  for (const page of pages.numbers()) {
    for (const row of pages.rows(page)) {
      const table = tables.get(row.length)
      if (table === undefined || !COPIED[table]!(row)) continue
      found += target.run(
        `INSERT OR IGNORE INTO ${table} VALUES (${row.map(() => '?').join()})`,
        ...row,
      )
    }
    if (page % TURN_PAGES === 0) await nextTurn()
  }
  if (found === 0)
    throw skerryError('DATA_DIR_DAMAGED', dir, `nothing in '${DATABASE}' can be read`)
  target.run('DELETE FROM deferred WHERE id NOT IN (SELECT id FROM versions)')
  target.run(LIST_NEW, -Infinity)
  target.run('UPDATE progress SET writes = ?', await readMark(join(dir, MARK)))
  target.run(LOSE, `${DATABASE} can't be read in full`, 1)
  target.commit()
  target.database.exec('PRAGMA journal_mode = WAL')
}
