import type { Globals } from '../platform.ts'

/** @param returned resolves once the page is shown again, which may be never */
type LeaveListener = (returned: Promise<void>) => void

const caches = new WeakMap<Globals, PageCache>()

/**
 * Follows a page into the browser's back/forward cache and out of it. WebKit keeps a page there with its open
 * transactions, which then block the site's other pages. The page also loses its locks, and misses all messages.
 * A hidden tab that the browser freezes blocks others in the same way, and so counts as being in the cache.
 */
export class PageCache {
  /** How often the page has gone into the cache. */
  leaves = 0
  readonly #listeners = new Set<LeaveListener>()
  #returned: Promise<void> | undefined

  constructor(globals: Globals) {
    let resolveReturned: (() => void) | undefined
    const leave = (): void => {
      if (this.#returned) return
      const returned = new Promise<void>((resolve) => (resolveReturned = resolve))
      this.#returned = returned
      this.leaves++
      for (const listener of this.#listeners) listener(returned)
    }
    const comeBack = (): void => {
      this.#returned = undefined
      resolveReturned?.()
    }
    globals.addEventListener?.('pagehide', (event?: { readonly persisted?: boolean }) => {
      if (event?.persisted) leave()
    })
    globals.addEventListener?.('pageshow', comeBack)
    globals.document?.addEventListener('freeze', leave)
    globals.document?.addEventListener('resume', comeBack)
  }

  static of(globals: Globals): PageCache {
    if (!caches.has(globals)) caches.set(globals, new PageCache(globals))
    return caches.get(globals)!
  }

  /** Defined while the page is in the cache, and resolves at its return. No transaction may begin meanwhile. */
  get returned(): Promise<void> | undefined {
    return this.#returned
  }

  /** Calls the listener whenever the page goes into the cache. Returns a function that stops this. */
  onLeave(listener: LeaveListener): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }
}
