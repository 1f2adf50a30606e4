import type { FastifyError, FastifyReply, FastifyRequest } from 'fastify'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { STATUS_CODES } from 'node:http'
import { SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { BatchError } from '../../state/writes/batch.ts'
import { QuotaError } from '../../state/quota.ts'
import type { Logger } from '../log.ts'
import { timeOutUnlessQueued } from './pipelined.ts'
import { reasonIn } from '../../core/error-reasons.ts'

/** The `WWW-Authenticate` header of a 401. */
const CHALLENGE = 'Bearer realm="skerry"'

/** The default `Retry-After` of a 429. */
const RETRY_AFTER_SECONDS = 60

/** The body of every error response. */
export function failureJson(failure: SkerryError): string {
  const { code, message, issues } = failure
  return JSON.stringify({
    code,
    message,
    issues,
    reason: reasonIn(failure),
    ...(failure instanceof BatchError && { item: failure.item }),
  })
}

/**
 * Converts an exception of a route or Fastify into the error for the client.
 * @param routeLimitBytes the body limit of the route, which may have a fixed one in place of the node's
 */
export function failureOf(
  thrown: unknown,
  bodyLimitBytes: number,
  routeLimitBytes = bodyLimitBytes,
): SkerryError {
  if (thrown instanceof SkerryError) return thrown
  const { code, statusCode, message } = thrown as Partial<FastifyError>
  if (code === 'FST_ERR_CTP_BODY_TOO_LARGE')
    return skerryError('BODY_TOO_LARGE', routeLimitBytes, routeLimitBytes === bodyLimitBytes)
  if (code === 'FST_ERR_CTP_INVALID_MEDIA_TYPE') return skerryError('CONTENT_TYPE_INVALID')
  if (statusCode !== undefined && statusCode >= 400 && statusCode < 500) {
    return skerryErrorFrom(thrown, 'REQUEST_INVALID', message ?? 'it is malformed')
  }
  return skerryErrorFrom(thrown, 'INTERNAL')
}

/** The interval within which only one failed request is logged per error code. */
const LOG_INTERVAL_MS = 60_000

/** By error code: the time of the last log line, and the number of failures suppressed since. */
const refusals = new WeakMap<Logger, Map<string, { loggedMs: number; more: number }>>()

/**
 * Logs server errors (5xx), with a stack only for status 500. A busy node refuses thousands of requests, so repeats
 * are counted and logged once a minute.
 */
export function logFailure(logger: Logger, failure: SkerryError, asked: object): void {
  const { status, code, message } = failure
  if (code === 'SKERRY_INTERNAL')
    return logger.error({ err: failure, ...asked }, 'a request failed')
  if (status < 500) return
  const byCode = refusals.getOrInsert(logger, new Map())
  const last = byCode.get(code)
  const nowMs = performance.now()
  if (last !== undefined && nowMs - last.loggedMs < LOG_INTERVAL_MS) {
    last.more++
    return
  }
  byCode.set(code, { loggedMs: nowMs, more: 0 })
  const before = last?.more ? { refusedBefore: last.more } : {}
  if (status === 500) logger.error({ err: failure, ...asked, ...before }, 'a request failed')
  else logger.warn({ code, reason: message, ...asked, ...before }, 'a request was refused')
}

export function answerFailure(
  failure: SkerryError,
  request: FastifyRequest,
  reply: FastifyReply,
  logger: Logger,
): void {
  const { method, url } = request
  logFailure(logger, failure, { method, url })
  if (failure.status === 401) void reply.header('www-authenticate', CHALLENGE)
  if (failure instanceof QuotaError) void reply.header('retry-after', failure.retryAfterSeconds)
  void reply
    .code(failure.status)
    .header('content-type', 'application/json; charset=utf-8')
    .send(failureJson(failure))
}

const clientFailures: Record<string, () => SkerryError> = {
  ERR_HTTP_REQUEST_TIMEOUT: () => skerryError('REQUEST_TIMEOUT'),
  HPE_HEADER_OVERFLOW: () => skerryError('HEADERS_TOO_LARGE'),
}

/** Answers a request that Node could not parse as HTTP. */
export function answerClientError(
  error: Error & { code?: string },
  socket: Socket,
  requestTimeoutMs: number,
): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }
  const known = clientFailures[error.code ?? '']
  const answer = () => answerRaw(socket, known?.() ?? skerryError('REQUEST_INVALID', error.message))
  if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT')
    timeOutUnlessQueued(socket, requestTimeoutMs, answer)
  else answer()
}

/** Writes an error response directly to a socket, and closes it. */
export function answerRaw(socket: Duplex, failure: SkerryError): void {
  const body = failureJson(failure)
  const head = [
    `HTTP/1.1 ${failure.status} ${STATUS_CODES[failure.status]}`,
    'connection: close',
    'content-type: application/json; charset=utf-8',
    `content-length: ${Buffer.byteLength(body)}`,
    ...(failure.status === 401 ? [`www-authenticate: ${CHALLENGE}`] : []),
    ...(failure.status === 429 ? [`retry-after: ${RETRY_AFTER_SECONDS}`] : []),
  ]
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`, () => socket.destroy())
}
