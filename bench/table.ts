/**
 * Measures a till and a node where speed counts. The short set of all questions, in about 30 minutes: ours beside
 * another program or the bare limit, measured in turn in the same run. It is what `npm run bench` runs without a name.
 *
 * It prints the table, and writes the same to bench.json. `--write` puts it into docs/performance.md too,
 * `--entries 10000,100000` asks the questions with a size on other sizes, and `--only TEXT,TEXT` asks only those whose
 * name has one of the texts. Programs to compare with are found on the PATH.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { COUCHDB } from './lib/couchdb.ts'
import { writeDataSet } from './lib/data-set.ts'
import { startNode } from './lib/node.ts'
import { isInstalled, pathOf } from './lib/program.ts'
import { backupWait } from './table/backup-wait.ts'
import { catchUp } from './table/catch-up.ts'
import { continuousBackup } from './table/continuous-backup.ts'
import { backingUp, exporting, importing } from './table/copies.ts'
import { besideCouchDb } from './table/couchdb.ts'
import { crowd } from './table/crowd.ts'
import { csvImport } from './table/csv.ts'
import { eventLog } from './table/event-log.ts'
import { firstSync } from './table/first-sync.ts'
import { globDelete } from './table/glob-delete.ts'
import { crowdInGroups } from './table/group-chat.ts'
import { hiddenFields } from './table/hidden-fields.ts'
import { idle } from './table/idle.ts'
import { manyTeams } from './table/many-teams.ts'
import { machine, rowJson, sectionsOf, writeSection } from './table/print.ts'
import { reads } from './table/reads.ts'
import { requests } from './table/requests.ts'
import type { DataSet, Row } from './table/row.ts'
import { rowPermissions } from './table/row-permissions.ts'
import { seenElsewhere } from './table/seen-elsewhere.ts'
import { socketWrites } from './table/socket-writes.ts'
import { memoryAtStart } from './table/start.ts'
import { storeWrites } from './table/store-writes.ts'
import { subscription } from './table/subscription.ts'
import { thinLinks } from './table/thin-links.ts'
import { CHROMIUM, till } from './table/till.ts'
import { watchedTotals } from './table/totals.ts'
import { transactions } from './table/transactions.ts'
import { besideZero, missingForZero } from './table/zero.ts'

const PROGRAMS = ['redis-server', 'etcd', 'nats-server', 'pocketbase']

/** Questions whose answer does not depend on how much the node holds. */
const QUESTIONS = {
  till,
  besideCouchDb,
  besideZero,
  eventLog,
  socketWrites,
  storeWrites,
  continuousBackup,
  backupWait,
  transactions,
  requests,
  seenElsewhere,
  catchUp,
  manyTeams,
  hiddenFields,
  crowd,
  crowdInGroups,
  memoryAtStart,
  thinLinks,
}

/** The others, in their order: the first one brings the data, and the last one deletes some of it. */
const SIZED = {
  importing,
  csvImport,
  rowRights: rowPermissions,
  watchedTotals,
  exporting,
  backingUp,
  firstSync,
  reads,
  idle,
  subscription,
  globDelete,
}

const { values: flags } = parseArgs({
  args: process.argv.slice(2).filter((arg) => arg !== 'table'),
  options: {
    write: { type: 'boolean', default: false },
    entries: { type: 'string', default: '1000000' },
    only: { type: 'string', default: '' },
  },
})

// Each server that is started ends with this process, by a listener of its own.
process.setMaxListeners(50)

const start = performance.now()
const missingOfTable = PROGRAMS.filter((program) => !isInstalled(program))
const missingOfComparisons = [
  ...(pathOf(COUCHDB) ? [] : ['couchdb (and so PouchDB and RxDB)']),
  ...(CHROMIUM ? [] : ['chromium']),
]
const missing = [...missingOfTable, ...missingOfComparisons, ...missingForZero()]
const rows: Row[] = []
const failures: string[] = []
for (const [name, question] of Object.entries(QUESTIONS)) {
  if (isAsked(name)) await answer(name, question())
}
if (Object.keys(SIZED).some(isAsked)) {
  for (const entries of flags.entries.split(',')) await askSized(Number(entries))
}
const seconds = Math.round((performance.now() - start) / 1000)
const sections = sectionsOf(rows)
for (const { table } of sections) console.log(`${table}\n`)
console.log(`${footnoteOf(missing)} It took ${seconds} s.`)
const found = { machine: machine(), seconds, missing, rows: rows.map(rowJson) }
writeFileSync(new URL('../bench.json', import.meta.url), `${JSON.stringify(found, null, 2)}\n`)
if (failures.length === 0 && flags.write) {
  for (const section of sections) {
    const events = missing.filter((program) => program === 'nats-server')
    const leftOut =
      { table: missingOfTable, events, zero: [] }[section.name] ?? missingOfComparisons
    await writeSection(section, footnoteOf(leftOut))
  }
}
for (const failure of failures) console.error(`failed: ${failure}`)
process.exit(failures.length === 0 ? 0 : 1)

function isAsked(name: string): boolean {
  const texts = flags.only.toLowerCase().split(',')
  return texts.some((text) => name.toLowerCase().includes(text))
}

function footnoteOf(leftOut: readonly string[]): string {
  return `${machine()}.${leftOut.length > 0 ? ` Left out, as not found: ${leftOut.join(', ')}.` : ''}`
}

async function answer(name: string, answers: AsyncIterable<Row>): Promise<void> {
  process.stderr.write(`${name} … `)
  const began = performance.now()
  try {
    for await (const row of answers) rows.push(row)
  } catch (error) {
    // The others are worth an answer all the same.
    failures.push(`${name}: ${String(error)}`)
  }
  process.stderr.write(`${((performance.now() - began) / 1000).toFixed(1)} s\n`)
}

async function askSized(entries: number): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const file = join(dir, 'data.ndjson')
  await writeDataSet(file, entries)
  const node = await startNode('--id', 'node')
  const data: DataSet = { entries, file, dir, node }
  for (const [name, question] of Object.entries(SIZED)) {
    const isNeeded = name === importing.name
    if (isNeeded || isAsked(name)) await answer(`${name}, ${entries}`, question(data))
  }
  await data.node.stop()
  rmSync(dir, { recursive: true })
}
