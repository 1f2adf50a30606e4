import { randomUUID } from 'node:crypto'
import { SkerryError } from '../../../core/errors.ts'
import { PLACE_HEADER } from '../../../features/transfer/headers.ts'
import type { Asked, Remote } from '../../remote.ts'
import { NEWLINE } from '../../text.ts'
import type { Batch } from './batches.ts'
import { isQuotaError, waitingAtQuota } from './quota.ts'

interface Merged {
  readonly entries: number
  readonly changed: number
  /** The paths whose line would have erased patches or additions. */
  readonly skipped?: readonly string[]
  /** How many of the entries stay deleted. */
  readonly deleted?: number
  /** How many of the entries are scheduled tasks that will run. */
  readonly tasks?: number
  /** The paths of new entries that may have been deleted on purpose. */
  readonly revived?: readonly string[]
  /** The paths that were left out for that reason. */
  readonly leftOut?: readonly string[]
}

interface Sent {
  readonly batch: Batch
  /** The server's pending response. Undefined if the batch is waiting to be resent. */
  readonly answer: Promise<Merged> | undefined
}

/** Limit on pipelined requests: the node parses one while it commits another. */
const MAX_PIPELINED = 3

const RETRIED_ONE_BY_ONE = new Set(['SKERRY_IMPORT_UNORDERED', 'SKERRY_BODY_TOO_LARGE'])

/** Sends the HTTP requests of an import. Pipelines them if the server confirms that it applies them in order. */
export class ImportRequests {
  readonly #remote: Remote
  readonly #target: string
  /** The id that lets the server order this import's pipelined requests. Undefined if pipelining is off. */
  #importId: string | undefined = randomUUID()
  #number = 0
  #maxPipelined = 1
  #sent: Sent[] = []
  /** The largest request body worth sending, in bytes. Lowered whenever the server rejects a body as too large. */
  #maxBytes = Infinity
  #abort = new AbortController()

  constructor(remote: Remote, target: string) {
    this.#remote = remote
    this.#target = target
  }

  /** Uploads batches to the node in order, and yields each batch once stored. Stops at the first refused batch. */
  async *merge(batches: AsyncIterable<Batch>, file: string): AsyncGenerator<Batch & Merged> {
    try {
      // The next lines are read while the node merges.
      for await (const batch of batches) {
        while (this.#sent.length >= this.#maxPipelined) yield await this.#oldest(file)
        this.#send(batch)
      }
      while (this.#sent.length > 0) yield await this.#oldest(file)
    } finally {
      this.#abort.abort()
    }
  }

  #send(batch: Batch): void {
    const answer =
      this.#importId === undefined
        ? this.#askInParts(batch.body)
        : this.#ask(batch.body, {
            headers: { [PLACE_HEADER]: `${this.#importId} ${this.#number++}` },
            behind: this.#sent.length,
          })
    // Only the first failure is reported, and it ends the import.
    answer.catch(() => undefined)
    this.#sent.push({ batch, answer })
  }

  async #oldest(file: string): Promise<Batch & Merged> {
    const { batch, answer } = this.#sent[0]!
    try {
      const merged = await (answer ?? this.#askInParts(batch.body))
      this.#sent.shift()
      return { ...batch, ...merged }
    } catch (error) {
      if (!(error instanceof SkerryError)) throw error
      const isRetried = RETRIED_ONE_BY_ONE.has(error.code) || isQuotaError(error)
      if (isRetried && this.#importId !== undefined) {
        this.#goOneByOne()
        return this.#oldest(file)
      }
      const where = `lines ${batch.from} to ${batch.upTo} of ${file}`
      throw new SkerryError(error.code, error.status, `${where}: ${error.message}`)
    }
  }

  /**
   * Stops pipelining, so that all unanswered import requests are resent one at a time. This fallback is needed if
   * several nodes share the target address, if the target accepts only small requests, or if a quota delays them.
   */
  #goOneByOne(): void {
    this.#abort.abort()
    this.#abort = new AbortController()
    this.#importId = undefined
    this.#maxPipelined = 1
    this.#sent = this.#sent.map(({ batch }) => ({ batch, answer: undefined }))
  }

  /** Sends lines in one request. If the node refuses its size, splits it in half and retries. */
  async #askInParts(body: Uint8Array): Promise<Merged> {
    const middle = middleOf(body)
    if (body.length <= this.#maxBytes || middle === undefined) {
      try {
        return await waitingAtQuota(() => this.#ask(body))
      } catch (error) {
        const isTooLong = error instanceof SkerryError && error.code === 'SKERRY_BODY_TOO_LARGE'
        if (!isTooLong || middle === undefined) throw error
        this.#maxBytes = body.length - 1
      }
    }
    const first = await this.#askInParts(body.subarray(0, middle))
    const second = await this.#askInParts(body.subarray(middle))
    return {
      entries: first.entries + second.entries,
      changed: first.changed + second.changed,
      deleted: (first.deleted ?? 0) + (second.deleted ?? 0),
      tasks: (first.tasks ?? 0) + (second.tasks ?? 0),
      skipped: [...(first.skipped ?? []), ...(second.skipped ?? [])],
      revived: [...(first.revived ?? []), ...(second.revived ?? [])],
      leftOut: [...(first.leftOut ?? []), ...(second.leftOut ?? [])],
    }
  }

  async #ask(body: Uint8Array, asked: Asked = {}): Promise<Merged> {
    const { signal } = this.#abort
    const answer = await this.#remote.ask('POST', this.#target, { ...asked, body, signal })
    if (answer.headers[PLACE_HEADER] !== undefined) this.#maxPipelined = MAX_PIPELINED
    return JSON.parse(await answer.text()) as Merged
  }
}

/** Finds the start of a line near the middle; undefined if there is only one line. */
function middleOf(lines: Uint8Array): number | undefined {
  const half = lines.length >> 1
  const next = lines.indexOf(NEWLINE, half) + 1
  const middle = next === 0 || next === lines.length ? lines.lastIndexOf(NEWLINE, half) + 1 : next
  return middle === 0 ? undefined : middle
}
