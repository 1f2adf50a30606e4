import { cpus } from 'node:os'
import { elapsed } from '../lib/load.ts'

const SAMPLE_MS = 250
const MAX_SAMPLES = 20

/** The share of one core that an idle machine may use. */
const IDLE_LOAD = 0.2

/** One side of a comparison. Each `yield` ends a turn. */
export type Turns<Result> = AsyncGenerator<void, Result>

/** Runs one step of each side in turn, so that a drift of the machine's speed affects all alike. */
export async function takeTurns<Result>(sides: readonly Turns<Result>[]): Promise<Result[]> {
  const results: Result[] = []
  const running = new Map<number, Turns<Result | undefined>>(sides.entries())
  try {
    while (running.size > 0) {
      for (const [at, side] of running) {
        await untilIdle()
        const step = await side.next()
        if (!step.done) continue
        results[at] = step.value!
        running.delete(at)
      }
    }
    return results
  } finally {
    for (const side of running.values()) await side.return(undefined)
  }
}

/** Waits for the work that the last turn has left in the background, such as a compaction. */
async function untilIdle(): Promise<void> {
  const busyMs = () =>
    cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0)
  for (let samples = 0; samples < MAX_SAMPLES; samples++) {
    const before = busyMs()
    await elapsed(SAMPLE_MS)
    if (busyMs() - before <= IDLE_LOAD * SAMPLE_MS) return
  }
  process.stderr.write('(the machine is busy) ')
}
