import {
  BATCH,
  CALLERS,
  natsLog,
  newEvent,
  postingLog,
  type PostingLog,
  type ReplicatedLog,
  skerryLog,
} from '../lib/event-logs.ts'
import { median } from '../lib/figures.ts'
import { elapsed } from '../lib/load.ts'
import { cpuSeconds } from '../lib/process.ts'
import { isInstalled } from '../lib/program.ts'
import type { Row } from './row.ts'

interface Workload<Log = ReplicatedLog> {
  readonly question: string
  readonly events: number
  readonly run: (log: Log, events: number) => Promise<unknown>
  /** Runs before the first round, and is not measured. */
  readonly setUp?: (log: Log, events: number) => Promise<unknown> | undefined
  /** Runs before each round, and is not measured. */
  readonly prepare?: (log: Log, events: number) => Promise<unknown>
  /** The highest ratio to NATS that is aimed at. */
  readonly aim?: number
}

/** The last rounds, whose median is the result. All earlier ones warm up. */
const COUNTED_ROUNDS = 3
const MAX_ROUNDS = 12
/** The warm-up goes on while the counted rounds cost less than this share of the ones before. */
const STILL_FALLING = 0.9
/** The third replica is written after the answer. */
const SETTLE_MS = 200
const STORED = 24_000

const PUTS: readonly Workload[] = [
  {
    question: `put, ${CALLERS} callers in one program`,
    events: 5_000,
    run: (log, events) => log.putFromProgram(newEvents(events)),
    aim: 1.5,
  },
  {
    question: `put, ${CALLERS} connections`,
    events: 2_500,
    run: (log, events) => log.putFromClients(newEvents(events), CALLERS),
  },
  {
    question: 'put, 1 connection',
    events: 300,
    run: (log, events) => log.putFromClients(newEvents(events), 1),
  },
  { question: `put, ${BATCH} at a time`, events: 15_000, run: putInBatches, aim: 1 },
]

const READS: readonly Workload[] = [
  {
    question: 'read all, just written',
    events: STORED,
    setUp: putInBatches,
    run: (log, events) => log.read(events),
    aim: 1,
  },
  {
    question: 'read all, after a sweep',
    events: STORED,
    setUp: (log) => log.sweep?.(),
    run: (log, events) => log.read(events),
    aim: 1,
  },
  {
    question: 'consume, saving each event',
    events: 500,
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
    aim: 2,
  },
]

const POSTS: Workload<PostingLog> = {
  question: 'post new events to a URL, shared by three',
  events: 12_000,
  async prepare(log, events) {
    await log.hold()
    await putInBatches(log, events)
    await elapsed(SETTLE_MS)
  },
  run: (log, events) => log.release(events),
}

/** Measures the CPU time of three servers for each event of 200 bytes, in turns with NATS JetStream. */
export async function* eventLog(): AsyncGenerator<Row> {
  const hasNats = isInstalled('nats-server')
  const both = hasNats ? [skerryLog, natsLog] : [skerryLog]
  // The reads get servers of their own, since the number of puts depends on the warm-up.
  yield* measure(both, PUTS)
  yield* measure(both, READS)
  // NATS posts nothing, so its cell stays empty.
  const peers = hasNats ? [{ name: 'NATS', value: NaN }] : []
  for await (const row of measure([postingLog], [POSTS])) yield { ...row, peers }
}

async function* measure<Log extends ReplicatedLog>(
  starts: readonly (() => Promise<Log>)[],
  workloads: readonly Workload<Log>[],
): AsyncGenerator<Row> {
  const logs: Log[] = []
  try {
    for (const start of starts) logs.push(await start())
    for (const workload of workloads) {
      const { question, events, aim } = workload
      for (const log of logs) await workload.setUp?.(log, events)
      const costs = logs.map((): number[] => [])
      for (let round = 0; round < MAX_ROUNDS && !costs.every(isWarm); round++) {
        for (const [at, log] of logs.entries()) costs[at]!.push(await costUs(log, workload))
      }
      const [ours, ...others] = costs.map((rounds) => median(rounds.slice(-COUNTED_ROUNDS)))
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

function isWarm(costs: readonly number[]): boolean {
  const earlier = costs.slice(-2 * COUNTED_ROUNDS, -COUNTED_ROUNDS)
  if (earlier.length < COUNTED_ROUNDS) return false
  return median(costs.slice(-COUNTED_ROUNDS)) >= STILL_FALLING * median(earlier)
}

async function costUs<Log extends ReplicatedLog>(
  log: Log,
  { events, prepare, run }: Workload<Log>,
): Promise<number> {
  await prepare?.(log, events)
  const used = () => log.pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)
  const before = used()
  await run(log, events)
  await elapsed(SETTLE_MS)
  return ((used() - before) * 1e6) / events
}

async function putInBatches(log: ReplicatedLog, events: number): Promise<void> {
  for (; events > 0; events -= BATCH) await log.putMany(newEvents(BATCH))
}

function newEvents(length: number): string[] {
  return Array.from({ length }, newEvent)
}
