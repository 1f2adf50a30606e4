import { randomUUID } from 'node:crypto'
import { programs as findPostgres } from '../../test/features/postgres/server.ts'
import { type Board, type Member, type Task, waitFor } from '../board/board.ts'
import { startSkerryBoard } from '../board/skerry.ts'
import { startZeroBoard, ZERO_CACHE } from '../board/zero.ts'
import { median } from '../lib/figures.ts'
import { elapsed } from '../lib/load.ts'
import { familyBytes, familyCpuMs } from '../lib/process.ts'
import { pathOf } from '../lib/program.ts'
import { takeTurns, type Turns } from '../till/turns.ts'
import type { Row } from './row.ts'

const TASKS = 10_000
const CLIENTS = 6
const CLAIMS = 40
const ROUNDS = 3
const REST_PERIODS = 4
const REST_PERIOD_MS = 5000

/** The time for the servers to end what a job has left to do. */
const SETTLE_MS = 1000

const QUESTIONS = {
  single: { question: 'a checked write that five others see', unit: 'ms' },
  burst: { question: `the same, ${CLAIMS} at once, each`, unit: 'ms' },
  firstSync: { question: `first sync of ${TASKS.toLocaleString('en')} tasks`, unit: 'ms' },
  furtherSync: { question: 'the same, for each further client', unit: 'ms' },
  memory: { question: 'memory with six clients', unit: 'MB' },
}

type Figures = Record<keyof typeof QUESTIONS, number>

/** Names the programs for lack of which {@link besideZero} is skipped. */
export function missingForZero(): string[] {
  if (pathOf(ZERO_CACHE) === undefined) return [`${ZERO_CACHE} (and so Zero)`]
  return findPostgres() === '' ? ['postgres (and so Zero)'] : []
}

/** Measures the processor time and memory of a task board's servers, beside those of Zero. */
export async function* besideZero(): AsyncGenerator<Row> {
  if (missingForZero().length > 0) return
  const tasks = Array.from({ length: TASKS }, (_, n): Task => {
    const title = Array.from({ length: 4 }, () => randomUUID()).join()
    return { id: `t${n}`, title, status: 'todo', votes: n % 90, owner: '' }
  })
  const [ours, theirs] = await takeTurns([
    measure(() => startSkerryBoard(tasks)),
    measure(() => startZeroBoard(tasks)),
  ])
  for (const name of Object.keys(QUESTIONS) as (keyof Figures)[]) {
    const peers = [{ name: 'Zero', value: theirs![name] }]
    yield { section: 'zero', ...QUESTIONS[name], ours: ours![name], peers }
  }
}

async function* measure(start: () => Promise<Board>): Turns<Figures> {
  const board = await start()
  const members: Member[] = []
  let claimed = 0
  async function claim(count: number): Promise<void> {
    const [writer, ...others] = members
    await Promise.all(Array.from({ length: count }, () => writer!.claim(`t${claimed++}`)))
    await waitFor('a claim', () => others.every((member) => member.countClaimed() === claimed))
  }
  async function claimOneByOne(): Promise<void> {
    for (let n = 0; n < CLAIMS; n++) await claim(1)
  }
  try {
    yield
    const cost = await createMeter(board)
    const syncs: number[] = []
    for (let n = 0; n < CLIENTS; n++) {
      yield
      syncs.push(await cost(async () => members.push(await board.join(`user${n}`))))
    }
    const singles: number[] = []
    const bursts: number[] = []
    // The first round warms up.
    for (let round = 0; round <= ROUNDS; round++) {
      yield
      singles.push(await cost(claimOneByOne))
      bursts.push(await cost(() => claim(CLAIMS)))
    }
    return {
      single: median(singles.slice(1)) / CLAIMS,
      burst: median(bursts.slice(1)) / CLAIMS,
      firstSync: syncs[0]!,
      furtherSync: median(syncs.slice(1)),
      memory: familyBytes(board.pids) / 1e6,
    }
  } finally {
    for (const member of members) await member.close()
    await board.stop()
  }
}

/** Returns a function that measures the servers' processor time for a job in ms, less what they use at rest. */
async function createMeter({ pids }: Board) {
  let restShare = Infinity
  // Both sides have work left after their start, so the quietest period counts.
  for (let period = 0; period < REST_PERIODS; period++) {
    const before = familyCpuMs(pids)
    await elapsed(REST_PERIOD_MS)
    restShare = Math.min(restShare, (familyCpuMs(pids) - before) / REST_PERIOD_MS)
  }
  return async (job: () => Promise<unknown>): Promise<number> => {
    const before = familyCpuMs(pids)
    const startMs = performance.now()
    await job()
    await elapsed(SETTLE_MS)
    return familyCpuMs(pids) - before - restShare * (performance.now() - startMs)
  }
}
