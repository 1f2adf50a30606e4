// The npm driver aborts the process if a thread is terminated within one of its calls, as `process.exit()` does.
// So an exit waits until the threads have left the driver, and keeps them from entering it again.

/** The indexes in the shared array: 1 while the process exits, and the number of threads that use the driver. */
const [EXITING, USERS] = [0, 1]

/** A thread that has run out of memory stays counted, so the wait is limited. A longer call still aborts the process. */
const MAX_WAIT_MS = 5000

let shared: Int32Array | undefined

/** Returns the array that threads pass to {@link withExitDeferred}. */
export function exitGuard(): Int32Array {
  if (shared) return shared
  const guard = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT))
  process.on('exit', () => {
    Atomics.store(guard, EXITING, 1)
    for (let users; (users = Atomics.load(guard, USERS)) > 0;)
      if (Atomics.wait(guard, USERS, users, MAX_WAIT_MS) === 'timed-out') break
    // This runs only if an app has emitted the event itself, and goes on.
    setImmediate(() => {
      Atomics.store(guard, EXITING, 0)
      Atomics.notify(guard, EXITING)
    })
  })
  return (shared = guard)
}

/** Runs `use` in a thread, unless the process exits first. */
export function withExitDeferred<T>(guard: Int32Array, use: () => T): T {
  for (;;) {
    Atomics.add(guard, USERS, 1)
    try {
      if (Atomics.load(guard, EXITING) === 0) return use()
    } finally {
      Atomics.sub(guard, USERS, 1)
      Atomics.notify(guard, USERS)
    }
    Atomics.wait(guard, EXITING, 1)
  }
}
