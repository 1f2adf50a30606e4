import { FairSemaphore } from '../../core/fair-semaphore.ts'

const DEFAULT_THREADS = 4
const MAX_THREADS = 1024

/** An app's own function may hang on a network, or hash again from within. That must not stop all sign-ins. */
export const MAX_SLOT_MS = 2000

/** Half of the threads that libuv starts for this value of `UV_THREADPOOL_SIZE`, and at least one. */
export function hashSlotsFor(poolSize: string | undefined): number {
  const asked = poolSize === undefined ? DEFAULT_THREADS : Number.parseInt(poolSize, 10) || 1
  // libuv reads a negative number as unsigned.
  const threads = asked < 0 ? MAX_THREADS : Math.min(asked, MAX_THREADS)
  return Math.max(1, Math.floor(threads / 2))
}

export const HASH_SLOTS = hashSlotsFor(process.env['UV_THREADPOOL_SIZE'])

/** All nodes of a process share its thread pool. The limits on requests bound those who wait. */
const slots = new FairSemaphore({ total: HASH_SLOTS, each: HASH_SLOTS })

/**
 * Runs the hash of a password once few others run. Files and the compressed messages of browsers need Node's thread
 * pool too, and would otherwise wait behind all hashes.
 * @param caller callers take turns
 */
export async function inHashSlot<Result>(
  caller: string,
  hash: () => Promise<Result>,
): Promise<Result> {
  const leave = await slots.take(caller, 1)
  const timer = setTimeout(leave, MAX_SLOT_MS)
  try {
    return await hash()
  } finally {
    clearTimeout(timer)
    leave()
  }
}
