import { inspect } from 'node:util'
import * as fc from 'fast-check'
import { test, type TestContext } from 'vitest'
import { firstSeed, runCount } from '../support/tiers.ts'
import { type CallerKind, CALLERS } from './callers.ts'
import { Node } from './node.ts'
import { assertOneOrder, callText, oneLine } from './order.ts'
import { everything } from './programs.ts'
import { type Program, Run, type Step } from './run.ts'
import { shrink } from './shrink.ts'

/** What a model test plays, and what must hold. The defaults are one node, all callers and all steps. */
export interface Scene {
  /** The number of seeds, unless TEST_RUNS is set. */
  readonly runs: number
  /** Starts the nodes, which all seeds share. Callers are dealt to them in turn. */
  readonly nodes?: (context: TestContext) => Promise<Node[]>
  readonly callers?: Readonly<
    Record<string, (...given: [...Parameters<CallerKind>, Run]) => ReturnType<CallerKind>>
  >
  readonly steps?: fc.Arbitrary<Step['does']>
  /** The most steps of one round. The search for an order grows exponentially with them. */
  readonly maxSteps?: number
  /** Runs before the first round. */
  readonly prepare?: (run: Run) => Promise<unknown>
  /** Runs after each round, once the callers have delivered all and before the nodes are read. */
  readonly settle?: (run: Run) => Promise<unknown>
  /** Throws if the run broke a promise. By default, one order of `run.calls` must explain their answers. */
  readonly check?: (run: Run) => Promise<void> | void
}

/** The deadline of a run in which an answer never comes. */
const RUN_TIMEOUT_MS = 120_000

/** A seed decides the program but not the timing, so a smaller program gets several chances to fail. */
const SHRINK_TRIES = 3
const SHRINK_MS = 1000 * Number(process.env['MODEL_SHRINK_SECONDS'] ?? 20)

/** Defines a test that plays a program for each seed, and shrinks the first that fails. */
export function modelTest(name: string, scene: Scene): void {
  const first = firstSeed()
  const runs = runCount(scene.runs, { soak: 5 * scene.runs })
  test(name, { timeout: 0 }, async (context) => {
    const nodes = (await scene.nodes?.(context)) ?? [await Node.open()]
    for (let seed = first; seed < first + runs; seed++) {
      const failure = await smallestFailure(scene, nodes, seed)
      if (failure) throw new Error(`TEST_SEED=${seed} TEST_RUNS=1 fails.\n${failure}`)
    }
  })
}

function programsOf({
  callers = CALLERS,
  steps = everything,
  maxSteps = 12,
}: Scene): fc.Arbitrary<Program> {
  const step = fc.record({
    does: steps,
    caller: fc.nat(11),
    isAwaited: fc.constantFrom(false, false, true),
  })
  return fc.record({
    rounds: fc.array(fc.array(step, { minLength: 1, maxLength: maxSteps, size: 'max' }), {
      minLength: 1,
      maxLength: 12,
      size: 'max',
    }),
    callers: fc.array(fc.constantFrom(...Object.keys(callers)), { minLength: 1, maxLength: 4 }),
    isIndexed: fc.boolean(),
  })
}

async function smallestFailure(
  scene: Scene,
  nodes: Node[],
  seed: number,
): Promise<string | undefined> {
  const program = (await fc.sample(fc.noBias(programsOf(scene)), { seed, numRuns: 1 }))[0]!
  let smallest = await failureOf(scene, nodes, program)
  // Nothing can be learnt from smaller programs if the failure has ended a node.
  if (!smallest || nodes.some((node) => !node.isRunning)) return smallest
  const deadline = Date.now() + SHRINK_MS
  await shrink(program, async (smaller) => {
    for (let tries = 0; tries < SHRINK_TRIES && Date.now() < deadline; tries++) {
      const failure = await failureOf(scene, nodes, smaller)
      smallest = failure ?? smallest
      if (failure) return true
    }
    return false
  })
  return smallest
}

async function failureOf(
  scene: Scene,
  nodes: Node[],
  program: Program,
): Promise<string | undefined> {
  const run = new Run(nodes, program.isIndexed)
  let timer: NodeJS.Timeout | undefined
  const timeout = new Promise((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error('The run does not end.')), RUN_TIMEOUT_MS)
  })
  try {
    await Promise.race([play(scene, run, program), timeout])
    return undefined
  } catch (error) {
    return report(run, program, error)
  } finally {
    clearTimeout(timer)
    for (const caller of run.callers) await caller.close()
  }
}

async function play(scene: Scene, run: Run, program: Program): Promise<void> {
  const kinds: NonNullable<Scene['callers']> = scene.callers ?? CALLERS
  for (const [number, kind] of program.callers.entries()) {
    run.callers.push(kinds[kind]!(`${kind}${number}`, run.nodes[number % run.nodes.length]!, run))
  }
  await run.settle()
  await scene.prepare?.(run)
  for (const steps of program.rounds) {
    await run.play(steps)
    await run.settle()
    await scene.settle?.(run)
    await run.observe()
  }
  if (scene.check) await scene.check(run)
  else assertOneOrder(run.calls)
  // Keep the nodes small for the seeds that follow.
  const folders = ['shared', 'log', ...run.callers.map(({ name }) => name)]
  await Promise.all(
    folders.map((name) => run.nodes[0]!.call('delete', `${run.wire.prefix}${name}/*`)),
  )
}

function report({ callers, calls, wire }: Run, { rounds }: Program, error: unknown): string {
  const stepText = ({ caller, isAwaited, does }: Step): string =>
    `  ${callers[caller % callers.length]?.name}: ${isAwaited ? 'await ' : ''}${oneLine(does)}`
  return [
    ...rounds.flatMap((steps, at) => [`Round ${at + 1}:`, ...steps.map(stepText)]),
    `Calls below ${wire.prefix}, with their beginning and end:`,
    ...calls.map(callText),
    inspect(error, { depth: 5 }),
  ].join('\n')
}
