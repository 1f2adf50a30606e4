import type { Env } from '../../core/env.ts'
import { EVERYTHING } from '../../core/path.ts'
import { recordLoss, type Trail } from '../decisions.ts'
import { readClock } from '../disk/opening.ts'
import type { Engine, EngineOp } from '../engine.ts'
import { packIdentity, rewound, startRun, unpackIdentity } from '../epochs/identity.ts'
import { endsWithEpoch } from '../epochs/peer-positions.ts'
import { COVERAGE_KEY, coverageOp, unpackCoverage, withLoss } from '../history/coverage.ts'
import { CLOCK_KEY, IDENTITY_KEY, KIND, metadataKey, recordsAt } from '../layout.ts'

// What a server writes in the commit by which it takes the lead of a shared store.

/** Begins a run of the feed, as each start of a node on its own disk does. */
export function planRun(engine: Engine, env: Env): EngineOp[] {
  const run = readNextRun(engine, env)
  return run ? [{ key: IDENTITY_KEY, value: packIdentity(run.identity) }] : []
}

/**
 * Begins an epoch after the database has gone back, and records the lost decisions. In a later commit, both could be
 * lost with the only server that knows, or come after another server's next decision.
 * @param decided the last decisions of the server's copy from before the loss
 */
export async function planRunAfterLoss(
  engine: Engine,
  env: Env,
  decided: Trail,
): Promise<EngineOp[]> {
  const run = readNextRun(engine, env)
  if (run === undefined) return []
  const { identity, seq, mark } = run
  const checkpoints = (await recordsAt(engine, KIND.checkpoint)).map(([key]) => key)
  const coverage = engine.get(COVERAGE_KEY)
  const until = env.now() > mark ? env.now() : mark
  const lost = recordLoss((name) => engine.get(metadataKey(name)), decided)
  return [
    { key: IDENTITY_KEY, value: packIdentity(rewound(env, identity, seq + 1)) },
    ...checkpoints.filter(endsWithEpoch).map((key) => ({ key })),
    ...(coverage ? [coverageOp(withLoss(unpackCoverage(coverage), EVERYTHING, mark, until))] : []),
    ...lost.map(({ name, value }) => ({ key: metadataKey(name), value })),
  ]
}

/** Returns undefined for a store that nobody has opened yet. */
function readNextRun(engine: Engine, env: Env) {
  const stored = engine.get(IDENTITY_KEY)
  const clock = engine.get(CLOCK_KEY)
  if (!stored || !clock) return undefined
  const { seq, mark } = readClock(clock)
  return { identity: startRun(env, unpackIdentity(stored), seq + 1), seq, mark }
}
