import type { Env } from '../core/env.ts'
import { STEP_CHARACTERS, type Steps } from '../core/turns.ts'
import type { Change, CommitListener } from '../store/entry-store.ts'
import { Backlog, weightOf } from './live/backlog.ts'
import type { Rules } from './rules/rules.ts'

/** The most characters of changes that may queue up for `onChange` hooks. Beyond it, the hooks run without a pause. */
const MAX_WAITING = 32 * 1024 * 1024

/** The weight of a change from which its writer waits for the hook, so that the next large write finds its memory free. */
const AWAITED = 1024 * 1024

/** Makes a commit listener that runs the `onChange` hooks in order. Large commits yield to the event loop. */
export function announcer(rules: Rules, env: Env): CommitListener {
  const backlog = new Backlog(env)
  function* announcing(changes: readonly Change[], weight: number): Steps<void> {
    const mayPause = () =>
      backlog.weight >= STEP_CHARACTERS && backlog.weight - weight < MAX_WAITING
    for (const change of changes) {
      if (change.before === change.after) continue
      for (const step of rules.announcing(change)) if (mayPause()) yield step
      if (mayPause()) yield
    }
  }
  return ({ changes }, delay) => {
    const weight = weightOf(changes)
    const steps = announcing(changes, weight)
    if (weight < AWAITED) return backlog.add(steps, weight)
    const announced = backlog.run(steps, weight)
    for (const change of changes) {
      if (weightOf([change]) >= AWAITED) delay?.(announced, [change.entry.path])
    }
  }
}
