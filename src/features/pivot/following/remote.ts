import { type Entry, timestampOf } from '../../../core/entry.ts'
import { messageOf, skerryErrorFrom, skerryError } from '../../../core/errors.ts'
import { parseInt64 } from '../../../core/json.ts'
import { certificateCheck } from '../../../core/connection-advice.ts'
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
import { lastSegment, literalPrefix, pathJson, urlPath } from '../../../core/path.ts'
import { isPlain, type PivotKey } from '../protocol/keys.ts'
import { type Delta, parseDeltaOrList } from '../protocol/delta.ts'
import type { Pushed } from './outbox.ts'
import {
  ANY_PATH,
  NAME_NOT_JSON,
  isMissing,
  type LeaderActivity,
  type Listed,
  parseActivity,
  parseList,
  parseVersion,
  type PeerVersion,
  PIVOT_ROUTE,
  pivotJson,
} from '../protocol/wire.ts'

const TRANSIENT = new Set([408, 425, 429])

const TOO_OLD =
  'it has no /_pivot/version: its pivot is too old; those from 19 January 2026 on have protocol 2.0'

/** A leader's full list of entries, both parsed and as JSON text. */
export interface ListAnswer extends Listed {
  readonly text: string
}

/** The statuses with which Go servers and Skerry nodes answer for a pattern that they don't share. */
const UNKNOWN_KEY = new Set([400, 404, 422])

/** Thrown if the leader does not share a one-way pattern, or one with several globs. This is not a leader failure. */
export class Unshared extends Error {}

export class Remote {
  readonly url: string
  readonly #http: HttpClient
  readonly #ownAddress: () => string | undefined
  /** The keys with several globs that the leader names as pivot of January 2026 does. */
  readonly #namedEarly = new Set<PivotKey>()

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

  /** @throws SKERRY_PEER_UNREACHABLE, SKERRY_PEER_REFUSED, {@link Unshared} */
  async activity(key: PivotKey): Promise<LeaderActivity> {
    const poll = (base: string) =>
      this.#get(`${PIVOT_ROUTE}/activity/${urlPath(base)}`, MAX_ANSWER_BYTES)
    const early = key.isNested ? await poll(earlyBase(key)) : undefined
    if (early !== undefined && !UNKNOWN_KEY.has(early.status)) {
      this.#namedEarly.add(key)
      return this.#parse(early, parseActivity)
    }
    this.#namedEarly.delete(key)
    return this.#parse(shared(key, await poll(key.base)), parseActivity)
  }

  /** Returns an id of the Go leader's process, to detect restarts; undefined if it can't be determined. */
  async process(): Promise<string | undefined> {
    return this.#http.processAt?.(this.url)
  }

  /**
   * Fetches the entries under a replicated path or glob from the leader. Returns only the changes after the cursor
   * `since` if the leader can list them, and otherwise all entries.
   * @throws SKERRY_PEER_UNREACHABLE, SKERRY_PEER_REFUSED
   */
  async list(key: PivotKey, since: string | undefined): Promise<ListAnswer | Delta> {
    const target = this.#namedEarly.has(key) ? `${earlyBase(key)}/*` : key.path
    const route = `${PIVOT_ROUTE}/pivot/${urlPath(target)}`
    if (!key.isGlob) {
      const answer = await this.#get(`${route}?${NAME_NOT_JSON}`, MAX_LIST_BYTES)
      if (isMissing(answer)) return { entries: new Map(), refused: 0, text: '' }
      return this.#parse(answer, (text) => ({ ...parseList(`[${text}]`, key), text }))
    }
    const query = since === undefined ? '' : `since=${encodeURIComponent(since)}&`
    const answer = await this.#get(`${route}?${query}${ANY_PATH}&${NAME_NOT_JSON}`, MAX_LIST_BYTES)
    const list = this.#parse(shared(key, answer), (text) => ({
      ...parseDeltaOrList(text, key),
      text,
    }))
    // A Go server answers with the list of `items/*` for anything below `items`.
    if (key.isNested && list.refused > 0 && list.entries.size === 0) throw new Unshared()
    return list
  }

  /**
   * Sends a version to the leader.
   * @throws SKERRY_PEER_UNREACHABLE, SKERRY_PEER_REFUSED if a retry may succeed
   */
  async push(entry: Entry, key: PivotKey): Promise<Pushed> {
    const own = this.#ownAddress()
    const isDelete = entry.data === null
    const suffix = isDelete ? `/${timestampOf(entry)}` : ''
    const answer = await this.#request({
      method: isDelete ? 'DELETE' : 'POST',
      url: `${this.url}${PIVOT_ROUTE}/pivot/${urlPath(entry.path)}${suffix}`,
      headers: {
        ...(isDelete ? {} : { 'content-type': 'application/json' }),
        ...(own === undefined ? {} : { [ORIGINATOR_HEADER]: own }),
      },
      ...(isDelete ? {} : { body: postedJson(entry, key) }),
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
      const toCheck = error instanceof Error ? certificateCheck(error) : undefined
      throw skerryErrorFrom(error, 'PEER_UNREACHABLE', this.url, messageOf(error), toCheck)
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

/** The name of a key at pivot of January 2026, which leaves out its first glob instead of its last ones. */
function earlyBase({ path }: PivotKey): string {
  return path.replace('/*', '')
}

function shared(key: PivotKey, answer: HttpAnswer): HttpAnswer {
  if (!isPlain(key) && UNKNOWN_KEY.has(answer.status)) throw new Unshared()
  return answer
}

/** Some versions of pivot store a posted entry under its `index`, so that names all segments from the first glob on. */
function postedJson(entry: Entry, key: PivotKey): string {
  const json = pivotJson(entry)
  if (!key.isNested) return json
  const index = pathJson(entry.path.slice(literalPrefix(key.path).length))
  return json.replace(`"index":${pathJson(lastSegment(entry.path))}`, () => `"index":${index}`)
}

/**
 * Parses the leader's response to a pushed entry. Returns the deletion time if the leader had already deleted that
 * entry, otherwise undefined.
 */
function deletedAt(body: string): bigint | undefined {
  const [, digits] = /^\{"deleted":(\d{1,19})\}$/.exec(body) ?? []
  return digits === undefined ? undefined : parseInt64(digits)
}
