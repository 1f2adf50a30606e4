import { type EventSource, globals } from './platform.ts'

/** Page lifecycle events that affect a connection. */
export interface PageListener {
  /** The page is put to sleep: nothing runs from here on. */
  frozen(): void
  /** Called when the page wakes up or the network changes. */
  stirred(): void
}

/** Follows the life of the page: frozen and resumed, shown again, online and offline. Elsewhere nothing happens. */
export function followPage(listener: PageListener): () => void {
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
