import type { CallTracker } from '../../core/env.ts'

/** Limit on the chain of awaiting functions that is searched. */
const MAX_FRAMES = 200

let lastId = 0

/**
 * Finds a waiting call by its name in V8's async stack trace, which costs nothing until it is read. `AsyncLocalStorage`
 * can't tell whether a caller waits. The trace ends at a plain callback, and at a promise with several listeners.
 * `consumer-stop.test.ts` shows whether a version of Node still allows this.
 */
export function newCallTracker(): CallTracker {
  const name = `trackedCall${++lastId}`
  const run = async (work: () => unknown): Promise<void> => void (await work())
  Object.defineProperty(run, 'name', { value: name })
  return { run, isWaiting: () => new RegExp(`\\b${name}\\b`).test(stackTrace()) }
}

/** Bypasses the application's formatter and source maps, which may drop or rename frames. */
function stackTrace(): string {
  const settings = {
    stackTraceLimit: MAX_FRAMES,
    prepareStackTrace: (_: Error, frames: NodeJS.CallSite[]) =>
      frames.map((frame) => frame.getFunctionName()).join(),
  }
  const saved = Object.keys(settings).map((key) => [key, Reflect.get(Error, key)] as const)
  // An assignment would throw under --frozen-intrinsics.
  for (const [key, value] of Object.entries(settings)) Reflect.set(Error, key, value)
  const { stack } = new Error()
  for (const [key, value] of saved) Reflect.set(Error, key, value)
  return String(stack)
}
