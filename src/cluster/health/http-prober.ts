import * as http from 'node:http'
import { performance } from 'node:perf_hooks'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import { messageOf, skerryError } from '../../core/errors.ts'
import type { ProbeOutcome } from './detector.ts'
import { NODE_HEADER } from '../../core/headers.ts'
import { nodeOf, type Reach, send, textWithin } from '../../runtime/http.ts'
import type { Prober, ProbeResult } from './prober.ts'
import { reasonOf } from '../../core/reason.ts'

/** Maximum bytes read from a health check's response body. Its content is ignored. */
const BODY_BYTES_MAX = 65_536

export interface ProbeOptions {
  /** Headers for every health check of every member, such as `authorization`. */
  readonly headers?: Readonly<Record<string, string>>
  /**
   * TLS options for `https://` addresses: the client's `cert` and `key`, and trusted authorities as `ca`. By default,
   * Node's authorities are trusted.
   */
  readonly tls?: SecureContextOptions
  /**
   * A custom request function, for instance to use a proxy. Receives `headers`, but not `tls`. An error, or no
   * response within `heartbeatTimeoutMs`, counts as a failed check.
   */
  readonly fetch?: ProbeFetch
}

/** The part of `fetch` that a health check uses. */
export type ProbeFetch = (
  url: string,
  request: { readonly headers: Record<string, string>; readonly signal: AbortSignal },
) => Promise<{
  readonly status: number
  readonly headers?: unknown
  readonly body?: { cancel(): Promise<void> } | null
}>

interface ProbeAnswer {
  readonly status: number
  readonly node: string | undefined
}

export interface NodeProbeOptions {
  /** Returns the node's own TLS certificates, used if the probe options specify none. */
  readonly tls?: (() => SecureContextOptions) | undefined
  /** Returns the network restrictions for a health check URL. Default: none. */
  readonly reachFor?: (url: string) => Reach | undefined
}

/**
 * Checks members by HTTP GET. Status 2xx means alive, 503 means alive but not ready, and anything else is a failure.
 * Each check opens a new connection, to see that the member still accepts them.
 */
export class HttpProber implements Prober {
  readonly #inFlight = new Set<AbortController>()
  readonly #headers: Record<string, string>
  readonly #fetch: ProbeOptions['fetch']
  readonly #tls: (() => SecureContextOptions) | undefined
  readonly #reachFor: (url: string) => Reach | undefined

  /** @throws SKERRY_OPTION_INVALID, SKERRY_OPTION_UNKNOWN */
  constructor(options: ProbeOptions = {}, { tls, reachFor }: NodeProbeOptions = {}) {
    if (typeof options !== 'object' || options === null) {
      throw skerryError('OPTION_INVALID', 'probe', options, 'give headers, tls or fetch')
    }
    const { headers = {}, fetch, tls: own, ...rest } = options
    for (const name of Object.keys(rest)) throw skerryError('OPTION_UNKNOWN', `probe.${name}`)
    if (fetch !== undefined && typeof fetch !== 'function') {
      throw skerryError('OPTION_INVALID', 'probe.fetch', fetch, 'give a function')
    }
    this.#headers = checkedHeaders(headers)
    this.#fetch = fetch
    this.#tls = own === undefined ? tls : checkedTls(own)
    this.#reachFor = reachFor ?? (() => undefined)
  }

  async probe(url: string, timeoutMs: number): Promise<ProbeResult> {
    const began = performance.now()
    const abort = new AbortController()
    this.#inFlight.add(abort)
    const timer = setTimeout(() => abort.abort(), timeoutMs)
    try {
      const { status, node } = await this.#request(url, abort.signal)
      const tookMs = performance.now() - began
      return { outcome: outcomeOf(status), status, tookMs, ...(node !== undefined && { node }) }
    } catch (error) {
      const tookMs = performance.now() - began
      const reason = abort.signal.aborted ? `no answer within ${timeoutMs} ms` : reasonOf(error)
      return { outcome: 'missed', tookMs, reason }
    } finally {
      clearTimeout(timer)
      this.#inFlight.delete(abort)
    }
  }

  close(): void {
    for (const abort of this.#inFlight) abort.abort()
  }

  async #request(url: string, signal: AbortSignal): Promise<ProbeAnswer> {
    const reach = this.#reachFor(url)
    reach?.assertAllowed(new URL(url).hostname)
    if (this.#fetch === undefined) return this.#get(url, signal, reach)
    // A custom `fetch` may ignore the signal.
    const aborted = new Promise<never>((_, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error))
    })
    const answer = this.#fetch(url, { headers: { ...this.#headers }, signal })
    const { status, headers, body } = await Promise.race([answer, aborted])
    body?.cancel().catch(() => undefined)
    return { status, node: nodeIn(headers) }
  }

  async #get(url: string, signal: AbortSignal, reach: Reach | undefined): Promise<ProbeAnswer> {
    const call = { url: new URL(url), method: 'GET', headers: this.#headers, signal, reach }
    const answer = await send({ ...call, agents: false, tls: this.#tls?.() })
    // A truncated response does not count as healthy.
    await textWithin(answer, BODY_BYTES_MAX)
    return { status: answer.statusCode ?? 0, node: nodeOf(answer) }
  }
}

/** Reads the node id from the headers that a custom `fetch` returned, if they are like the standard ones. */
function nodeIn(headers: unknown): string | undefined {
  const standard = headers as Partial<Pick<Headers, 'get'>> | null | undefined
  return typeof standard?.get === 'function' ? (standard.get(NODE_HEADER) ?? undefined) : undefined
}

function outcomeOf(status: number): ProbeOutcome {
  if (status >= 200 && status < 300) return 'alive'
  return status === 503 ? 'unready' : 'missed'
}

/** Validates HTTP headers. Errors omit the values, which may be secrets. */
function checkedHeaders(headers: Readonly<Record<string, string>>): Record<string, string> {
  for (const [name, value] of Object.entries(headers)) {
    try {
      http.validateHeaderName(name)
      http.validateHeaderValue(name, value)
    } catch {
      throw skerryError('OPTION_INVALID', 'probe.headers', name, 'give names and values of headers')
    }
  }
  return { ...headers }
}

function checkedTls(tls: SecureContextOptions): () => SecureContextOptions {
  try {
    const options = { secureContext: createSecureContext({ ...tls }), ...tls }
    return () => options
  } catch (error) {
    const why = `give ca, cert and key as PEM (${messageOf(error)})`
    throw skerryError('OPTION_INVALID', 'probe.tls', '…', why)
  }
}
