// The thread that commits every write.
import { closeSync, openSync, statSync, writeSync } from 'node:fs'
import { parentPort, workerData } from 'node:worker_threads'
import type { Answer, Writer, WriterData } from '../calls.ts'
import { openDatabase, type Statement } from '../driver.ts'
import { MUST_REOPEN, sqliteError } from '../failure.ts'

const port = parentPort!
const { file, settings, mark: markPath } = workerData as WriterData
const markFile = openSync(markPath, 'r+')
const database = openDatabase(file)
// The first read creates the log.
database.exec(`${settings}PRAGMA schema_version`)
const paths = [file, `${file}-wal`]
const inodes = paths.map((path) => statSync(path).ino)
const statements = new Map<string, Statement>()
let hasBegun = false
/** The first error of the open transaction. */
let failure: Error | undefined

function prepared(sql: string): Statement {
  let statement = statements.get(sql)
  if (statement !== undefined) return statement
  statement = database.prepare(sql)
  statement.setReturnArrays(true)
  statement.setReadBigInts(true)
  statements.set(sql, statement)
  return statement
}

const writer: Writer = {
  add(commands) {
    if (failure) return
    try {
      if (!hasBegun) prepared('BEGIN IMMEDIATE').run()
      hasBegun = true
      // A failed read between two messages may have rolled back the first statements.
      if (!database.isTransaction) throw new Error('the transaction was rolled back')
      for (const [sql, values] of commands) prepared(sql).run(...values)
    } catch (error) {
      failure = error as Error
    }
  },
  commit(commands, mark) {
    writer.add(commands)
    try {
      if (failure) throw failure
      prepared('COMMIT').run()
    } finally {
      writer.rollback()
    }
    const [main, wal] = paths.map((path) => statSync(path, { throwIfNoEntry: false }))
    if (main?.ino !== inodes[0])
      throw new Error('the data directory was moved or removed: put it back')
    if (wal === undefined || wal.ino !== inodes[1])
      throw sqliteError('the log of the database was removed', MUST_REOPEN)
    if (mark !== undefined) writeSync(markFile, mark, 0)
    return wal.size
  },
  rollback() {
    failure = undefined
    hasBegun = false
    if (database.isTransaction) database.exec('ROLLBACK')
  },
  get: (sql, ...values) => prepared(sql).get(...values),
  exec: (sql) => database.exec(sql),
  checkpoint(mode) {
    const timeoutMs = Number(writer.get('PRAGMA busy_timeout')![0])
    try {
      database.exec('PRAGMA busy_timeout = 0')
      const [busy, frames, copied] = writer.get(`PRAGMA wal_checkpoint(${mode})`)!
      return Number(busy) === 0 && copied === frames
    } finally {
      database.exec(`PRAGMA busy_timeout = ${timeoutMs}`)
    }
  },
  close() {
    database.close()
    closeSync(markFile)
  },
}

port.on('message', ([method, ...values]: [keyof Writer, ...unknown[]]) => {
  try {
    const result = (writer[method] as (...values: unknown[]) => unknown)(...values)
    if (method !== 'add') port.postMessage({ result } satisfies Answer)
  } catch (error) {
    const { message, errcode } = error as Error & { errcode: number }
    port.postMessage({ message, errcode } satisfies Answer)
  }
  if (method === 'close') port.close()
})
