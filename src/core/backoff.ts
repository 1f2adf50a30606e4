const FIRST_MS = 250
const MAX_MS = 30_000

/**
 * Computes the delay before the next attempt: exponential backoff, with jitter over the upper half
 * of the span so that nodes don't retry in step.
 * @param failures how many attempts have failed in a row, at least 1
 * @param chance at least 0 and less than 1
 */
export function backoffMs(failures: number, chance: number): number {
  return backoffSpanMs(failures - 1) * (0.5 + chance / 2)
}

/** Computes the upper bound of a retry delay: `firstMs`, doubled for each retry, up to `maxMs`. */
export function backoffSpanMs(retries: number, firstMs = FIRST_MS, maxMs = MAX_MS): number {
  return Math.min(maxMs, firstMs * 2 ** retries)
}
