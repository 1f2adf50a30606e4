import { turnEnd } from '../../src/runtime/event-loop.ts'
import type { VirtualEnv } from '../../src/testing/env.ts'

/** Advances simulated time in steps, and lets the pending promises settle around each step. */
export async function passTime(env: VirtualEnv, ms: number, stepMs = ms): Promise<void> {
  await turnEnd()
  for (let left = ms; left > 0; left -= stepMs) {
    env.advance(Math.min(left, stepMs))
    await turnEnd()
  }
}
