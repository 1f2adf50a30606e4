import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { openDatabase } from '../../src/store/sqlite/driver.ts'
import { elapsed } from './load.ts'
import { builtStore } from './side.ts'

const WARMUP_MS = 500
const MEASURE_MS = 1500

/** Takes one write; the promise resolves once a power cut could not take it back. */
type Target = (key: string, data: string) => Promise<unknown>

/** Groups concurrent writes: while one group syncs, the next gathers. */
function grouped(commit: (group: [string, string][]) => Promise<unknown>): Target {
  let gathering: [string, string][] = []
  let next: Promise<unknown> | undefined
  let running: Promise<unknown> = Promise.resolve()
  return (key, data) => {
    gathering.push([key, data])
    next ??= running.then(() => {
      const group = gathering
      gathering = []
      next = undefined
      return (running = commit(group))
    })
    return next
  }
}

/** The targets of durable writes: a log, bare SQLite, and the store. */
export const targets: Record<string, (dir: string) => Promise<Target>> = {
  log: async (dir) => {
    const file = await open(join(dir, 'log'), 'a')
    return grouped(async (group) => {
      await file.write(group.map(([key, data]) => `${key} ${data}\n`).join(''))
      await file.datasync()
    })
  },
  sqlite: async (dir) => {
    const database = openDatabase(join(dir, 'bare.sqlite'))
    database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL')
    database.exec('CREATE TABLE pairs (key TEXT PRIMARY KEY, value TEXT)')
    const put = database.prepare(
      'INSERT INTO pairs VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value',
    )
    return grouped((group) => {
      database.exec('BEGIN')
      for (const pair of group) put.run(...pair)
      database.exec('COMMIT')
      // Timers need their turn.
      return new Promise((resolve) => setImmediate(resolve))
    })
  },
  skerry: async (dir) => {
    const { LocalStore, openEngine, machineEnv } = await builtStore()
    const store = await LocalStore.open(await openEngine(dir), machineEnv)
    store.watch(() => undefined)
    return (path, data) => store.write([{ path, decide: () => data }])
  },
}

/** Half of the writes are new paths, half overwrite one of the 50,000 newest. */
async function measure(name: string, writers: number): Promise<Figures> {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const target = await targets[name]!(dir)
  const padding = randomBytes(1 << 20).toString('base64')
  let made = 0
  let done = 0
  let over = false
  const writer = async (): Promise<void> => {
    while (!over) {
      const fresh = made < 100 || made % 2 === 0 || Math.random() < 0.5
      const key = fresh ? made++ : Math.floor(made - Math.random() * Math.min(made, 50_000))
      const at = Math.floor(Math.random() * (padding.length - 200))
      await target(`users/${key}`, `"${padding.slice(at, at + 198)}"`)
      done++
    }
  }
  const writing = Promise.all(Array.from({ length: writers }, writer))
  await elapsed(WARMUP_MS)
  const [start, before, cpu] = [performance.now(), done, process.cpuUsage()]
  await elapsed(MEASURE_MS)
  const writes = done - before
  const { user, system } = process.cpuUsage(cpu)
  const perSecond = (writes / (performance.now() - start)) * 1000
  over = true
  await writing
  rmSync(dir, { recursive: true, force: true })
  return { perSecond, cpuUs: (user + system) / writes }
}

export interface Figures {
  readonly perSecond: number
  /** CPU time of one write in all threads, in microseconds. */
  readonly cpuUs: number
}

/** Measures a target in a process of its own. */
export function measureTarget(name: string, writers: number): Figures {
  const file = fileURLToPath(import.meta.url)
  const args = [...process.execArgv, file, '--target', name, String(writers)]
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' })) as Figures
}

const [flag, name, writers] = process.argv.slice(2)
if (flag === '--target') {
  process.stdout.write(JSON.stringify(await measure(name!, Number(writers))))
  process.exit()
}
