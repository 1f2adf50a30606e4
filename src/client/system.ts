import { clientError } from './error.ts'
import { type Globals, isReactNative, type Platform } from './platform.ts'

/** The real clocks, timers, randomness and network of a browser, a worker or Node. */
export const system: Platform = {
  globals: globalThis as unknown as Globals,
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
  timeout(delayMs) {
    // Safari 15 and React Native lack `AbortSignal.timeout`.
    const controller = new AbortController()
    afterInBackground(delayMs, () => controller.abort())
    return controller.signal
  },
  randomHex(digits) {
    let text = ''
    const values = crypto.getRandomValues(new Uint8Array(Math.ceil(digits / 2)))
    for (const value of values) text += value.toString(16).padStart(2, '0')
    return text.slice(0, digits)
  },
  async fetch(url, request) {
    // React Native turns `cache` into a query parameter, which a node refuses. The node's headers forbid caching too.
    const sent = isReactNative(system.globals) ? { ...request, cache: 'default' as const } : request
    return fetch(url, sent)
  },
  load: (importer, name) =>
    importer()
      .catch((error: unknown) => importAgain<Awaited<ReturnType<typeof importer>>>(error, name))
      .catch((error: unknown) => Promise.reject(clientError('CLIENT_LOAD_FAILED', String(error)))),
}

/** Sets a timer that does not keep Node running. Returns a function that cancels it. */
export function afterInBackground(delayMs: number, callback: () => void): () => void {
  const timer = setTimeout(callback, delayMs)
  const handle = timer as { unref?(): void }
  handle.unref?.()
  return () => clearTimeout(timer)
}

/** Fails at once on a platform without secure random numbers, rather than later in a timer. */
export function assertRandomness(): void {
  if (typeof crypto === 'undefined' || !crypto.getRandomValues)
    throw clientError('CLIENT_PLATFORM_LACKS', 'crypto.getRandomValues', 'add it before connect()')
}

/** The number of failed tries for each module's address. */
const failedImports = new Map<string, number>()

/**
 * Chromium remembers a failed `import()` until the page is reloaded. Its error names the address that the bundler has
 * given to the module, so this asks for the same file under a new query.
 */
async function importAgain<Module extends object>(
  error: unknown,
  name: keyof Module,
): Promise<Module> {
  const url = /dynamically imported module: (https?:\S+)$/.exec(String(error))?.[1]
  if (url === undefined) throw error
  const failures = failedImports.get(url) ?? 0
  const fresh = `${url}${url.includes('?') ? '&' : '?'}retry=${failures}`
  const module = (await import(/* webpackIgnore: true */ /* @vite-ignore */ fresh).catch(() => {
    failedImports.set(url, failures + 1)
  })) as Module | undefined
  // A bundler may have renamed the exports of its chunk.
  if (module === undefined || !(name in module)) throw error
  return module
}

/** The key under which `client.files` tells the hooks that its user has gone. They may be in another bundle. */
export const ON_RESET = Symbol.for('skerry.onReset')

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
