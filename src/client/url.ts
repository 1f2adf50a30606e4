import { clientError } from './error.ts'
import type { Globals } from './platform.ts'

/**
 * Makes the URL of the live socket from `http(s)://…`, `ws(s)://…` or `host:port`. An address that begins with `/` or
 * `.` is resolved against the page, as `fetch` does.
 */
export function liveUrl(address: string, { document, location }: Globals): string {
  if (typeof address !== 'string') refuse('it must be a string')
  const isRelative = /^[/\\.]/.test(address)
  const page = isRelative ? (document?.baseURI ?? location?.href) : undefined
  if (isRelative && page === undefined && !address.startsWith('//'))
    refuse('a relative address needs a page; use http(s)://host:port')
  const text = page !== undefined || address.includes('://') ? address : `http://${address}`
  // The URL class of React Native finds a host only after `http` and `https`.
  const url = parsed(text.replace(/^\s*ws(s?):/i, 'http$1:'), page)
  if (!url?.host || !/^https?:$/.test(url.protocol)) refuse('use http(s)://host:port or host:port')
  return `${url.protocol.replace('http', 'ws')}//${url.host}${url.pathname.replace(/\/$/, '')}/_skerry/live`
}

/** Turns the URL of a live socket back into the HTTP address of its node. */
export function httpUrlOf(live: string): string {
  return live.replace(/^ws(.*)\/_skerry\/live$/, 'http$1')
}

function parsed(text: string, base: string | undefined): URL | undefined {
  try {
    // Older Safari rejects an undefined base as invalid.
    return base === undefined ? new URL(text) : new URL(text, base)
  } catch {
    return undefined
  }
}

function refuse(why: string): never {
  throw clientError('CLIENT_OPTION_INVALID', 'url', why)
}
