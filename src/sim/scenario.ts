import { messageOf } from '../core/errors.ts'
import { Random } from './random.ts'
import { Trace } from './trace.ts'
import { Violation, World } from './world.ts'

/** A named simulation with its own setup, faults and checks. */
export interface Scenario {
  readonly name: string
  /** The description shown by `--list`. */
  readonly summary: string
  /** Runs the simulation. Throws a {@link Violation} if an invariant is broken. */
  readonly run: (world: World) => Promise<void>
}

export interface Outcome {
  readonly scenario: string
  readonly seed: number
  readonly events: number
  /** A hash of the run's event log. Two runs with the same seed must have the same hash. */
  readonly trace: string
  readonly violation?: string
}

/** Runs a scenario with a seed, which decides everything that happens in it. */
export async function simulate(
  { name, run }: Scenario,
  seed: number,
  print?: (line: string) => void,
): Promise<Outcome> {
  const trace = new Trace(print)
  const world = new World(new Random(seed), trace)
  const escaped = (error: unknown): void => {
    const { stack } = error as Error
    world.fail('crash', `a rejection that nobody handles: ${stack ?? messageOf(error)}`)
  }
  process.on('unhandledRejection', escaped)
  let violation: string | undefined
  try {
    await run(world)
    await world.run(0)
  } catch (error) {
    violation =
      error instanceof Violation ? error.message : ((error as Error).stack ?? String(error))
  } finally {
    process.off('unhandledRejection', escaped)
  }
  const outcome = { scenario: name, seed, events: world.events, trace: trace.digest() }
  return violation === undefined ? outcome : { ...outcome, violation }
}
