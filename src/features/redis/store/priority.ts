import type { Env } from '../../../core/env.ts'

/** The time after which a round trip to Redis is late. Its reply may be queued behind long ones. */
const LATE_MS = 20

/**
 * Registers a round trip that small requests wait for. Once it is late, long work stands back until it ends.
 * @param isLate true if it is late from the start
 */
export function awaited<T>(env: Env, roundTrip: Promise<T>, isLate = false): Promise<T> {
  const { awaitWrite } = env
  awaitWrite?.(roundTrip, isLate)
  if (awaitWrite && !isLate) {
    const cancel = env.setTimer(LATE_MS, () => awaitWrite(roundTrip, true))
    roundTrip.then(cancel, cancel)
  }
  return roundTrip
}
