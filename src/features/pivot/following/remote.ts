import { type Entry, stampOf } from '../../../core/entry.ts'
import { messageOf, skerryErrorFrom, skerryError } from '../../../core/errors.ts'
import { parseInt64 } from '../../../core/json.ts'
import {
  type HttpAnswer,
  type HttpClient,
  type HttpRequest,
  MAX_ANSWER_BYTES,
  MAX_LIST_BYTES,
  ORIGINATOR_HEADER,
  REQUEST_TIMEOUT_MS,
  SKERRY_AGENT,
} from '../protocol/http.ts'
import { urlPath } from '../../../core/path.ts'
import type { PivotKey } from '../protocol/keys.ts'
import { type Delta, parseDeltaOrList } from '../protocol/delta.ts'
import type { Pushed } from './outbox.ts'
import {
  ANY_PATH,
  type LeaderActivity,
  type Listed,
  parseActivity,
  parseList,
  parseVersion,
  type PeerVersion,
  PIVOT_ROUTE,
  pivotJson,
} from '../protocol/wire.ts'

/** Matches the body of the 500 response by which a pivot server reports a missing entry. */
const MISSING = /\bnot found\b/i

const TRANSIENT = new Set([408, 425, 429])

const TOO_OLD =
  'it has no /_pivot/version: its pivot is too old; those from 19 January 2026 on have protocol 2.0'

/** A leader's full list of entries, both parsed and as JSON text. */
export interface ListAnswer extends Listed {
  readonly text: string
}

export class Remote {
  readonly url: string
  readonly #http: HttpClient
  readonly #ownAddress: () => string | undefined

  /**
   * @param own returns this node's `host:port`, if known. The leader uses it to avoid notifying this node of its own
   * writes.
   */
  constructor(http: HttpClient, url: string, own: () => string | undefined) {
    this.#http = http
    this.url = url
    this.#ownAddress = own
  }

  /**
   * Fetches the peer's protocol version.
   * @throws SKERRY_PEER_UNREACHABLE, SKERRY_PEER_REFUSED
   */
  async version(): Promise<PeerVersion> {
    const answer = await this.#get(`${PIVOT_ROUTE}/version`, MAX_ANSWER_BYTES)
    if (answer.status === 404) throw skerryError('PEER_REFUSED', this.url, TOO_OLD)
    return this.#parse(answer, parseVersion)
  }

  async activity({ base }: PivotKey): Promise<LeaderActivity> {
    const answer = await this.#get(`${PIVOT_ROUTE}/activity/${urlPath(base)}`, MAX_ANSWER_BYTES)
    return this.#parse(answer, parseActivity)
  }

  /** Returns an id of the Go leader's process, to detect restarts; undefined if it can't be determined. */
  async process(): Promise<string | undefined> {
    return this.#http.processAt?.(this.url)
  }

  /**
   * Fetches the entries under a replicated path or glob from the leader. Returns only the changes after the cursor
   * `since` if the leader can tell them, and otherwise all entries.
   * @throws SKERRY_PEER_UNREACHABLE, SKERRY_PEER_REFUSED
   */
  async list(key: PivotKey, since: string | undefined): Promise<ListAnswer | Delta> {
    const route = `${PIVOT_ROUTE}/pivot/${urlPath(key.path)}`
    if (!key.isGlob) {
      const answer = await this.#get(route, MAX_LIST_BYTES)
      if (isMissing(answer)) return { entries: new Map(), refused: 0, text: '' }
      return this.#parse(answer, (text) => ({ ...parseList(`[${text}]`, key), text }))
    }
    const query = since === undefined ? '' : `since=${encodeURIComponent(since)}&`
    const answer = await this.#get(`${route}?${query}${ANY_PATH}`, MAX_LIST_BYTES)
    return this.#parse(answer, (text) => ({ ...parseDeltaOrList(text, key), text }))
  }

  /**
   * Sends a version to the leader.
   * @throws SKERRY_PEER_UNREACHABLE, SKERRY_PEER_REFUSED if a retry may succeed
   */
  async push(entry: Entry): Promise<Pushed> {
    const own = this.#ownAddress()
    const isDelete = entry.data === null
    const suffix = isDelete ? `/${stampOf(entry)}` : ''
    const answer = await this.#request({
      method: isDelete ? 'DELETE' : 'POST',
      url: `${this.url}${PIVOT_ROUTE}/pivot/${urlPath(entry.path)}${suffix}`,
      headers: {
        ...(isDelete ? {} : { 'content-type': 'application/json' }),
        ...(own === undefined ? {} : { [ORIGINATOR_HEADER]: own }),
      },
      ...(isDelete ? {} : { body: pivotJson(entry) }),
      timeoutMs: REQUEST_TIMEOUT_MS,
      maxBytes: MAX_ANSWER_BYTES,
    })
    const { status, body } = answer
    // Go leaders answer the delete of a missing entry with a 500, some with an empty body.
    const isGone = isDelete && (isMissing(answer) || (status === 500 && body === ''))
    if ((status >= 200 && status < 300) || isGone) {
      if (!isDelete && body === '{"hidden":true}') return { status: 'hidden' }
      return { status: 'delivered', deleted: isDelete ? undefined : deletedAt(body) }
    }
    if (status >= 400 && status < 500 && !TRANSIENT.has(status)) {
      return { status: 'refused', http: status, reason: body.slice(0, 200) }
    }
    throw this.#refusal(answer)
  }

  async #get(route: string, maxBytes: number): Promise<HttpAnswer> {
    const url = this.url + route
    return this.#request({ method: 'GET', url, timeoutMs: REQUEST_TIMEOUT_MS, maxBytes })
  }

  async #request(request: HttpRequest): Promise<HttpAnswer> {
    try {
      const headers = { ...request.headers, 'user-agent': SKERRY_AGENT }
      return await this.#http.request({ ...request, headers })
    } catch (error) {
      throw skerryErrorFrom(error, 'PEER_UNREACHABLE', this.url, messageOf(error))
    }
  }

  #parse<T>(answer: HttpAnswer, parse: (text: string) => T): T {
    if (answer.status !== 200) throw this.#refusal(answer)
    try {
      return parse(answer.body)
    } catch (error) {
      throw skerryErrorFrom(error, 'PEER_REFUSED', this.url, messageOf(error))
    }
  }

  #refusal({ status, body }: HttpAnswer): Error {
    return skerryError('PEER_REFUSED', this.url, `it answers ${status} ${body.slice(0, 100)}`)
  }
}

function isMissing({ status, body }: HttpAnswer): boolean {
  return status === 500 && MISSING.test(body.slice(0, 200))
}

/**
 * Parses the leader's response to a pushed entry. Returns the deletion time if the leader had already deleted that
 * entry, otherwise undefined.
 */
function deletedAt(body: string): bigint | undefined {
  const [, digits] = /^\{"deleted":(\d{1,19})\}$/.exec(body) ?? []
  return digits === undefined ? undefined : parseInt64(digits)
}
