import { backoffSpanMs } from '../../core/backoff.ts'
import type { CancelTimer, Env } from '../../core/env.ts'
import { sleep } from '../../core/sleep.ts'
import type { ConsumerStatus } from './consumer-status.ts'
import type { PeerBook, PlacedPeer } from './peers.ts'
import type { ReplicaPage } from './storage.ts'

export interface ConditionsHost {
  readonly env: Env
  readonly peers: PeerBook
  /** The longest pause between two requests to one peer. */
  readonly maxPauseMs: number
  /** Fetches a page of a peer, which is then passed to {@link PeerConditions.note}. Absent without a transport. */
  readonly ask: ((peer: PlacedPeer) => Promise<unknown>) | undefined
}

type PeerConsumers = Readonly<Record<'consumers' | 'stoppedConsumers', readonly ConsumerStatus[]>>

const FIRST_PAUSE_MS = 250

/**
 * Tracks and polls the peers that are refilling or leaving, or have consumers. Each page of results reports that.
 */
export class PeerConditions {
  readonly #host: ConditionsHost
  readonly #refilling = new Set<string>()
  readonly #consumers = new Map<string, PeerConsumers>()
  /** The peers that have not answered since {@link check} was called for them; true once a request has failed. */
  readonly #unanswered = new Map<string, boolean>()
  #polls = 0
  #cancelPoll: CancelTimer | undefined
  #isClosed = false

  constructor(host: ConditionsHost) {
    this.#host = host
  }

  get refilling(): string[] {
    return this.#host.peers.up.flatMap(({ id }) => (this.#refilling.has(id) ? id : []))
  }

  /** The peers that count as up, but have failed to report their state. */
  get unchecked(): string[] {
    return this.#host.peers.up.flatMap(({ id }) => (this.#unanswered.get(id) ? id : []))
  }

  get leaving(): string[] {
    const { peers } = this.#host
    return peers.list.flatMap(({ id }) => (peers.isLeaving(id) ? id : []))
  }

  consumers(kind: keyof PeerConsumers): (ConsumerStatus & { readonly node: string })[] {
    return this.#host.peers.up.flatMap(({ id }) =>
      (this.#consumers.get(id)?.[kind] ?? []).map((consumer) => ({ ...consumer, node: id })),
    )
  }

  note(id: string, page: Partial<ReplicaPage>): void {
    const { isRefilling, isLeaving, consumers = [], stoppedConsumers = [] } = page
    const { peers } = this.#host
    if (peers.get(id) === undefined) return
    this.#unanswered.delete(id)
    if (isRefilling) this.#refilling.add(id)
    else this.#refilling.delete(id)
    peers.setLeaving(id, isLeaving === true)
    if (consumers.length + stoppedConsumers.length > 0)
      this.#consumers.set(id, { consumers, stoppedConsumers })
    else this.#consumers.delete(id)
    if (this.#isWatched(id)) this.#schedule()
  }

  /** Asks these peers now, since they may have come back with other disks. */
  check(ids: readonly string[]): void {
    for (const id of ids) this.#unanswered.set(id, false)
    this.#polls = 0
    this.#poll()
  }

  /** Asks all peers that are up. Peers that fail, or don't answer in time, are {@link unchecked} until they answer. */
  async askAll(withinMs: number): Promise<void> {
    const { env, peers, ask } = this.#host
    if (ask === undefined) return
    const [silent, answered] = [new Set(peers.up.map(({ id }) => id)), new AbortController()]
    const answers = peers.up.map((peer) => ask(peer).then(() => silent.delete(peer.id)))
    void Promise.allSettled(answers).then(() => answered.abort())
    await sleep(env, withinMs, answered.signal)
    for (const { id } of peers.up) if (silent.has(id)) this.#unanswered.set(id, true)
    this.#schedule()
  }

  forget(id: string): void {
    this.#consumers.delete(id)
    this.#refilling.delete(id)
    this.#unanswered.delete(id)
  }

  /** Resumes polling a peer that has returned, if its state is still being watched. */
  returned(id: string): void {
    if (this.#isWatched(id)) this.#schedule()
  }

  /** Schedules the next poll, if there is a peer to watch. */
  #schedule(): void {
    const { env, maxPauseMs } = this.#host
    if (this.#watched.length === 0) this.#polls = 0
    else if (!this.#isClosed) {
      const pauseMs = backoffSpanMs(this.#polls, FIRST_PAUSE_MS, maxPauseMs)
      this.#cancelPoll ??= env.setTimer(pauseMs, () => this.#poll())
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelPoll?.()
  }

  get #watched(): PlacedPeer[] {
    return this.#host.peers.up.filter(({ id }) => this.#isWatched(id))
  }

  #isWatched(id: string): boolean {
    return (
      this.#consumers.has(id) ||
      this.#refilling.has(id) ||
      this.#unanswered.has(id) ||
      this.#host.peers.isLeaving(id)
    )
  }

  #poll(): void {
    const { ask } = this.#host
    this.#cancelPoll?.()
    this.#cancelPoll = undefined
    if (ask === undefined || this.#isClosed) return
    for (const peer of this.#watched) {
      // A peer that fails stays watched, and so is asked again.
      ask(peer).catch(() => this.#unanswered.has(peer.id) && this.#unanswered.set(peer.id, true))
    }
    this.#polls++
    this.#schedule()
  }
}
