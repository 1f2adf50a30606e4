import type { Globals, Platform } from './platform.ts'

/** The real clocks, timers, randomness and network of a browser, a worker or Node. */
export const system: Platform = {
  globals: globalThis as unknown as Globals,
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
  timeout: (delayMs) => AbortSignal.timeout(delayMs),
  randomHex(digits) {
    let text = ''
    const values = crypto.getRandomValues(new Uint8Array(Math.ceil(digits / 2)))
    for (const value of values) text += value.toString(16).padStart(2, '0')
    return text.slice(0, digits)
  },
  fetch: async (url, request) => fetch(url, request),
  load: (importer) => importer(),
}

/** Calls every listener. Rethrows an exception later, so that the other listeners and the client go on. */
export function notify<Args extends readonly unknown[]>(
  listeners: Iterable<(...args: Args) => void>,
  ...args: Args
): void {
  for (const listener of [...listeners]) {
    try {
      listener(...args)
    } catch (error) {
      setTimeout(() => {
        throw error
      })
    }
  }
}
