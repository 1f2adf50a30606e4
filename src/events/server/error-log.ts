import type { Env } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import type { Logger } from '../../server/log.ts'

/** The errors that each poll of a consumer meets for as long as it waits for other members. */
const WAITS = ['SKERRY_EVENTS_CONSUMER_BLOCKED', 'SKERRY_EVENTS_INCOMPLETE']
const REPEAT_MS = 60_000

/** Returns the listener that logs a coordinator's errors. It logs each cause of a wait once a minute. */
export function errorLog(env: Env, logger: Logger): (error: unknown) => void {
  const logged = new Set<string>()
  let clearAt = -Infinity
  return (error) => {
    if (error instanceof SkerryError && WAITS.includes(error.code)) {
      if (env.monotonicMs() >= clearAt) {
        logged.clear()
        clearAt = env.monotonicMs() + REPEAT_MS
      }
      if (logged.has(error.message)) return
      logged.add(error.message)
    }
    logger.warn({ err: error }, 'events')
  }
}
