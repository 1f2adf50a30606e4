import { type EventSource, globals } from './platform.ts'

export interface PageListener {
  /** Called when the browser freezes the page. */
  frozen(): void
  /** Called when the page wakes up or the network changes. */
  stirred(): void
}

/**
 * Listens to the page lifecycle and network events of a browser. Returns a function that stops
 * listening.
 */
export function watchLifecycle(listener: PageListener): () => void {
  const { document } = globals
  const window = globals.addEventListener === undefined ? undefined : (globals as EventSource)
  const frozen = (): void => listener.frozen()
  const stirred = (): void => {
    if (document?.visibilityState !== 'hidden') listener.stirred()
  }
  const resumed = (): void => listener.stirred()
  const followed: [EventSource | undefined, string, () => void][] = [
    [document, 'freeze', frozen],
    [document, 'resume', resumed],
    [document, 'visibilitychange', stirred],
    // An open socket keeps a page out of the back/forward cache.
    [window, 'pagehide', frozen],
    [window, 'pageshow', resumed],
    [window, 'online', resumed],
    [window, 'offline', resumed],
  ]
  for (const [source, type, run] of followed) source?.addEventListener(type, run)
  return () => {
    for (const [source, type, run] of followed) source?.removeEventListener(type, run)
  }
}
