import type { IncomingMessage } from 'node:http'
import type { SecureContextOptions } from 'node:tls'
import { addressAt } from '../../core/address.ts'
import { errorCodes, messageOf, skerryError, SkerryError } from '../../core/errors.ts'
import type { ErrorCode } from '../../core/errors.ts'
import { Agents, exchange, type Reply, send, type SignedRequest } from '../../runtime/http.ts'
import { RegistryProxy, type StateVerb } from './proxy.ts'
import type { Given, Notice, Result } from './registry.ts'
import { readResult, type RegistryVerb, requestText } from './verbs.ts'

/** The address of a registry hosted by another Skerry server. */
export interface RemoteOptions {
  readonly url: string
  /** The cluster's name; the server refuses other names. */
  readonly name: string
  readonly headers?: ((request: SignedRequest) => Readonly<Record<string, string>>) | undefined
  readonly tls?: (() => SecureContextOptions) | undefined
}

export const REGISTRY_PATH = '/_skerry/cluster/registry'

const TIMEOUT_MS = 5_000
const REPLY_BYTES_MAX = 64 * 1024 * 1024
const KEYS_BATCH = 20_000
const SLOTS_BATCH = 512
/** Idle timeout of the notice stream. The server sends keep-alives more often. */
const SILENCE_MAX_MS = 15_000
const RECONNECT_MS = 500
const LINE_MAX = 65_536

/** HTTP client of a registry hosted by another Skerry server. */
export class RemoteRegistry extends RegistryProxy {
  readonly #options: RemoteOptions
  readonly #agents = new Agents()
  readonly #closing = new AbortController()
  #reconnect: NodeJS.Timeout | undefined

  constructor(options: RemoteOptions) {
    super()
    const { url } = options
    const isBase = URL.canParse(url) && /^https?:$/.test(new URL(url).protocol)
    if (!isBase) {
      throw skerryError('OPTION_INVALID', 'registry', url, 'give http(s)://host:port of a server')
    }
    this.#options = options
  }

  async open(slots: number): Promise<void> {
    await this.#request('open', slots)
    await this.#listen()
  }

  async close(): Promise<void> {
    this.#closing.abort()
    clearTimeout(this.#reconnect)
    this.#agents.destroy()
  }

  override async addKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number> {
    let added = 0
    for (const part of batchesOf(keys)) added += await super.addKeys(part)
    return added
  }

  override async removeKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number> {
    let removed = 0
    for (const part of batchesOf(keys)) removed += await super.removeKeys(part)
    return removed
  }

  override async keysIn(slots: readonly number[]): Promise<Map<number, string[]>> {
    const found = new Map<number, string[]>()
    for (let at = 0; at < slots.length; at += SLOTS_BATCH) {
      const part = await super.keysIn(slots.slice(at, at + SLOTS_BATCH))
      for (const [slot, names] of part) found.set(slot, names)
    }
    return found
  }

  async publish(notice: Notice): Promise<void> {
    await this.#request('publish', notice)
  }

  protected call<V extends StateVerb>(verb: V, ...given: Given<V>): Promise<Result<V>> {
    return this.#request(verb, ...given)
  }

  async #request<V extends RegistryVerb>(verb: V, ...given: Given<V>): Promise<Result<V>> {
    const body = requestText(verb, given)
    try {
      const reply = await postToRegistry(this.#options, body, this.#agents)
      const answer: unknown = JSON.parse(reply.body)
      if (reply.status === 200 && Array.isArray(answer)) return readResult(verb, answer)
      throw refusal(answer, reply.status)
    } catch (error) {
      if (error instanceof SkerryError && PERMANENT_ERRORS.includes(error.code)) throw error
      throw skerryError('REGISTRY_UNAVAILABLE', `${this.#options.url}: ${messageOf(error)}`)
    }
  }

  /**
   * Subscribes to the registry's change notifications, and reconnects after a failure. Resolves
   * after the first attempt.
   */
  async #listen(): Promise<void> {
    if (this.#closing.signal.aborted) return
    try {
      this.#readNotices(await this.#openStream())
    } catch {
      // The next poll fails for the same reason, such as unreadable credentials, and reports it.
      this.#scheduleReconnect()
    }
  }

  #scheduleReconnect(): void {
    if (!this.#closing.signal.aborted)
      this.#reconnect = setTimeout(() => void this.#listen(), RECONNECT_MS)
  }

  #openStream(): Promise<IncomingMessage> {
    const { url, name, headers, tls } = this.#options
    const path = pathOf(`${REGISTRY_PATH}/notices`, name)
    return send({
      url: new URL(addressAt(url, path)),
      method: 'GET',
      headers: headers?.({ url, method: 'GET', path, body: '' }),
      tls: tls?.(),
      agents: false,
      signal: this.#closing.signal,
      silenceMs: SILENCE_MAX_MS,
    })
  }

  #readNotices(response: IncomingMessage): void {
    let rest = ''
    response.setEncoding('utf8').on('data', (chunk: string) => {
      const lines = (rest + chunk).split('\n')
      rest = lines.pop() ?? ''
      if (rest.length > LINE_MAX) response.destroy()
      for (const line of lines) if (line !== '') this.listeners.receive(line)
    })
    // A stream that fails closes too.
    response.on('error', () => undefined).on('close', () => this.#scheduleReconnect())
  }
}

/** True if a node hosts the registry, even if that is not open yet. Undefined if the node does not tell. */
export async function hostsRegistry(options: RemoteOptions): Promise<boolean | undefined> {
  const reply = await postToRegistry(options, requestText('head', []), false).catch(() => undefined)
  if (reply?.status === 200 || reply?.body.includes('"SKERRY_CLUSTER_JOINING"')) return true
  return reply?.body.includes('"SKERRY_REGISTRY_ELSEWHERE"') ? false : undefined
}

/** Errors that are passed on unchanged, since a retry won't help. */
const PERMANENT_ERRORS: readonly ErrorCode[] = [
  'SKERRY_CLUSTER_MISMATCH',
  'SKERRY_REGISTRY_ELSEWHERE',
]

function refusal(answer: unknown, status: number): Error {
  const { code, message } = (answer ?? {}) as { code?: unknown; message?: unknown }
  const text = typeof message === 'string' ? message : `HTTP ${status}`
  const isKnown = typeof code === 'string' && errorCodes.has(code as ErrorCode)
  return isKnown ? new SkerryError(code as ErrorCode, status, text) : new Error(text)
}

function postToRegistry(
  { url, name, headers, tls }: RemoteOptions,
  body: string,
  agents: Agents | false,
): Promise<Reply> {
  const path = pathOf(REGISTRY_PATH, name)
  return exchange({
    url: new URL(addressAt(url, path)),
    method: 'POST',
    body,
    agents,
    timeoutMs: TIMEOUT_MS,
    maxBytes: REPLY_BYTES_MAX,
    headers: headers?.({ url, method: 'POST', path, body }),
    tls: tls?.(),
  })
}

function pathOf(path: string, name: string): string {
  return `${path}?name=${encodeURIComponent(name)}`
}

function* batchesOf(
  keys: ReadonlyMap<number, readonly string[]>,
): Generator<Map<number, string[]>> {
  let part = new Map<number, string[]>()
  let size = 0
  for (const [slot, names] of keys) {
    for (let at = 0; at < names.length; at += KEYS_BATCH) {
      const batch = names.slice(at, at + KEYS_BATCH)
      part.set(slot, batch)
      size += batch.length
      if (size < KEYS_BATCH) continue
      yield part
      part = new Map()
      size = 0
    }
  }
  if (part.size > 0) yield part
}
