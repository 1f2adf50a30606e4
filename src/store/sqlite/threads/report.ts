// The thread that runs one read-only statement, and posts its rows.
import { parentPort, workerData } from 'node:worker_threads'
import type { ReportData } from '../calls.ts'
import { openDatabase, type Statement, type Value } from '../driver.ts'
import { vacuumTarget, writeReportCopy } from '../report-copy.ts'

/** The bound on a result, which is held in memory whole. Each value counts its length and `VALUE_BYTES`. */
const MAX_MEBIBYTES = 64
const VALUE_BYTES = 64

const { file, sql, values } = workerData as ReportData
const database = openDatabase(file, true)
try {
  database.exec('PRAGMA busy_timeout = 5000')
  const statement = database.prepare(sql)
  const copy = vacuumTarget(database, sql, values)
  if (copy !== undefined) writeReportCopy(database, copy)
  parentPort!.postMessage(copy === undefined ? rowsOf(statement) : [])
} finally {
  database.close()
}

function rowsOf(statement: Statement): object[] {
  statement.setReadBigInts(true)
  const rows = []
  let bytes = 0
  // Without `setReturnArrays`, a row is an object.
  for (const row of statement.iterate(...values) as Iterable<object> as Iterable<
    Record<string, Value>
  >) {
    for (const [name, value] of Object.entries(row)) {
      if (typeof value === 'bigint' && Number.isSafeInteger(Number(value)))
        row[name] = Number(value)
      const hasLength = typeof value === 'string' || value instanceof Uint8Array
      bytes += VALUE_BYTES + (hasLength ? value.length : 0)
    }
    if (bytes > MAX_MEBIBYTES * 2 ** 20)
      throw new Error(`its result has more than ${MAX_MEBIBYTES} MiB`)
    rows.push(row)
  }
  return rows
}
