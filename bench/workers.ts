/**
 * What does a rolling deploy cost? Three workers on PostgreSQL are replaced one by one, under new ids and with default
 * options. Prints the workers' processor time for that, without the start of their processes, and fails if a member is
 * declared dead, a lease is lost, or a key runs twice.
 *
 * `KEYS=1000,10000` takes other sizes. With `CHECKPOINTS=1`, each job reads its checkpoint first and saves it last.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { createCluster } from '../src/cluster.ts'
import { PostgresServer } from '../test/features/postgres/server.ts'
import type { Run, WorkerReport } from './lib/worker-node.ts'

const SIZES = (process.env['KEYS'] ?? '10000,100000').split(',').map(Number)
const WORKERS = 3
const POLL_MS = 250
const SETTLE_MS = 300_000

class WorkerProcess {
  readonly id: string
  readonly #child: ChildProcess
  readonly #exited = new AbortController()

  constructor(id: string, url: string, cluster: string) {
    this.id = id
    this.#child = fork(new URL('lib/worker-node.ts', import.meta.url), [id, url, cluster])
    this.#child.once('close', () => this.#exited.abort(new Error(`${id} has exited`)))
  }

  async nextReport(): Promise<WorkerReport> {
    const [report] = (await once(this.#child, 'message', this.#exited)) as [WorkerReport]
    return report
  }

  report(): Promise<WorkerReport> {
    this.#child.send('report')
    return this.nextReport()
  }

  stop(): Promise<WorkerReport> {
    this.#child.kill('SIGTERM')
    return this.nextReport()
  }
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)

/** Waits until all keys run and each worker has about its share. */
async function settled(workers: readonly WorkerProcess[], keys: number): Promise<WorkerReport[]> {
  for (const endMs = performance.now() + SETTLE_MS; performance.now() < endMs;) {
    const reports = await Promise.all(workers.map((worker) => worker.report()))
    const counts = reports.map(({ running }) => running)
    if (sum(counts) === keys && Math.min(...counts) > (0.8 * keys) / workers.length) return reports
    await sleep(POLL_MS)
  }
  throw new Error(`${keys} keys do not all run after ${SETTLE_MS} ms`)
}

function overlapsIn(runs: readonly Run[]): number {
  const endedMs = new Map<string, number>()
  let overlaps = 0
  for (const [key, fromMs, toMs] of runs.toSorted((a, b) => a[1] - b[1])) {
    if (fromMs < (endedMs.get(key) ?? 0)) overlaps++
    endedMs.set(key, toMs)
  }
  return overlaps
}

/** Returns the processor time of one deploy, in milliseconds. */
async function deploy(registry: string, keys: number): Promise<number> {
  const name = `deploy-${keys}`
  const workers: WorkerProcess[] = []
  const start = async (id: string): Promise<void> => {
    workers.push(new WorkerProcess(id, registry, name))
    await workers.at(-1)!.nextReport()
  }
  const observer = createCluster({ registry, name, monitor: false })
  await observer.start()
  for (let number = 1; number <= WORKERS; number++) await start(`old-${number}`)
  await observer.distribute(Array.from({ length: keys }, (_, index) => `feed-${index}`))
  const before = await settled(workers, keys)

  const fromMs = performance.now()
  const stopped: WorkerReport[] = []
  for (let number = 1; number <= WORKERS; number++) {
    await start(`new-${number}`)
    await settled(workers, keys)
    stopped.push(await workers.shift()!.stop())
    await settled(workers, keys)
  }
  const seconds = (performance.now() - fromMs) / 1000
  const after = [...stopped, ...(await settled(workers, keys))]
  const cpuMs = sum(after.map((one) => one.cpuMs)) - sum(before.map((one) => one.cpuMs))
  const leftOver = observer.members().length - WORKERS

  const last = await Promise.all(workers.map((worker) => worker.stop()))
  await observer.destroy()
  const faults = {
    'false deaths': Math.max(...after.map(({ deaths }) => deaths)),
    'lost leases': sum(after.map(({ lostLeases }) => lostLeases)),
    'keys run twice': overlapsIn([...stopped, ...last].flatMap(({ runs = [] }) => runs)),
    'members left over': leftOver,
  }
  if (sum(Object.values(faults)) > 0) process.exitCode = 1
  const stallMs = Math.max(...after.map(({ longestStallMs }) => longestStallMs))
  console.log(
    `${keys} keys: ${(cpuMs / 1000).toFixed(1)} s of CPU in ${seconds.toFixed(0)} s; ` +
      `longest stall ${stallMs.toFixed(0)} ms; ` +
      Object.entries(faults)
        .map(([what, count]) => `${count} ${what}`)
        .join(', '),
  )
  return cpuMs
}

const postgres = await PostgresServer.start()
try {
  const costs: number[] = []
  for (const keys of SIZES) costs.push(await deploy(postgres.url, keys))
  const [keys, cpu] = [SIZES.at(-1)! / SIZES[0]!, costs.at(-1)! / costs[0]!]
  console.log(`${keys} times the keys take ${cpu.toFixed(1)} times the CPU`)
} finally {
  await postgres.stop()
}
