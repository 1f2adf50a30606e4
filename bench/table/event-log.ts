import { randomBytes } from 'node:crypto'
import { BATCH, natsLog, type ReplicatedLog, skerryLog } from '../lib/event-logs.ts'
import { median } from '../lib/figures.ts'
import { elapsed } from '../lib/load.ts'
import { cpuSeconds } from '../lib/process.ts'
import { isInstalled } from '../lib/program.ts'
import type { Row } from './row.ts'

interface Workload {
  readonly question: string
  readonly events: number
  readonly run: (log: ReplicatedLog, events: number) => Promise<unknown>
  readonly isAfterSweep?: boolean
  /** Runs before each round, and is not measured. */
  readonly prepare?: (log: ReplicatedLog) => Promise<unknown> | undefined
  /** The highest ratio to NATS that is aimed at. */
  readonly aim?: number
}

/** The first round of each workload only warms up. */
const ROUNDS = 4
/** The third replica is written after the answer. */
const SETTLE_MS = 200

const PUTS: readonly Workload[] = [
  { question: 'put, 32 clients', events: 2_000, run: putSingly(32), aim: 1 },
  { question: 'put, 1 client', events: 250, run: putSingly(1) },
  { question: `put, ${BATCH} at a time`, events: 2_000, run: putInBatches },
]

const STORED = ROUNDS * PUTS.reduce((sum, { events }) => sum + events, 0)

const READS: readonly Workload[] = [
  {
    question: 'read all, just written',
    events: STORED,
    run: (log, events) => log.read(events),
    aim: 4,
  },
  {
    question: 'read all, after a sweep',
    events: STORED,
    run: (log, events) => log.read(events),
    isAfterSweep: true,
    aim: 2,
  },
  {
    question: 'consume, saving each event',
    events: 1_000,
    run: (log, events) => log.consume(events, false),
  },
  {
    question: `consume, saving every ${BATCH}`,
    events: STORED,
    run: (log, events) => log.consume(events, true),
    aim: 1,
  },
  {
    question: 'consume in batches, shared by three',
    events: STORED,
    run: (log, events) => log.share(events),
  },
  {
    question: 'the same, posted to a URL',
    events: STORED,
    prepare: (log) => log.preparePost?.(),
    run: (log, events) => log.post(events),
  },
]

/** Measures the CPU time of three servers for each event of 200 bytes, in turns with NATS JetStream. */
export async function* eventLog(): AsyncGenerator<Row> {
  const logs = [await skerryLog()]
  try {
    if (isInstalled('nats-server')) logs.push(await natsLog())
    for (const workload of [...PUTS, ...READS]) {
      if (workload.isAfterSweep) for (const log of logs) await log.sweep?.()
      const costs = logs.map((): number[] => [])
      for (let round = 0; round < ROUNDS; round++) {
        for (const [at, log] of logs.entries()) costs[at]!.push(await costUs(log, workload))
      }
      const [ours, ...others] = costs.map((rounds) => median(rounds.slice(1)))
      const { question, aim } = workload
      yield {
        ...{ section: 'events', question, ours: ours!, unit: 'µs' },
        peers: others.map((value) => ({ name: 'NATS', value })),
        ...(aim !== undefined && others.length > 0 && { goal: { bound: '≤', value: aim } }),
      }
    }
  } finally {
    for (const log of logs) await log.stop()
  }
}

async function costUs(log: ReplicatedLog, { events, prepare, run }: Workload): Promise<number> {
  await prepare?.(log)
  const used = () => log.pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)
  const before = used()
  await run(log, events)
  await elapsed(SETTLE_MS)
  return ((used() - before) * 1e6) / events
}

function putSingly(clients: number): Workload['run'] {
  return (log, events) => {
    const client = async () => {
      while (events-- > 0) await log.put(newEvent())
    }
    return Promise.all(Array.from({ length: clients }, client))
  }
}

async function putInBatches(log: ReplicatedLog, events: number): Promise<void> {
  for (; events > 0; events -= BATCH) await log.putMany(Array.from({ length: BATCH }, newEvent))
}

function newEvent(): string {
  return `{"celsius":21,"text":"${randomBytes(88).toString('hex')}"}`
}
