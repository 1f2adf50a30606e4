import { clientError } from './error.ts'

/** Makes the URL of the live socket from `http(s)://…`, `ws(s)://…` or `host:port`. */
export function liveUrl(address: string): string {
  if (typeof address !== 'string')
    throw clientError('CLIENT_OPTION_INVALID', 'url', 'it is no text')
  const text = address.includes('://') ? address : `ws://${address}`
  const parsed = URL.canParse(text) ? new URL(text) : undefined
  const protocol = parsed && /^(https?|wss?):$/.test(parsed.protocol) ? parsed.protocol : undefined
  if (parsed === undefined || protocol === undefined) {
    throw clientError('CLIENT_OPTION_INVALID', 'url', 'use http(s)://host:port or host:port')
  }
  return `${protocol.replace('http', 'ws')}//${parsed.host}${parsed.pathname.replace(/\/$/, '')}/_skerry/live`
}

/** Turns the URL of a live socket back into the HTTP address of its node. */
export function httpUrlOf(live: string): string {
  return live.replace(/^ws(.*)\/_skerry\/live$/, 'http$1')
}
