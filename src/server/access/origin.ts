import type { FastifyReply, FastifyRequest } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import { excerpt } from '../../core/errors/excerpt.ts'
import { type Logger, silent } from '../log.ts'

/** The time for which browsers may cache a preflight response. */
const PREFLIGHT_MAX_AGE_SECONDS = 600

/** The most refused origins that are logged within an hour. Each is logged once in that time. */
const LOGGED = { origins: 100, withinMs: 3_600_000 }

/** Response headers that cross-origin pages may read, besides the CORS-safelisted ones. */
const EXPOSED_HEADERS =
  'content-range, etag, idempotent-replayed, link, retry-after, skerry-deleted, skerry-hints, skerry-members, skerry-search, skerry-source, upload-offset, www-authenticate'

/**
 * Decides which web origins may use this node. Without this check, any web page could make the user's browser write to
 * a node on the same machine, even if that node listens on loopback only.
 */
export class OriginPolicy {
  readonly #allowed: ReadonlySet<string>
  readonly #logger: Logger
  readonly #nowMs: () => number
  readonly #logged = new Set<string>()
  #loggedSinceMs = 0

  /** @param allowed origins besides the node's own; `*` allows all */
  constructor(allowed: readonly string[], logger = silent, nowMs = () => 0) {
    this.#logger = logger
    this.#nowMs = nowMs
    this.#allowed = new Set(allowed)
  }

  /**
   * True if a request with these headers may write and subscribe. A request without an origin may, since it is not from
   * a web page. Logs a refusal, since a browser hides its reason from the page.
   */
  permits(origin: string | undefined, host: string | undefined): boolean {
    if (origin === undefined || this.#lists(origin)) return true
    if (origin.slice(origin.indexOf('//') + 2) === host?.toLowerCase()) return true
    this.#logRefusal(excerpt(origin))
    return false
  }

  /**
   * Refuses writes from foreign origins, and adds the CORS headers for allowed ones.
   * @returns true if the request is a preflight and answered
   * @throws SKERRY_ORIGIN_REFUSED
   */
  guard(request: FastifyRequest, reply: FastifyReply): boolean {
    const { origin, host } = request.headers
    if (origin === undefined) return false
    const { method } = request
    const permitted = this.permits(origin, host)
    // Reads are harmless: without CORS headers, the browser hides the response from the page.
    if (!permitted && (method === 'GET' || method === 'HEAD')) return false
    if (!permitted) throw skerryError('ORIGIN_REFUSED', origin)
    if (!this.#lists(origin)) return false
    void reply
      .header('access-control-allow-origin', origin)
      .header('access-control-expose-headers', EXPOSED_HEADERS)
      .header('vary', 'origin')
    const asked = request.headers['access-control-request-method']
    if (method !== 'OPTIONS' || asked === undefined) return false
    const headers = request.headers['access-control-request-headers']
    if (headers !== undefined) void reply.header('access-control-allow-headers', headers)
    void reply
      .code(204)
      .header('access-control-allow-methods', asked)
      .header('access-control-max-age', PREFLIGHT_MAX_AGE_SECONDS)
      .send()
    return true
  }

  #logRefusal(origin: string): void {
    const nowMs = this.#nowMs()
    if (Math.abs(nowMs - this.#loggedSinceMs) >= LOGGED.withinMs) {
      this.#logged.clear()
      this.#loggedSinceMs = nowMs
    }
    if (this.#logged.has(origin) || this.#logged.size >= LOGGED.origins) return
    this.#logged.add(origin)
    this.#logger.warn(
      { origin },
      `refused a request from the origin ${origin}; if it is yours, allow it with --allowed-origin, or the option allowedOrigins`,
    )
  }

  #lists(origin: string): boolean {
    return this.#allowed.has(origin) || this.#allowed.has('*')
  }
}
