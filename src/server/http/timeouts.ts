import type { ServerOptions } from 'node:http'

/** The timeout for receiving the headers of a request. */
const MAX_HEADERS_MS = 60_000

/** The longest interval between Node's checks for timed-out requests. */
const MAX_CHECK_MS = 10_000

/** Checks per timeout period: a request may overrun its timeout by one interval. */
const CHECKS = 10

/**
 * Node's timeouts for receiving a request.
 * @param requestTimeoutMs the limit for headers and body together
 */
export function httpTimeouts(requestTimeoutMs: number): ServerOptions {
  return {
    requestTimeout: requestTimeoutMs,
    headersTimeout: Math.min(MAX_HEADERS_MS, requestTimeoutMs),
    connectionsCheckingInterval: Math.min(MAX_CHECK_MS, Math.ceil(requestTimeoutMs / CHECKS)),
  }
}
