import { availableParallelism } from 'node:os'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { type Outcome, simulate } from './scenario.ts'
import { scenarios } from './scenarios.ts'

/** Number of seeds sent to a worker thread at once. */
const BATCH = 8

export interface RunnerOptions {
  /** The names of the scenarios to run. Consecutive seeds take turns among them. */
  readonly scenarios: readonly string[]
  readonly firstSeed: number
  readonly runs: number
  /** Number of worker threads. Default: one per CPU core. */
  readonly workers?: number
}

/** Picks a seed's scenario, round robin. */
function scenarioOf(names: readonly string[], seed: number): string {
  return names[seed % names.length]!
}

/** Runs one seed in this thread. */
export function runSeed(
  names: readonly string[],
  seed: number,
  print?: (line: string) => void,
): Promise<Outcome> {
  return simulate(scenarios.get(scenarioOf(names, seed))!, seed, print)
}

/** Runs consecutive seeds on all cores; `report` gets each outcome as it comes. */
export async function runSeeds(
  options: RunnerOptions,
  report: (outcome: Outcome) => void,
): Promise<void> {
  const { firstSeed, runs, workers = availableParallelism() } = options
  let next = firstSeed
  const batch = (): number[] => {
    const from = next
    next = Math.min(next + BATCH, firstSeed + runs)
    return Array.from({ length: next - from }, (_, i) => from + i)
  }
  const work = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const worker = new Worker(new URL(import.meta.url), { workerData: options.scenarios })
      const feed = (): void => {
        const seeds = batch()
        worker.postMessage(seeds)
        if (seeds.length === 0) resolve()
      }
      worker.on('message', (outcomes: Outcome[]) => {
        outcomes.forEach(report)
        feed()
      })
      worker.on('error', reject)
      feed()
    })
  await Promise.all(Array.from({ length: workers }, work))
}

/**
 * The main loop of a worker thread: runs each batch of seeds and posts the outcomes, until it gets
 * an empty batch.
 */
function serve(names: readonly string[]): void {
  parentPort!.on('message', (seeds: number[]) => {
    if (seeds.length === 0) return parentPort!.close()
    const run = async (): Promise<void> => {
      const outcomes: Outcome[] = []
      for (const seed of seeds) outcomes.push(await runSeed(names, seed))
      parentPort!.postMessage(outcomes)
    }
    void run()
  })
}

if (!isMainThread && parentPort !== null && Array.isArray(workerData)) serve(workerData as string[])
