import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { WriteNode } from '../peers/attempt.ts'
import type { Replica } from '../peers/transport.ts'
import { CommitTracker } from '../placement/commit.ts'
import type { Plan } from './plan.ts'
import type { PutRequest } from './write.ts'

export const BATCH_EVENTS_MAX = 10_000

/**
 * Limit on the size of a batch of events: characters in a program, bytes in an HTTP request. It is low enough that the
 * batch fits one 32 MiB request to a peer, even after JSON escaping.
 */
export const BATCH_CHARACTERS_MAX = 8 * 1024 * 1024

export function assertBatch(events: readonly { readonly text: string }[]): void {
  assertBatchLength(events.length)
  let characters = 0
  for (const { text } of events) characters += text.length
  if (characters > BATCH_CHARACTERS_MAX) {
    throw skerryError('EVENTS_BATCH_TOO_LARGE', characters, BATCH_CHARACTERS_MAX, 'characters')
  }
}

export function assertBatchLength(events: number): void {
  if (events <= BATCH_EVENTS_MAX) return
  throw skerryError('EVENTS_BATCH_TOO_LARGE', events, BATCH_EVENTS_MAX, 'events')
}

export interface BatchHost {
  readonly env: Env
  readonly replicaTimeoutMs: number
  /** Sends a batch of replicas to a node. Resolves to an error or undefined for each. */
  sendMany(id: string, replicas: readonly Replica[]): Promise<readonly unknown[]>
  /**
   * Retries one event of a batch as an individual put. It skips validation, since some nodes may
   * have stored the event already.
   */
  putSingly(request: PutRequest): void
  /** Called with the number of events that have reached all their nodes. */
  completed(events: number): void
}

/**
 * Writes several events to the same replica nodes, with one request per node. If a node refuses an event or times out,
 * that event is retried as a single write. The single write handles substitute nodes and hinted handoff.
 */
export class Batch {
  readonly #host: BatchHost
  readonly #plan: Plan
  readonly #tracker: CommitTracker
  #requests: readonly PutRequest[]
  readonly #replicas: string[] = []
  readonly #cancel: CancelTimer
  #isAcknowledged = false
  #isOver = false

  constructor(requests: readonly PutRequest[], plan: Plan, host: BatchHost) {
    this.#host = host
    this.#plan = plan
    this.#requests = requests
    this.#tracker = new CommitTracker(plan.requirements, plan.intended)
    this.#cancel = host.env.setTimer(host.replicaTimeoutMs, () => this.#retryAll())
    const sent = requests.map(({ replica }) => replica)
    for (const node of plan.intended) {
      host.sendMany(node.id, sent).then(
        (answers) => this.#answered(node, requests, answers),
        () => this.#retryAll(),
      )
    }
  }

  #answered(node: WriteNode, sent: readonly PutRequest[], answers: readonly unknown[]): void {
    if (this.#isOver) return
    const refused = new Set(sent.filter((_, index) => isRefusal(answers[index])))
    if (refused.size > 0) {
      for (const request of this.#requests) if (refused.has(request)) this.#retryOne(request)
      this.#requests = this.#requests.filter((request) => !refused.has(request))
    }
    this.#replicas.push(node.id)
    this.#tracker.acked(node)
    if (!this.#isAcknowledged && this.#tracker.verdict === 'acknowledged') this.#acknowledge()
    if (this.#replicas.length < this.#plan.intended.length) return
    this.#end()
    this.#host.completed(this.#requests.length)
  }

  #acknowledge(): void {
    this.#isAcknowledged = true
    const result = { acknowledged: true, replicas: [...this.#replicas], hinted: [] } as const
    for (const { resolve } of this.#requests) resolve(result)
  }

  #retryAll(): void {
    if (this.#isOver) return
    this.#end()
    for (const request of this.#requests) this.#retryOne(request)
  }

  #retryOne(request: PutRequest): void {
    this.#host.putSingly(
      this.#isAcknowledged ? { ...request, resolve: ignore, reject: ignore } : request,
    )
  }

  #end(): void {
    this.#isOver = true
    this.#cancel()
  }
}

function isRefusal(answer: unknown): boolean {
  return answer !== undefined && answer !== null
}

function ignore(): void {}
