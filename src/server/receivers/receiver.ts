import { createHmac } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { TLSSocket } from 'node:tls'
import { type Env, wallMs } from '../../core/env.ts'
import { messageOf, skerryError } from '../../core/errors.ts'
import { reasonOf } from '../../core/reason.ts'
import { type Message, ResponseError, ResponseTimeout } from '../../core/receiver.ts'
import { send, textWithin } from '../../runtime/http.ts'
import { proxyHost, proxyRemark } from '../../runtime/proxy.ts'
import type { Gate } from '../../store/gate.ts'
import { VERSION } from '../version.ts'
import { readHeaders, readSecrets } from './credentials.ts'

export interface ReceiverOptions {
  readonly url: string
  readonly secretFile: string
  readonly headersFile?: string | undefined
  /** Default: the receiver's base time, and more for a large body. */
  readonly timeoutMs?: number | undefined
}

interface ReceiverParts extends ReceiverOptions {
  /** Set if requests wait for the node's continuous backup. */
  readonly gate?: Gate | undefined
}

const BASE_TIMEOUT_MS = 30_000

/** A large entry gets more time, or it would never pass a slow link. */
const MIN_BYTES_PER_MS = 4

/** A response's body is read only to reuse the connection. Beyond these limits, that is closed instead. */
const MAX_RESPONSE_BYTES = 4096
const MAX_RESPONSE_MS = 1000

/** The HTTP endpoint of a webhook or a consumer. Its errors never show the URL's path, a header or a secret. */
export class Receiver {
  readonly url: URL
  readonly #name: string
  readonly #options: ReceiverParts
  readonly #env: Env
  readonly #baseTimeoutMs: number

  /**
   * @param name the option that `options` come from, such as `webhooks.books`
   * @throws SKERRY_OPTION_INVALID
   */
  constructor(name: string, options: ReceiverParts, env: Env, baseTimeoutMs = BASE_TIMEOUT_MS) {
    this.#name = name
    this.#options = options
    this.#env = env
    this.#baseTimeoutMs = baseTimeoutMs
    this.url = this.#read('url', parseUrl)
    this.#read('secretFile', readSecrets)
    this.#read('headersFile', readHeaders)
  }

  readonly send = async (message: Message, stop?: AbortSignal): Promise<void> => {
    const waiting = this.#options.gate?.wait()
    if (waiting) await waiting.then(() => stop?.throwIfAborted())
    const response = await this.#post(message, stop)
    const responder = this.#responderOf(response)
    const cancel = this.#env.setTimer(MAX_RESPONSE_MS, () => response.destroy())
    // The status alone decides, so a broken body is no failure. A body may repeat the URL, and is never shown.
    await textWithin(response, MAX_RESPONSE_BYTES).then(cancel, cancel)
    const { statusCode = 0 } = response
    if (statusCode < 200 || statusCode > 299)
      throw new ResponseError(statusCode, this.#retryAfterMs(response), responder)
  }

  #responderOf({ socket, statusCode }: IncomingMessage): string {
    const proxy = proxyHost(this.url)
    if (proxy === undefined) return 'the receiver'
    // A proxy refuses a tunnel before TLS begins. Without a tunnel, its response looks like the receiver's.
    if (this.url.protocol === 'https:')
      return socket instanceof TLSSocket ? 'the receiver' : `the proxy ${proxy}`
    return `the proxy ${proxy}${statusCode === 407 ? '' : ' or the receiver'}`
  }

  async #post(message: Message, stop?: AbortSignal): Promise<IncomingMessage> {
    // Node would copy a text once more in the heap, to join it with the headers.
    const body = Buffer.from(message.body)
    const [{ url }, headers] = [this, this.#headersOf(message.id, body)]
    const request = new AbortController()
    const { signal } = request
    const transferMs = message.isDivisible ? 0 : body.length / MIN_BYTES_PER_MS
    const limitMs = this.#options.timeoutMs ?? this.#baseTimeoutMs + transferMs
    const abort = () =>
      request.abort(
        new Error(
          `no response in ${limitMs < 1000 ? limitMs / 1000 : Math.floor(limitMs / 1000)} s`,
        ),
      )
    const cancel = this.#env.setTimer(limitMs, abort)
    stop?.addEventListener('abort', abort)
    try {
      return await send({ url, method: 'POST', body, headers, signal, mayProxy: true })
    } catch (cause) {
      const Failure = signal.aborted ? ResponseTimeout : Error
      throw new Failure(reasonOf(cause) + proxyRemark(url), { cause })
    } finally {
      cancel()
      stop?.removeEventListener('abort', abort)
    }
  }

  /** Reads both files for each request, so that a change needs no restart. */
  #headersOf(id: string, body: Buffer): Record<string, string> {
    const timestamp = `${Math.floor(wallMs(this.#env) / 1000)}`
    const sign = (secret: Buffer) =>
      `v1,${createHmac('sha256', secret).update(`${id}.${timestamp}.`).update(body).digest('base64')}`
    return {
      'user-agent': `Skerry/${VERSION}`,
      ...this.#read('headersFile', readHeaders),
      'content-type': 'application/json',
      'webhook-id': id,
      'webhook-timestamp': timestamp,
      'webhook-signature': this.#read('secretFile', readSecrets).map(sign).join(' '),
    }
  }

  #retryAfterMs({ headers: { 'retry-after': after = '', date = '' } }: IncomingMessage) {
    if (/^\d+$/.test(after)) return Number(after) * 1000
    // Prefer the receiver's clock, since that of this node may be wrong.
    const delayMs = Date.parse(after) - (Date.parse(date) || wallMs(this.#env))
    return delayMs >= 0 ? delayMs : undefined
  }

  #read<Field extends keyof ReceiverOptions, T>(
    field: Field,
    read: (value: ReceiverOptions[Field]) => T,
  ): T {
    try {
      return read(this.#options[field])
    } catch (error) {
      const option = `${this.#name}.${field}`
      throw skerryError('OPTION_INVALID', option, 'used', messageOf(error))
    }
  }
}

function parseUrl(text: string): URL {
  const url = URL.parse(text)
  if (!url || !/^https?:$/.test(url.protocol)) throw new Error('use an http:// or https:// URL')
  if (url.username || url.password)
    throw new Error("put its credentials into 'headersFile', as an Authorization header")
  return url
}
