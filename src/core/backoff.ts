const FIRST_MS = 250
const MAX_MS = 30_000

/**
 * Computes the delay before the next attempt, by exponential backoff. Up to half is taken off at random, so that nodes
 * don't all retry together.
 * @param failures the number of attempts that have failed in a row, at least 1
 * @param chance a random number, at least 0 and less than 1
 */
export function backoffMs(failures: number, chance: number): number {
  return backoffSpanMs(failures - 1) * (0.5 + chance / 2)
}

/** Computes the upper bound of a retry delay: `firstMs`, doubled for each retry, up to `maxMs`. */
export function backoffSpanMs(retries: number, firstMs = FIRST_MS, maxMs = MAX_MS): number {
  return Math.min(maxMs, firstMs * 2 ** retries)
}
