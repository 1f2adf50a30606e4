import type { IncomingMessage } from 'node:http'
import { send } from '../runtime/http.ts'
import type { ClientTls } from './tls.ts'

export interface Request {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string | Uint8Array
  readonly signal?: AbortSignal
  /** The time without a byte in either direction after which the request fails. Default: no limit. */
  readonly silenceMs?: number
  /** The TLS certificates; undefined means no client certificate, and Node's default authorities. */
  readonly tls: ClientTls | undefined
}

export interface Answered {
  readonly message: IncomingMessage
  /** The final URL, if the request was redirected. */
  readonly from?: string
}

const REDIRECTIONS = 5

/** Sends an HTTP or HTTPS request, and follows redirects. */
export async function request(address: string, asked: Request): Promise<Answered> {
  const headers = { ...asked.headers }
  for (let url = new URL(address), redirections = 0; ; redirections++) {
    const message = await sent(url, { ...asked, headers })
    const next = redirectionOf(message, asked.method)
    if (next === undefined || redirections === REDIRECTIONS || !URL.canParse(next, url.href)) {
      return { message, ...(redirections > 0 && { from: url.href }) }
    }
    message.resume()
    const { origin } = url
    url = new URL(next, url)
    // Never send the token to another origin.
    if (url.origin !== origin) delete headers['authorization']
  }
}

function sent(url: URL, { headers, tls, ...rest }: Request): Promise<IncomingMessage> {
  const type = rest.body !== undefined && { 'content-type': 'text/plain;charset=UTF-8' }
  return send({
    ...rest,
    url,
    mayProxy: true,
    headers: { 'accept-encoding': 'gzip', ...type, ...headers },
    tls: { ...tls, ca: tls?.ca && [...tls.ca] },
  })
}

/** Returns the URL to follow for a redirect. Undefined if there is none, or if it would turn a write into a GET. */
function redirectionOf({ statusCode, headers }: IncomingMessage, method: string) {
  const same = method === 'GET' ? [301, 302, 303, 307, 308] : [307, 308]
  return same.includes(statusCode!) ? headers.location : undefined
}
