import { setTimeout as pause } from 'node:timers/promises'
import { skerryError } from '../../core/errors.ts'

const POLL_INTERVAL_MS = 20

const TIMEOUT_MS = 60_000

/**
 * Polls until the condition holds, and returns the milliseconds that took.
 * @throws SKERRY_DEMO_FAILED if it does not hold within a minute
 */
export async function until(what: string, holds: () => Promise<boolean>): Promise<number> {
  const startMs = performance.now()
  while (!(await holds())) {
    if (performance.now() - startMs > TIMEOUT_MS) {
      throw skerryError('DEMO_FAILED', `waited ${TIMEOUT_MS / 1000} s in vain until ${what}`)
    }
    await pause(POLL_INTERVAL_MS)
  }
  return performance.now() - startMs
}

/** Waits a few milliseconds, so that earlier and later writes get distinguishable timestamps. */
export async function laterMillisecond(): Promise<void> {
  // A deletion's timestamp is known to two milliseconds only.
  const dueMs = Date.now() + 3
  while (Date.now() < dueMs) await pause(1)
}
