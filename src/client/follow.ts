import {
  type FeedAnswer,
  type FeedChange,
  type FeedRequest,
  feedTarget,
  type FollowOptions,
  followPages,
  isPassingStatus,
  retryDelayMs,
} from '../core/follow.ts'
import { isGatewayAnswer } from '../core/gateway.ts'
import { elementsIn, fieldsIn } from '../core/json.ts'
import { readEntry, serializable } from '../core/value.ts'
import { FOLLOW_OPTIONS, unknownOptionMistake } from '../core/mistakes/options.ts'
import { ClientError, clientError, type Refusal, refuseMistake } from './error.ts'
import type { Endpoint } from './files/transport.ts'
import type { Platform } from './platform.ts'
import type { SyncStatus } from './status.ts'
import { isPermissionsChange } from '../core/error-reasons.ts'

/** The response timeout, on top of the requested wait. It grows with each failure, to allow for slow connections. */
const ANSWER_MS = 60_000

/** How often one page is asked for with a new token. A short-lived one may expire during each wait. */
const TOKEN_RENEWALS = 3

export interface FeedSource {
  readonly platform: Platform
  readonly status: SyncStatus
  /** Returns the node to ask, or undefined to wait for one. Throws if there will be none. */
  route(): Endpoint | undefined
  isClosed(): boolean
}

/** Follows the feed over HTTP, at the node to which the client is connected. Outlasts any loss of the connection. */
export function follow(source: FeedSource, pattern: string, options: FollowOptions) {
  refuseMistake(unknownOptionMistake('follow', options, FOLLOW_OPTIONS))
  const { signal } = options
  async function ask(request: FeedRequest): Promise<FeedAnswer<FeedChange> | undefined> {
    for (let failures = 0, renewals = 0; !source.isClosed() && !signal?.aborted;) {
      const endpoint = source.route()
      const token = endpoint?.token
      const timeoutMs = (request.waitMs ?? 0) + ANSWER_MS * (1 + failures)
      const answer =
        endpoint &&
        (await exchange(source.platform, endpoint, feedTarget(pattern, request), {
          timeoutMs,
          signal,
        }))
      if (answer?.status === 200) return parsePage(answer.text)
      if (answer?.status === 401 && token !== undefined && renewals++ < TOKEN_RENEWALS) {
        await endpoint!.renewToken()
        if (endpoint!.token !== token || endpoint!.signal.aborted) continue
      }
      if (answer && !isPassing(answer)) throw errorOf(answer)
      if (source.isClosed() || signal?.aborted) break
      await pause(source, retryDelayMs(failures++), signal)
    }
    return undefined
  }
  return followPages(ask, options)
}

function isPassing({ status, text }: { status: number; text: string }): boolean {
  return (
    isGatewayAnswer(status, text) || isPassingStatus(status) || isPermissionsChange(status, text)
  )
}

/** Sends one request. Resolves to undefined if the network fails, or the connection or the loop ends. */
async function exchange(
  platform: Platform,
  endpoint: Endpoint,
  target: string,
  { timeoutMs, signal: ended }: { timeoutMs: number; signal: AbortSignal | undefined },
) {
  const { url, token } = endpoint
  const request = new AbortController()
  const abort = () => request.abort()
  const cancel = platform.after(timeoutMs, abort)
  // Listen to a child of the connection's signal where the platform has those: Node warns of many listeners.
  const signals = [AbortSignal.any?.([endpoint.signal]) ?? endpoint.signal, ended]
  for (const signal of signals) signal?.addEventListener('abort', abort)
  try {
    const response = await platform.fetch(url + target, {
      headers: token ? { authorization: `Bearer ${token}` } : {},
      ...{ cache: 'no-store' as const, signal: request.signal },
    })
    return { status: response.status, text: await response.text() }
  } catch {
    return undefined
  } finally {
    cancel()
    for (const signal of signals) signal?.removeEventListener('abort', abort)
  }
}

/** Waits before another try, but only until the connection opens or drops, or the client closes. */
function pause(
  { platform, status }: FeedSource,
  delayMs: number,
  signal?: AbortSignal,
): Promise<void> {
  const { online } = status.state
  return new Promise((resolve) => {
    const end = (): void => {
      cancel()
      unsubscribe()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const cancel = platform.after(delayMs, end)
    const unsubscribe = status.subscribe((state) => {
      if (!online || !state.online) end()
    })
    signal?.addEventListener('abort', end)
  })
}

function parsePage(text: string): FeedAnswer<FeedChange> {
  try {
    const { cursor, more } = JSON.parse(text) as FeedAnswer<unknown>
    return { changes: elementsIn(fieldsIn(text).get('changes')!).map(parseChange), cursor, more }
  } catch {
    throw clientError('ANSWER_INVALID', 'it is not a page of the feed')
  }
}

/** Parses a change. `JSON.parse` alone would round its times. */
function parseChange(text: string): FeedChange {
  const fields = fieldsIn(text)
  if (fields.has('deleted')) return JSON.parse(text) as FeedChange
  const cursor = JSON.parse(fields.get('cursor')!) as string
  return serializable({
    cursor,
    ...readEntry(text)!,
    ...(fields.has('deferred') && { deferred: true }),
  })
}

function errorOf({ status, text }: { status: number; text: string }): ClientError {
  try {
    return new ClientError({ ...(JSON.parse(text) as Refusal), status })
  } catch {
    return clientError('ANSWER_INVALID', `it has the status ${status}, and is not JSON`)
  }
}
