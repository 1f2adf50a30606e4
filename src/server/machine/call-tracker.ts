import type { CallTracker } from '../../core/env.ts'

/** Limit on the chain of awaiting functions that is searched. */
const MAX_FRAMES = 200

let lastId = 0

/**
 * Finds a waiting call by its name in V8's async stack trace, which costs nothing until it is read. `AsyncLocalStorage`
 * slows down all promises before Node 24, and can't tell whether a caller waits. The trace ends at a plain callback,
 * and at a promise with several listeners.
 */
export function newCallTracker(): CallTracker {
  const name = `trackedCall${++lastId}`
  const run = async (work: () => unknown): Promise<void> => void (await work())
  Object.defineProperty(run, 'name', { value: name })
  return { run, isWaiting: () => new RegExp(`\\b${name}\\b`).test(stackTrace()) }
}

function stackTrace(): string {
  const { stackTraceLimit } = Error
  // An assignment would throw under --frozen-intrinsics.
  Reflect.set(Error, 'stackTraceLimit', MAX_FRAMES)
  const error = new Error()
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  return String(error.stack)
}
