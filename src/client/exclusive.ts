import type { Platform } from './platform.ts'

/**
 * Timeout of the lock. After it this page delivers too, which is safe since nodes ignore
 * duplicates.
 */
const LOCK_TIMEOUT_MS = 10_000

/** Runs a task in one page at a time, where the Web Locks API exists. */
export async function exclusively(
  { globals, after }: Platform,
  name: string,
  run: () => Promise<void>,
): Promise<void> {
  const locks = globals.navigator?.locks
  if (locks === undefined) return run()
  const controller = new AbortController()
  const cancel = after(LOCK_TIMEOUT_MS, () => controller.abort())
  let started = false
  const begin = (): Promise<void> => {
    started = true
    cancel()
    return run()
  }
  try {
    await locks.request(name, { signal: controller.signal }, begin)
  } catch (error) {
    if (started) throw error
    await run()
  } finally {
    cancel()
  }
}
