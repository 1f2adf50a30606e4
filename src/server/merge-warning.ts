import type { Env } from '../core/env.ts'
import type { UncheckedMerge } from '../state/rules/rules.ts'
import { type Logger, warnOperator } from './log.ts'

/** The shortest time between two warnings of one filter. */
const PAUSE_MS = 60_000

/** Returns a function that warns of an entry that a late write has left in a state that its filter has not seen. */
export function mergeWarning(env: Env, logger: Logger | undefined) {
  const warnedMs = new Map<string, number>()
  return ({ path, pattern }: UncheckedMerge): void => {
    const nowMs = env.monotonicMs()
    if (nowMs - (warnedMs.get(pattern) ?? -Infinity) < PAUSE_MS) return
    warnedMs.set(pattern, nowMs)
    const message = `a late offline write was merged with newer changes, and '${path}' now differs from what its write filter or schema has returned, so it may break a rule of that filter, or have a stale computed field`
    warnOperator(logger, { path, pattern }, message)
  }
}
