import type { Broadcast, Platform } from '../platform.ts'

// Locks and channels between the tabs of a browser. A browser that blocks site data has these APIs, but refuses their
// use. Its tabs share no storage, and so need neither.

/** Runs a task under a lock that all tabs share. Runs it unlocked if the lock is refused, or `signal` ends the wait. */
export async function withLock(
  { globals }: Platform,
  name: string,
  signal: AbortSignal,
  run: () => Promise<void>,
): Promise<void> {
  let hasStarted = false
  const start = (): Promise<void> => {
    hasStarted = true
    return run()
  }
  try {
    await (globals.navigator?.locks?.request(name, { signal }, start) ?? start())
  } catch (error) {
    if (hasStarted) throw error
    await run()
  }
}

/** Opens a channel to the other tabs; undefined if the platform has none, or refuses it. */
export function openChannel({ globals }: Platform, name: string): Broadcast | undefined {
  try {
    return globals.BroadcastChannel && new globals.BroadcastChannel(name)
  } catch {
    return undefined
  }
}
