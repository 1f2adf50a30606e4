import { addressAt } from '../../core/address.ts'
import { messageOf, skerryError, SkerryError } from '../../core/errors.ts'
import { exchange, type Reach, type Reply } from '../../runtime/http.ts'
import type { PeerTls } from '../../server/access/tls.ts'
import type { PeerHeaders } from '../../server/trust/credentials.ts'

export interface RelayParts {
  readonly headers: PeerHeaders
  readonly tls: PeerTls | undefined
  readonly reach: Reach | undefined
  /** Returns the URL of a member; undefined for an unknown id. */
  urlOf(id: string): string | undefined
}

export interface RelayedCall {
  readonly id: string
  readonly method: string
  /** The path below `/_skerry/events/`. */
  readonly route: string
  readonly timeoutMs: number
}

const MAX_REPLY_BYTES = 1 << 20

/**
 * Passes an operator's request on to the member that it is about, and returns the JSON of its answer. The parameter
 * `direct` keeps another node at that address from passing it on again.
 * @throws SKERRY_MEMBER_UNKNOWN, SKERRY_EVENTS_MEMBER_UNREACHABLE, SKERRY_EVENTS_WRONG_NODE, or the member's error
 */
export async function relay(parts: RelayParts, call: RelayedCall): Promise<unknown> {
  const { id, method, route, timeoutMs } = call
  const url = parts.urlOf(id)
  if (url === undefined) throw skerryError('MEMBER_UNKNOWN', id)
  const path = `/_skerry/events/${route}?${new URLSearchParams({ id, direct: '1' }).toString()}`
  const reply = await exchange({
    ...{ url: new URL(addressAt(url, path)), method, timeoutMs, maxBytes: MAX_REPLY_BYTES },
    ...{ agents: false, tls: parts.tls?.(), reach: parts.reach },
    headers: parts.headers({ url, method, path, body: '' }),
  }).catch((error: unknown) => {
    throw skerryError('EVENTS_MEMBER_UNREACHABLE', id, url, messageOf(error))
  })
  if (reply.node !== undefined && reply.node !== id) {
    throw skerryError('EVENTS_WRONG_NODE', id, reply.node)
  }
  if (reply.status === 200) return JSON.parse(reply.body)
  throw errorIn(reply, id, url)
}

function errorIn({ status, body }: Reply, id: string, url: string): SkerryError {
  const [, code, message] =
    /^\{"code":"(SKERRY_\w+)","message":("(?:[^"\\]|\\.)*")/.exec(body) ?? []
  // A node without events treats the route as a data path.
  if (code === undefined || /^SKERRY_(PATH_|JSON_|NOT_FOUND|METHOD_)/.test(code)) {
    const why = `it answered ${code ?? status}; it must keep events`
    return skerryError('EVENTS_MEMBER_UNREACHABLE', id, url, why)
  }
  return new SkerryError(code as SkerryError['code'], status, JSON.parse(message!) as string)
}
