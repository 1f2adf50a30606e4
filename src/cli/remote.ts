import { urlPath } from '../core/path.ts'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { addressAt } from '../core/address.ts'
import { SkerryError, skerryError } from '../core/errors.ts'
import { NODE_HEADER } from '../core/headers.ts'
import { certificateCheck } from '../core/connection-advice.ts'
import { proxyRemark, useEnvProxy } from '../runtime/proxy.ts'
import { Answer } from './answer.ts'
import { codeIn, foreignError, type ReadAnswer } from './foreign.ts'
import { request } from './request.ts'
import { addTlsFlags, type ClientTls, type TlsFlags, tlsOf } from './tls.ts'
import { reasonOf } from '../core/reason.ts'
import { withReason } from '../core/error-reasons.ts'

export interface RemoteFlags extends TlsFlags {
  readonly url: string
  readonly token?: string
  readonly timeoutMs?: number
}

export interface Asked {
  readonly body?: string | Uint8Array
  readonly headers?: Readonly<Record<string, string>>
  /** Turns the timeout off, for slow or streamed responses. Default false. */
  readonly unhurried?: boolean
  /** The number of pipelined requests ahead of this one; each extends the timeout. Default 0. */
  readonly behind?: number
  /** How long the node is asked to wait before it answers; it extends the timeout. Default 0. */
  readonly waitMs?: number | undefined
  readonly signal?: AbortSignal
}

/** Describes an optional server feature that a CLI command depends on. */
export interface RemoteFeature {
  /** Makes the error for a node that runs without the feature. */
  missing(url: string): SkerryError
  /** The URL path to request when checking that a server is a Skerry node. Default: `/_skerry/node`. */
  readonly probe?: string
}

type Query = Readonly<Record<string, string | readonly string[] | undefined>>

const DEFAULT_TIMEOUT_MS = 30_000

const TOO_LATE = 'it took too long to answer; --timeout-ms sets how long to wait'

/** The rate by which a body extends the timeout. Its progress is hidden once the system has buffered it. */
const SLOWEST_BYTES_PER_MS = 4

/** Matches an address without a scheme, such as `localhost:8800`. */
const HOST_AND_PORT = /^(\[[0-9a-f:.]+\]|[^\s/:?#@[\]]+):\d{1,5}(\/.*)?$/i

export function addRemoteFlags(command: Command): Command {
  const url = new Option('--url <url>', 'the node to ask').env('SKERRY_URL')
  const token = new Option('--token <token>', 'bearer token, if the node requires authentication')
  command.addOption(url.default('http://127.0.0.1:8800')).addOption(token.env('SKERRY_TOKEN'))
  command.option('--use-env-proxy', 'go through the proxy that HTTPS_PROXY or HTTP_PROXY names')
  command.on('option:use-env-proxy', useEnvProxy)
  return addTlsFlags(command.addOption(timeoutFlag()))
}

export function timeoutFlag(): Option {
  const about = 'how long to wait for a response; by default 30000'
  return new Option('--timeout-ms <ms>', about).argParser(millisecondsOf)
}

export function millisecondsOf(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('give a whole number from 1.')
}

/** The node that a command talks to, over HTTP. */
export class Remote {
  readonly url: string
  /** The TLS certificates; undefined means no client certificate, and Node's default authorities. */
  readonly tls: ClientTls | undefined
  readonly token: string | undefined
  readonly #timeoutMs: number
  readonly #feature: RemoteFeature | undefined
  /** True once a server has proved to be a Skerry node although a proxy drops its `x-skerry-node` header. */
  #lacksNodeHeader = false

  /**
   * Creates a client for one node.
   * @throws SKERRY_OPTION_INVALID for an invalid address, token or certificate
   */
  constructor(flags: RemoteFlags, feature?: RemoteFeature) {
    const url = HOST_AND_PORT.test(flags.url) ? `http://${flags.url}` : flags.url
    if (!URL.canParse('/', url) || !/^https?:/.test(url)) {
      throw skerryError('OPTION_INVALID', '--url', url, 'it must be an http:// or https:// address')
    }
    this.url = url
    this.tls = url.startsWith('https:') ? tlsOf(flags) : undefined
    this.token = checkedToken(flags.token)
    this.#timeoutMs = flags.timeoutMs ?? DEFAULT_TIMEOUT_MS
    this.#feature = feature
  }

  /**
   * Sends a request, and resolves once the headers of the response are there.
   * @throws SKERRY_NODE_UNREACHABLE, SKERRY_NODE_FOREIGN, or the error that the node answers
   */
  async ask(method: string, target: string, asked: Asked = {}): Promise<Answer> {
    // Check that the server is a node before waiting without a timeout.
    if (asked.unhurried === true) await this.#assertNode()
    const { answer, from } = await this.#send(method, target, asked)
    if (answer.status < 200 || answer.status >= 300) {
      throw this.#errorOf(await read(answer, from))
    }
    if (answer.headers[NODE_HEADER] === undefined && !this.#lacksNodeHeader) {
      await this.#assertNode()
      this.#lacksNodeHeader = true
    }
    return answer
  }

  /** Sends an HTTP request to the node with {@link ask}, and returns the whole response body as text. */
  async text(method: string, target: string, asked?: Asked): Promise<string> {
    return (await this.ask(method, target, asked)).text()
  }

  /** Fetches all pages of a paginated route, and yields each as JSON text. */
  async *pages(route: string, query: Query = {}): AsyncGenerator<string> {
    let after: string | undefined
    do {
      const page = await this.text('GET', withQuery(route, { ...query, after }))
      yield page
      after = (JSON.parse(page) as { next?: string | number }).next?.toString()
    } while (after !== undefined)
  }

  /**
   * Checks that the server is a Skerry node, by requesting a path that every version refuses with a Skerry error code.
   * @throws SKERRY_NODE_FOREIGN
   */
  async #assertNode(): Promise<void> {
    const { answer, from } = await this.#send('GET', this.#feature?.probe ?? '/_skerry/node', {})
    if (answer.headers[NODE_HEADER] !== undefined) return answer.drop()
    const said = await read(answer, from)
    if (codeIn(said.text) === undefined) throw foreignError(this.url, said)
  }

  #errorOf(answer: ReadAnswer): SkerryError {
    const said = codeIn(answer.text)
    if (said === undefined) return foreignError(this.url, answer)
    // A node without the feature treats the feature's routes as invalid data paths.
    if (this.#feature && said.code.startsWith('SKERRY_PATH_'))
      return this.#feature.missing(this.url)
    const error = withReason(said.reason, refused(said.code, answer.status, said.message))
    const retryAfterSeconds = Number(answer.headers['retry-after'])
    if (retryAfterSeconds > 0) Object.assign(error, { retryAfterSeconds })
    return said.item === undefined ? error : Object.assign(error, { item: said.item })
  }

  async #send(method: string, target: string, asked: Asked) {
    const { body, headers, unhurried = false, behind = 0, waitMs = 0, signal } = asked
    const sendingMs = Math.floor((body?.length ?? 0) / SLOWEST_BYTES_PER_MS)
    const { message, from } = await request(addressAt(this.url, target), {
      method,
      headers: { ...(this.token && { authorization: `Bearer ${this.token}` }), ...headers },
      ...(body !== undefined && { body }),
      ...(signal && { signal }),
      ...(!unhurried && { silenceMs: (this.#timeoutMs + sendingMs) * (1 + behind) + waitMs }),
      tls: this.tls,
    }).catch((error: Error) => {
      if (error instanceof SkerryError) throw error
      const isLate = ((error.cause ?? error) as Error).name === 'TimeoutError'
      const failure = skerryError(
        'NODE_UNREACHABLE',
        this.url,
        (isLate ? TOO_LATE : reasonOf(error)) + proxyRemark(new URL(this.url)),
        certificateCheck(error),
      )
      throw withReason(isConnectFailure(error) ? 'not-connected' : undefined, failure)
    })
    return { answer: new Answer(this.url, message), from }
  }
}

/** True if the name lookup, the connection or the check of a certificate failed, so that no request has arrived. */
function isConnectFailure(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  if (error instanceof AggregateError) return error.errors.every(isConnectFailure)
  const { syscall, code = '', cause } = error as NodeJS.ErrnoException
  if (syscall === 'connect' || syscall === 'getaddrinfo') return true
  return /CERT|UNABLE_TO_VERIFY/.test(code) || isConnectFailure(cause)
}

async function read(answer: Answer, from: string | undefined): Promise<ReadAnswer> {
  const { status, headers } = answer
  return { status, headers, text: await answer.beginning(), from }
}

/**
 * Trims a token, which may end in a newline if read from a file; undefined if empty.
 * @throws SKERRY_OPTION_INVALID, without quoting the token
 */
function checkedToken(token: string | undefined): string | undefined {
  const trimmed = token?.trim() ?? ''
  if (trimmed === '') return undefined
  if (/^[\x21-\x7e]+$/.test(trimmed)) return trimmed
  const why = 'it contains a space or another invalid character; check --token or SKERRY_TOKEN'
  throw skerryError('OPTION_INVALID', '--token', '…', why)
}

/** Strips a leading slash from a path argument: `/users/42` → `users/42`. */
export function plainPath(path: string): string {
  const plain = path.replace(/^\//, '')
  if (plain === '') throw new InvalidArgumentError('name a path, such as users/42.')
  return plain
}

/** Makes the URL-encoded request target of a path: `users/42` → `/users/42`. */
export function targetOf(path: string): string {
  return `/${urlPath(path)}`
}

export function withQuery(target: string, values: Query): string {
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(values)) {
    for (const each of [value ?? []].flat()) query.append(name, each)
  }
  return query.size === 0 ? target : `${target}?${query.toString()}`
}

/** Converts a node's error response to the error that the command prints. */
export function refused(code: string, status: number, message: string): SkerryError {
  // Replace the node's advice, which is meant for programs and browsers.
  const said =
    code === 'SKERRY_UNAUTHENTICATED'
      ? message.replace(/[^;]*$/, ' pass a valid token by SKERRY_TOKEN or --token')
      : message
  return new SkerryError(code as SkerryError['code'], status, said)
}
