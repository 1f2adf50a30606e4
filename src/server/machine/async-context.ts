import { AsyncLocalStorage } from 'node:async_hooks'
import type { AsyncScope } from '../../core/env.ts'

const contained = new Set<unknown>()

export function newAsyncScope<T>(): AsyncScope<T> {
  return new AsyncLocalStorage<T | undefined>()
}

/** Listens only until Node has reported the rejections of this turn, so that the application keeps its own policy. */
export function containRejection(error: unknown): void {
  if (contained.size === 0) {
    process.on('unhandledRejection', rethrowOthers)
    setImmediate(() => {
      process.off('unhandledRejection', rethrowOthers)
      contained.clear()
    })
  }
  contained.add(error)
}

/** Any listener turns Node's default off, which is to end the process. */
function rethrowOthers(reason: unknown): void {
  if (!contained.has(reason) && process.listenerCount('unhandledRejection') === 1) throw reason
}
