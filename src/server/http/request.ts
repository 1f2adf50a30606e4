import type { IncomingMessage } from 'node:http'

/** Offers to upgrade to anything else are ignored (RFC 9110, 7.8). Java's HttpClient makes one with each request. */
export function asksForWebSocket(request: IncomingMessage): boolean {
  return request.headers.upgrade?.toLowerCase() === 'websocket'
}
