// One worker of `bench/workers.ts`: a node as in the workers guide, whose jobs wait for their abort.
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { createServer } from '../../src/index.ts'

/** One call of a job, with the times of its start and end. All processes of a machine share that clock. */
export type Run = readonly [key: string, fromMs: number, toMs: number]

export interface WorkerReport {
  readonly running: number
  readonly cpuMs: number
  readonly longestStallMs: number
  readonly deaths: number
  readonly lostLeases: number
  /** Only in the last report. */
  readonly runs?: readonly Run[]
}

const [id = '', registry = '', name = ''] = process.argv.slice(2)
const usesCheckpoints = process.env['CHECKPOINTS'] === '1'
const nowMs = () => Number(process.hrtime.bigint()) / 1e6

process.on('disconnect', () => process.exit())
const cluster = { registry, name, leaveOnShutdown: true }
const node = await createServer({ id, port: 0, memory: true, cluster })
await node.listen()
await node.joined()

const runs: Run[] = []
const counts = { running: 0, deaths: 0, lostLeases: 0 }
const stalls = monitorEventLoopDelay()
stalls.enable()
const cpuAtStart = process.cpuUsage()

function report(): WorkerReport {
  const { user, system } = process.cpuUsage(cpuAtStart)
  return { ...counts, cpuMs: (user + system) / 1000, longestStallMs: stalls.max / 1e6 }
}

node.cluster.on('died', () => counts.deaths++)
const worker = node.cluster.worker(id)
worker.on('revoked', ({ reason }) => (counts.lostLeases += Number(reason === 'lost')))
await worker.run(async (key, { signal, epoch, checkpoint }) => {
  const fromMs = nowMs()
  counts.running++
  try {
    const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve))
    if (usesCheckpoints) await checkpoint.get()
    await aborted
    if (usesCheckpoints) await checkpoint.set(epoch)
  } finally {
    counts.running--
    runs.push([key, fromMs, nowMs()])
  }
})

process.on('message', () => process.send!(report()))
process.once('SIGTERM', () => {
  void node.close().then(() => process.send!({ ...report(), runs }, () => process.disconnect!()))
})
process.send!(report())
