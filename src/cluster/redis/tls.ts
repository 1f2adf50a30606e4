import { setMaxListeners } from 'node:events'
import { isIP } from 'node:net'
import type { ConnectionOptions } from 'node:tls'

const NEVER_ABORTED = new AbortController().signal
setMaxListeners(0, NEVER_ABORTED)

/**
 * Returns TLS options that keep repeated socket errors from ending the process. ioredis handles only the first error of
 * a socket, and some of its sockets are private. Node handles all errors of a socket that has an abort signal.
 */
export function guarded(
  tls: true | ConnectionOptions,
): ConnectionOptions & { signal: AbortSignal } {
  return { ...(tls === true ? {} : tls), signal: NEVER_ABORTED }
}

/** Adds the server name (SNI), by which proxies route. Unlike HTTPS, a plain TLS socket sends none by itself. */
export function named(tls: ConnectionOptions, host = ''): ConnectionOptions {
  return isIP(host) ? tls : { servername: host, ...tls }
}
