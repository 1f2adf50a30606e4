import { setTimeout as sleep } from 'node:timers/promises'
import { SkerryError } from '../../../core/errors.ts'
import { writeErr } from '../../output.ts'

/** A restart of the node fills its quotas, so the wait that it has named may end early. */
const MAX_PAUSE_SECONDS = 60

export function isQuotaError(
  error: unknown,
): error is SkerryError & { retryAfterSeconds?: number } {
  return error instanceof SkerryError && error.code === 'SKERRY_QUOTA_EXCEEDED'
}

/** Sends a request until the quota of the token's user admits it. A refused one has written nothing. */
export async function waitingAtQuota<T>(send: () => Promise<T>): Promise<T> {
  for (let hasTold = false; ; hasTold = true) {
    try {
      return await send()
    } catch (error) {
      if (!isQuotaError(error)) throw error
      const { retryAfterSeconds: seconds = MAX_PAUSE_SECONDS, message } = error
      const [why] = message.split(';')
      if (!hasTold) writeErr(`${why}; the import waits for about ${seconds} s, and then goes on\n`)
      await sleep(1000 * Math.min(seconds, MAX_PAUSE_SECONDS))
    }
  }
}
