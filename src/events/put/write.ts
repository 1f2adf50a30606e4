import { SkerryError, skerryErrorFrom } from '../../core/errors.ts'
import {
  Attempt,
  DOWN,
  isLeaving,
  outcomeOf,
  type Outcome,
  type WriteNode,
} from '../peers/attempt.ts'
import { CommitTracker, type CommitLevel } from '../placement/commit.ts'
import type { Deadline } from './deadlines.ts'
import type { PlacedPeer } from '../peers/peers.ts'
import { substituteFor } from '../placement/placement.ts'
import type { Plan } from './plan.ts'
import type { Replica } from '../peers/transport.ts'

export interface PutResult {
  readonly acknowledged: true
  /** Ids of the nodes that have the event so far. The other replicas are written in the background. */
  readonly replicas: readonly string[]
  /** Ids of the replica nodes that have failed so far. They get the event later, by hinted handoff. */
  readonly hinted: readonly string[]
}

/** The error of a failed put, with the outcome at each node. */
export class PutError extends SkerryError {
  readonly outcomes: ReadonlyMap<string, Outcome>

  constructor(base: SkerryError, outcomes: ReadonlyMap<string, Outcome>) {
    super(base.code, base.status, base.message, base.cause)
    this.name = 'PutError'
    this.outcomes = outcomes
  }
}

export interface WriteHost {
  nowMs(): number
  /** Sends the event to a node, and reports the result through `attempt.answer`. */
  send(write: Write, attempt: Attempt): void
  /**
   * Called when the write to a replica node fails or times out, to keep the event for hinted
   * handoff.
   */
  missed(write: Write, node: WriteNode): void
  /** Called when a node refuses because it is being decommissioned. */
  leaving(node: WriteNode): void
  late(write: Write, node: WriteNode): void
  conflict(write: Write, node: WriteNode): void
  decided(write: Write, verdict: 'acknowledged' | 'failed' | 'timeout'): void
  /** Called once every node has answered or timed out. */
  finished(write: Write): void
}

interface QueuedAnswer {
  readonly attempt: Attempt
  readonly error: unknown
}

export interface PutRequest {
  /** The event's key and JSON text. Add no other fields, because this object is passed to user-defined transports. */
  readonly replica: Replica
  readonly level: CommitLevel
  /** Resolves the put's promise. It must not throw. */
  readonly resolve: (result: PutResult) => void
  readonly reject: (error: unknown) => void
}

/**
 * One put in flight, until each replica has answered or timed out.
 *
 * Replies are queued and processed in a loop, so synchronous failures neither deepen the stack nor reorder replies.
 */
export class Write {
  readonly request: PutRequest
  readonly startedMs: number
  /** The timer for the next check of whether a replica node has failed to answer in time. */
  replicaDeadline: Deadline<Write> | undefined
  deadline: Deadline<Write> | undefined
  readonly #host: WriteHost
  readonly #plan: Plan
  readonly #tracker: CommitTracker
  readonly #attempts: Attempt[]
  /** Spare peers not yet tried, in order of preference. One takes over when a write to a replica fails. */
  readonly #untried: PlacedPeer[]
  /** Failed replica writes for which no substitute node is available. */
  #unfilled: Attempt[] | undefined
  #answers: QueuedAnswer[] | undefined
  #firstError: unknown
  #isProcessing = true
  #pending = 0
  #acked = 0
  #decided = false
  #finished = false
  #isExpired = false

  constructor(request: PutRequest, plan: Plan, host: WriteHost) {
    this.request = request
    this.startedMs = host.nowMs()
    this.#host = host
    this.#plan = plan
    this.#untried = plan.spares.filter(isAvailable)
    this.#tracker = new CommitTracker(plan.requirements, plan.intended)
    for (const peer of this.#untried) this.#tracker.joined(peer)
    this.#attempts = []
    for (const node of plan.intended) {
      this.#attempts.push(new Attempt(this, node, this.startedMs))
    }
    this.#pending = this.#attempts.length
    for (const attempt of this.#attempts) this.#send(attempt)
    this.#isProcessing = false
    this.#drainAnswers()
  }

  get key(): string {
    return this.request.replica.key
  }

  get text(): string {
    return this.request.replica.text
  }

  get replicas(): string[] {
    const ids = new Array<string>(this.#acked)
    let at = 0
    for (const { node, outcome } of this.#attempts) if (outcome === 'ok') ids[at++] = node.id
    return ids
  }

  /** Ids of the chosen replica nodes that failed, timed out or are down. */
  get hinted(): string[] {
    const ids: string[] = []
    for (const { isMissed, node } of this.#attempts) if (isMissed) ids.push(node.id)
    return ids
  }

  get outcomes(): Map<string, Outcome> {
    return new Map(this.#attempts.map(({ node, outcome }) => [node.id, outcome]))
  }

  /** True once every node has answered or timed out, and the put's result is known. */
  get isFinished(): boolean {
    return this.#finished
  }

  get missingReason(): string {
    const bad = [...this.outcomes].filter(([, outcome]) => outcome !== 'ok')
    return bad.map(([id, outcome]) => `${id} ${outcome}`).join(', ') || 'too few nodes'
  }

  get isFullyReplicated(): boolean {
    return this.#acked >= this.#plan.replicationFactor
  }

  join(peer: PlacedPeer): void {
    if (this.#finished) return
    const isSame = ({ id, address }: WriteNode) =>
      id === peer.id || (address !== undefined && address === peer.address)
    if (this.#attempts.some(({ node }) => isSame(node))) return
    for (const { id } of this.#untried.filter(isSame)) this.leave(id)
    this.#tracker.joined(peer)
    const vacant = this.#isExpired ? undefined : this.#unfilled?.find(({ isFilled }) => !isFilled)
    if (vacant) {
      this.#unfilled = this.#unfilled?.filter((other) => other !== vacant)
      this.#substitute(peer, vacant)
    } else {
      this.#untried.push(peer)
    }
    this.#drainAnswers()
  }

  leave(id: string): void {
    const at = this.#untried.findIndex((peer) => peer.id === id)
    if (at === -1) return
    for (const peer of this.#untried.splice(at, 1)) this.#tracker.lost(peer)
    this.#drainAnswers()
  }

  /** Times out the pending replica writes that started by `beforeMs`. */
  timeOut(beforeMs: number): void {
    this.#isProcessing = true
    for (const attempt of [...this.#attempts]) {
      if (attempt.outcome === 'pending' && attempt.startedMs <= beforeMs)
        this.#markTimedOut(attempt)
    }
    this.#isProcessing = false
    this.#drainAnswers()
  }

  /** Ends this write at its deadline. An undecided write fails with a timeout, and no further node is tried. */
  expire(): void {
    this.#isExpired = true
    if (!this.#decided) this.#decide('timeout')
    this.timeOut(Infinity)
  }

  /**
   * Handles a node's reply to a replica write. Replies that arrive during the handling are queued.
   */
  take(attempt: Attempt, error: unknown): void {
    if (this.#isProcessing) {
      this.#queue(attempt, error)
      return
    }
    this.#isProcessing = true
    this.#applyAnswer(attempt, error)
    this.#isProcessing = false
    this.#drainAnswers()
  }

  #substitute(peer: PlacedPeer, original: Attempt): void {
    const attempt = new Attempt(this, peer, this.#host.nowMs(), original)
    this.#attempts.push(attempt)
    this.#pending++
    this.#send(attempt)
  }

  #send(attempt: Attempt): void {
    const { node } = attempt
    if (node.available) this.#host.send(this, attempt)
    else this.#queue(attempt, DOWN)
  }

  #queue(attempt: Attempt, error: unknown): void {
    this.#answers ??= []
    this.#answers.push({ attempt, error })
  }

  #drainAnswers(): void {
    if (this.#isProcessing) return
    if (this.#answers) {
      this.#isProcessing = true
      // Handling one answer may queue more.
      for (const { attempt, error } of this.#answers) this.#applyAnswer(attempt, error)
      this.#answers = undefined
      this.#isProcessing = false
    }
    this.#finishIfDone()
  }

  #applyAnswer(attempt: Attempt, error: unknown): void {
    if (error === undefined || error === null) this.#acknowledged(attempt)
    else this.#failed(attempt, error)
  }

  /** Counts a node's acknowledgement once, even if it arrives after the timeout. */
  #acknowledged(attempt: Attempt): void {
    const { outcome, node } = attempt
    if (outcome !== 'pending' && outcome !== 'silent') return
    if (outcome === 'pending') this.#pending--
    attempt.outcome = 'ok'
    attempt.original.isFilled = true
    this.#acked++
    this.#tracker.acked(node)
    if (outcome === 'silent') this.#host.late(this, node)
  }

  #failed(attempt: Attempt, error: unknown): void {
    const { outcome, node } = attempt
    if (outcome !== 'pending' && outcome !== 'silent') return
    if (outcome === 'pending') this.#pending--
    this.#tracker.lost(node)
    attempt.outcome = outcomeOf(error)
    attempt.isDeclined = isLeaving(error)
    if (attempt.isDeclined) this.#host.leaving(node)
    if (error !== DOWN) this.#firstError ??= error
    // A substitute would only spread the conflict.
    if (attempt.outcome === 'conflict') this.#host.conflict(this, node)
    else if (outcome === 'pending') this.#replace(attempt)
  }

  #markTimedOut(attempt: Attempt): void {
    attempt.outcome = 'silent'
    this.#pending--
    this.#replace(attempt)
  }

  #replace({ isMissed, node, original }: Attempt): void {
    if (isMissed) this.#host.missed(this, node)
    if (original.isFilled || this.#isExpired) return
    const substitute = substituteFor(original.node, this.#untried)
    if (substitute) {
      this.#untried.splice(this.#untried.indexOf(substitute), 1)
      this.#substitute(substitute, original)
    } else {
      this.#unfilled = [...(this.#unfilled ?? []), original]
    }
  }

  #finishIfDone(): void {
    if (!this.#decided) {
      const { verdict } = this.#tracker
      if (verdict !== 'pending') this.#decide(verdict)
      else if (this.#pending === 0 && !this.#mayGetLateAnswer) this.#decide('failed')
    }
    if (this.#finished || this.#pending > 0 || !this.#decided) return
    this.#finished = true
    this.#host.finished(this)
  }

  /** True if a node has timed out but may still acknowledge the write. */
  get #mayGetLateAnswer(): boolean {
    return this.#attempts.some(({ outcome }) => outcome === 'silent')
  }

  #decide(verdict: 'acknowledged' | 'failed' | 'timeout'): void {
    this.#decided = true
    this.#host.decided(this, verdict)
    const { resolve, reject } = this.request
    if (verdict === 'acknowledged') {
      resolve({ acknowledged: true, replicas: this.replicas, hinted: this.hinted })
      return
    }
    const { outcomes } = this
    const summary = [...outcomes].map(([id, outcome]) => `${id} ${outcome}`).join(', ')
    const name = verdict === 'failed' ? 'EVENTS_FAILED' : 'EVENTS_TIMEOUT'
    reject(new PutError(skerryErrorFrom(this.#firstError, name, this.key, summary), outcomes))
  }
}

function isAvailable({ available }: PlacedPeer): boolean {
  return available
}
