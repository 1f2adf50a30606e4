import type { Env } from '../../../core/env.ts'

/** The wait after which a round trip to Redis gets priority. Its reply may be queued behind large replies. */
const LATE_MS = 20

/**
 * Gives a round trip to Redis priority over background work. That work pauses from `LATE_MS` on, until the reply comes.
 * @param isLate true pauses background work at once
 */
export function prioritized<T>(env: Env, roundTrip: Promise<T>, isLate = false): Promise<T> {
  const { awaitWrite } = env
  awaitWrite?.(roundTrip, isLate)
  if (awaitWrite && !isLate) {
    const cancel = env.setTimer(LATE_MS, () => awaitWrite(roundTrip, true))
    roundTrip.then(cancel, cancel)
  }
  return roundTrip
}
