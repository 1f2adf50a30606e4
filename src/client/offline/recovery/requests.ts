import { Deferred } from '../../../core/deferred.ts'
import {
  type CopyAnswer,
  copyJson,
  type CopyReport,
  MAX_OFFERED_COPIES,
  type NodePosition,
  offerRequest,
  positionRequest,
  reportRequest,
} from '../../../core/protocol/recovery.ts'
import { filesIn } from '../../../core/file.ts'
import { type ClientError, clientError, errorIn } from '../../error.ts'
import { bytesIn, MAX_WRITE_BYTES } from '../../writes.ts'
import type { OfflineHost } from '../host.ts'
import type { SetAsideRow } from '../storage/schema.ts'

const PAGE_CHARACTERS = 128 * 1024

interface Listener {
  moved(before: NodePosition): void
  /** Called when the node asks for the copies. The ticket is empty unless an operator has asked. */
  prompted(ticket: string): void
}

export interface OfferOptions {
  /** True to leave out the data. */
  readonly isBrief?: boolean
  readonly ticket?: string
  /** The hashes of the files that the device has. */
  readonly files?: ReadonlySet<string>
}

/** The requests `recover` of one connection. */
export class RecoveryRequests {
  /** The node's newest position; undefined if it is not alone. */
  position: NodePosition | undefined
  readonly #host: OfflineHost
  readonly #listener: Listener
  #subscription:
    { request: string; known: Deferred<boolean[] | ClientError>; stop(): void } | undefined
  #isEnded = false

  constructor(host: OfflineHost, position: NodePosition | undefined, listener: Listener) {
    this.#host = host
    this.position = position
    this.#listener = listener
  }

  /** Follows the node's position, and asks which of these it has had. The same question is sent only once. */
  subscribe(device: string, positions: readonly NodePosition[]): Promise<boolean[] | ClientError> {
    const request = positionRequest(device, positions)
    if (this.#subscription?.request === request) return this.#subscription.known.promise
    const [known, before] = [new Deferred<boolean[] | ClientError>(), this.#subscription]
    const stop = this.#host.follow(request, (fields) => {
      const field = <T>(name: string) => JSON.parse(fields.get(name) ?? 'null') as T
      if (fields.has('error')) known.resolve(errorIn(fields.get('error')!))
      else if (fields.has('result')) known.resolve(field('result'))
      else if (fields.has('offer')) this.#listener.prompted(field('offer'))
      else if (this.position) {
        const { position } = this
        this.position = {
          run: field<string | null>('run') ?? position.run,
          seq: field('seq'),
          decided: field<string | null>('decided') ?? position.decided,
        }
        this.#listener.moved(position)
      }
    })
    // The node sends positions to the earlier subscription until it has this one.
    this.#subscription = { request, known, stop: () => [before?.stop(), stop()] }
    return known.promise
  }

  /** Offers copies in pages, and yields the copies of each page by the node's answer. */
  async *offer(rows: readonly SetAsideRow[], options: OfferOptions) {
    for (const run of new Set(rows.map((row) => row.run))) {
      const ofRun = rows.filter((row) => row.run === run)
      for (let at = 0; at < ofRun.length;) {
        const texts: string[] = []
        let room = PAGE_CHARACTERS
        for (const row of ofRun.slice(at, at + MAX_OFFERED_COPIES)) {
          const text = offeredJson(row, options)
          if ((room -= text.length) < 0 && texts.length > 0) break
          texts.push(text)
        }
        const request = offerRequest(run, options.isBrief === true, texts, options.ticket)
        const answers = JSON.parse(await this.#ask(request)) as CopyAnswer[]
        const page: Record<CopyAnswer, SetAsideRow[]> = {
          keep: [],
          unreadable: [],
          release: [],
          reread: [],
        }
        for (const n of texts.keys()) page[answers[n] ?? 'keep'].push(ofRun[at++]!)
        yield page
      }
    }
  }

  /** Resolves to the hashes of the files that the node awaits from this user. */
  async report(report: CopyReport, ticket?: string): Promise<string[]> {
    return JSON.parse(await this.#ask(reportRequest(report, ticket))) as string[]
  }

  /** @throws SKERRY_CONNECTION_LOST, since the next connection may be another user's */
  assertOpen(): void {
    if (this.#isEnded) throw clientError('CONNECTION_LOST')
  }

  end(): void {
    this.#isEnded = true
    this.#subscription?.stop()
    this.#subscription?.known.resolve(clientError('CONNECTION_LOST'))
  }

  async #ask(request: string): Promise<string> {
    this.assertOpen()
    const answer = await this.#host.ask(request)
    this.assertOpen()
    return answer
  }
}

function offeredJson(row: SetAsideRow, { isBrief, files }: OfferOptions): string {
  const { path, created, stamp, seq, isRaw: raw, editedUntil, wasReadable } = row
  const copy = { path, created, stamp, seq, raw, editedUntil, wasReadable }
  const { lost: data, isCached: cached, isUnverified: unverified } = row
  if (data === null) return copyJson(copy, { deleted: true, unverified })
  if (isBrief) return copyJson(copy)
  const lacks = filesIn(data).filter((hash) => !files?.has(hash))
  const json = copyJson(copy, { data, cached, unverified, lacks })
  // A node closes the socket at a message that is too long.
  return bytesIn(json) > MAX_WRITE_BYTES ? copyJson(copy) : json
}
