import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import {
  type FileReference,
  FILES_ROUTE,
  fileTarget,
  MAX_PIECE_BYTES,
  OFFSET_HEADER,
  Pace,
  UNKNOWN_TYPE,
  type UploadProgress,
} from '../../core/file.ts'
import { isPermissionsChange } from '../../core/error-reasons.ts'
import { isGatewayAnswer } from '../../core/gateway.ts'
import { ClientError, clientError, type Refusal } from '../error.ts'
import { transferError } from '../transfer-error.ts'
import { type HttpResponse, type Platform, sleep } from '../platform.ts'
import { bytesOf, type Content, contentOf } from './content.ts'
import { reasonOf } from '../../core/reason.ts'

/** The time for one request. It allows for the node's check of a large file after the last piece. */
const REQUEST_MS = 60_000
const RETRY_MS = 500

/**
 * A transfer fails once it has made no progress for this long. One try counts as a third at most, so there are three.
 */
const PATIENCE_MS = 30_000

/** The node to which the client is connected. */
export interface Endpoint {
  readonly url: string
  readonly token: string | undefined
  /** Aborts when the connection ends. */
  readonly signal: AbortSignal
  /**
   * Asks the app for its token again, and puts that into `token`. A socket outlives its token, but a request doesn't.
   * If the token may be another user's, the connection ends instead.
   */
  renewToken(): Promise<void>
}

/** Returns the node to ask, or undefined to wait for one. Throws to end the transfer. */
export type Route = () => Endpoint | undefined

export interface Upload {
  readonly file: FileReference
  /** The entries to which the node shall attach the file. */
  readonly paths?: readonly string[]
  read(start: number, end: number): Promise<Content>
  progressed(received: number): void
}

interface Asked {
  readonly headers: Record<string, string>
  readonly body?: Uint8Array<ArrayBuffer>
}

interface Answer {
  readonly response: HttpResponse
  /** The body, if it is a piece of a file. */
  readonly bytes: Uint8Array<ArrayBuffer>
  /** Any other body. React Native has no TextDecoder to make it from bytes. */
  readonly text: string
  /** The address of the node that answered. */
  readonly url: string
}

/** Hashes in pieces. `crypto.subtle` needs all bytes at once, and pages without HTTPS lack it. */
export async function referenceTo(content: Content): Promise<FileReference> {
  const sum = sha256.create()
  for (let at = 0; at < content.size; at += MAX_PIECE_BYTES)
    sum.update(await bytesOf(content.slice(at, at + MAX_PIECE_BYTES)))
  return { $file: bytesToHex(sum.digest()), size: content.size, type: content.type || UNKNOWN_TYPE }
}

/** Aborts a stalled transfer. A response alone is not progress: a node may respond and still store nothing. */
class Patience {
  readonly #platform: Platform
  readonly #furthest = new Map<string, number>()
  #stalledMs = 0
  #sinceMs: number

  constructor(platform: Platform) {
    this.#platform = platform
    this.#sinceMs = platform.monotonicMs()
  }

  /** Records how far the transfer has come. Each node has its own count, since another one begins from zero. */
  reached(url: string, bytes: number): void {
    this.#sinceMs = this.#platform.monotonicMs()
    if (bytes <= (this.#furthest.get(url) ?? 0)) return
    this.#furthest.set(url, bytes)
    this.#stalledMs = 0
  }

  /** Pauses after an attempt without progress, or throws `failure` if the transfer has stalled for too long. */
  async stalled(failure: ClientError): Promise<void> {
    this.#stalledMs +=
      Math.min(PATIENCE_MS / 3, this.#platform.monotonicMs() - this.#sinceMs) + RETRY_MS
    if (this.#stalledMs >= PATIENCE_MS) throw failure
    await sleep(this.#platform, RETRY_MS)
    this.#sinceMs = this.#platform.monotonicMs()
  }
}

/**
 * Moves files over HTTP beside the socket. Its pieces take up to a second, so they build no queue in front of entries.
 */
export class FileTransport {
  readonly #platform: Platform
  readonly #route: Route
  #pace = new Pace()

  constructor(platform: Platform, route: Route) {
    this.#platform = platform
    this.#route = route
  }

  async upload(upload: Upload): Promise<void> {
    const {
      file: { $file, size },
      paths = [],
    } = upload
    const named = paths.map((path) => `&path=${encodeURIComponent(path)}`).join('')
    const patience = new Patience(this.#platform)
    for (let at: number | undefined; ;) {
      // Begin with an empty piece, also after a disconnect: the response has the offset to resume at.
      let isQuestion = at === undefined
      const { response, text, url } = await this.#ask(
        `${FILES_ROUTE}?file=${$file}&size=${size}${named}`,
        patience,
        async (isRetry) => {
          isQuestion ||= isRetry
          const end = Math.min(size, at! + this.#pace.bytes)
          return {
            headers: { [OFFSET_HEADER]: `${at ?? 0}`, 'content-type': UNKNOWN_TYPE },
            body: isQuestion ? new Uint8Array() : await bytesOf(await upload.read(at!, end)),
          }
        },
      )
      const { received, complete } = jsonOf<UploadProgress>(response, text)
      if (complete) return
      if (!(received <= size)) throw clientError('ANSWER_INVALID', 'it names no offset')
      if (isQuestion || received > at!) patience.reached(url, received)
      else await patience.stalled(stalled(`the node keeps nothing beyond byte ${received}`))
      upload.progressed((at = received))
    }
  }

  /**
   * Fetches a file, and checks its hash.
   * @param waits true to wait for as long as the file is arriving at the node
   */
  async download(path: string, { $file, type }: FileReference, waits: boolean): Promise<Content> {
    const target = fileTarget(path, $file) + (waits ? '' : '&waitMs=0')
    const parts: Content[] = []
    const patience = new Patience(this.#platform)
    for (let at = 0, arrived = 0, size = Infinity; at < size;) {
      const { response, bytes, text, url } = await this.#ask(target, patience, async () => ({
        headers: { range: `bytes=${at}-${at + this.#pace.bytes - 1}` },
      }))
      const { status, headers } = response
      const atNode = Number(headers.get(OFFSET_HEADER))
      if (waits && atNode > arrived) {
        patience.reached(`${url} arriving`, (arrived = atNode))
        continue
      }
      // An empty file has no range.
      if (status === 416) break
      if (!response.ok) jsonOf(response, text)
      // A proxy may answer with the whole file.
      if (status === 200) parts.length = 0
      parts.push(contentOf([bytes]))
      at += bytes.length
      size = Number(headers.get('content-range')?.split('/')[1] ?? 0)
      if (bytes.length > 0 || at >= size) patience.reached(url, at)
      else await patience.stalled(stalled(`the node sends nothing beyond byte ${at}`))
    }
    const content = contentOf(parts, type)
    if ((await referenceTo(content)).$file !== $file) throw transferError('FILE_DAMAGED', $file)
    return content
  }

  /** Checks that the file can be read at `path`, without fetching it. Throws what a download would. */
  async probe(path: string, { $file }: FileReference, waits: boolean): Promise<void> {
    const target = fileTarget(path, $file) + (waits ? '&waitMs=1000' : '&waitMs=0')
    const { response, text } = await this.#ask(target, new Patience(this.#platform), async () => ({
      headers: { range: 'bytes=0-0' },
    }))
    const isArriving = Number(response.headers.get(OFFSET_HEADER)) > 0
    if (!response.ok && response.status !== 416 && !isArriving) jsonOf(response, text)
  }

  /** False if the node is sure that no entry lacks the file after a write or call of this caller. */
  async mayAwait({ $file }: FileReference): Promise<boolean> {
    const target = `${FILES_ROUTE}?file=${$file}`
    const ask = async () => ({ headers: {} })
    const { response, text } = await this.#ask(target, new Patience(this.#platform), ask)
    // A node of 0.9.0 takes this address for the path of an entry.
    if (response.status === 400 || response.status === 403) return true
    if (!response.ok) jsonOf(response, text)
    return response.status !== 204
  }

  /** True if the node lets this caller refer to the file without sending it. */
  async mayRefer({ $file, size }: FileReference): Promise<boolean> {
    const target = `${FILES_ROUTE}?file=${$file}&size=${size}`
    const { response, text } = await this.#ask(target, new Patience(this.#platform), async () => ({
      headers: { 'content-type': UNKNOWN_TYPE },
      body: new Uint8Array(),
    }))
    return jsonOf<UploadProgress>(response, text).complete
  }

  /** Sends a request, again and again while the network fails. */
  async #ask(
    target: string,
    patience: Patience,
    make: (isRetry: boolean) => Promise<Asked>,
  ): Promise<Answer> {
    for (let isRetry = false; ; isRetry = true) {
      const endpoint = this.#route()
      if (endpoint === undefined) {
        await patience.stalled(clientError('OFFLINE', 'the file was not transferred'))
        continue
      }
      const asked = await make(isRetry)
      const sentMs = this.#platform.monotonicMs()
      const answer = await exchange(this.#platform, endpoint, target, asked)
      if (typeof answer !== 'string') {
        if (answer.response.ok)
          this.#pace.note(
            (asked.body ?? answer.bytes).length,
            this.#platform.monotonicMs() - sentMs,
          )
        return answer
      }
      this.#pace = new Pace()
      await patience.stalled(stalled(answer))
    }
  }
}

function stalled(why: string): ClientError {
  return transferError('TRANSFER_STALLED', why)
}

/**
 * Sends one request, and once more if the node refuses a token that the app has renewed since. Resolves to the reason
 * if the network fails, or a proxy or a rate limit asks for another try.
 */
async function exchange(
  platform: Platform,
  endpoint: Endpoint,
  target: string,
  { headers, body }: Asked,
): Promise<Answer | string> {
  const { url, signal, token } = endpoint
  const request = new AbortController()
  const abort = () => request.abort()
  const cancel = platform.after(signal.aborted ? 0 : REQUEST_MS, abort)
  // One signal serves all transfers, so listen to a child of it where the platform has those: Node warns of many
  // listeners.
  const ended = AbortSignal.any?.([signal]) ?? signal
  ended.addEventListener('abort', abort)
  const send = async (bearer: string | undefined): Promise<Answer> => {
    const response = await platform.fetch(url + target, {
      ...(body && { method: 'POST', body }),
      ...{ cache: 'no-store' as const, signal: request.signal },
      headers: { ...headers, ...(bearer && { authorization: `Bearer ${bearer}` }) },
    })
    if (body || !response.ok)
      return { response, url, bytes: new Uint8Array(), text: await response.text() }
    return { response, url, bytes: new Uint8Array(await response.arrayBuffer()), text: '' }
  }
  let step = `the request to ${url}`
  try {
    let answer = await send(token)
    if (answer.response.status === 401) {
      step = 'the token function'
      await new Promise((resolve, reject) => {
        request.signal.addEventListener('abort', reject)
        endpoint.renewToken().then(resolve, reject)
      })
      step = `the request to ${url}`
      const isWorthRetry = endpoint.token !== token || isPermissionsChange(401, answer.text)
      if (isWorthRetry) answer = await send(endpoint.token)
    }
    const { status } = answer.response
    // A quota lasts longer than these retries, and its error tells the user why the file waits.
    if (status === 429 && answer.text.includes('SKERRY_QUOTA_EXCEEDED')) return answer
    const isPassing = [429, 502, 504].includes(status) || isGatewayAnswer(status, answer.text)
    return isPassing ? `${url} answers with the status ${status}` : answer
  } catch (error) {
    if (request.signal.aborted) return `${step} got no answer`
    return `${step} failed: ${reasonOf(error)}`
  } finally {
    cancel()
    ended.removeEventListener('abort', abort)
  }
}

/** Parses an answer, and throws it if it is an error. */
function jsonOf<T>({ ok, status }: HttpResponse, text: string): T {
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    throw clientError('ANSWER_INVALID', `it has the status ${status}, and is not JSON`)
  }
  if (ok) return parsed as T
  throw new ClientError({ ...(parsed as Refusal), status })
}
