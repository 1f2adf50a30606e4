import type { CancelTimer, Env } from '../../core/env.ts'
import { messageOf, type SkerryError, skerryError } from '../../core/errors.ts'
import { backoffMs } from '../../core/backoff.ts'
import type { SyncEvent } from '../event.ts'
import type { Link } from './link.ts'
import type { Channel, Transport } from '../protocol/transport.ts'

/** A connection that has lasted this long resets the backoff between reconnects. */
const STEADY_MS = 10_000

/** The longest time between two attempts to dial, so that a node is linked within 30 s once its network is back. */
const MAX_ATTEMPT_INTERVAL_MS = 25_000

/** The most time spent on a failed connection attempt that counts as part of the pause before the next attempt. */
const MAX_ATTEMPT_MS = 10_000

export interface DialerHost {
  readonly env: Env
  readonly transport: Transport
  link(channel: Channel, dialer: Dialer): Link
  readonly admission: { whenUnlinked(nodeId: string, callback: () => void): void }
  emit(event: SyncEvent): void
}

/** Maintains the link with one node: dials, and redials with jittered backoff. */
export class Dialer {
  /** True if the dialed node is the leader, whose clock is the reference. */
  readonly leads: boolean
  /**
   * True if the dialed address turned out to be this node's own. That happens when all nodes get the same peer list.
   * Dialing continues anyway, because the address may be a load balancer that picks another node next time.
   */
  isOwn = false
  /** The addresses of the node to dial, tried in order. After a lost connection, the first is tried first again. */
  urls: readonly string[]
  link: Link | undefined
  failures = 0
  lastError: string | undefined
  lastErrorCode: string | undefined
  readonly #host: DialerHost
  /** Serial number of the latest connection attempt. The results of earlier attempts are ignored. */
  #attempt = 0
  #cancelTimer: CancelTimer = () => undefined
  #urlIndex = 0
  readonly #reportedErrors = new Map<string, string>()
  #dialedAtMs = 0
  #linkedAtMs = 0
  #stopped = false

  constructor(host: DialerHost, urls: readonly string[], leads: boolean) {
    this.#host = host
    this.urls = urls
    this.leads = leads
  }

  get url(): string {
    return this.urls[this.#urlIndex]!
  }

  start(): void {
    const attempt = ++this.#attempt
    this.#dialedAtMs = this.#host.env.monotonicMs()
    this.#dial(attempt).catch((error: unknown) => this.#retry(error, { attempt }))
  }

  /** Reconnects now instead of waiting for the backoff. Does nothing if connected, or if no attempt has failed. */
  hurry(): void {
    if (this.#stopped || this.link !== undefined || this.failures === 0) return
    this.#cancelTimer()
    this.start()
  }

  /** Replaces the addresses to dial. Closes the current connection unless its address is among the new ones. */
  readdress(urls: readonly string[]): void {
    const linked = urls.indexOf(this.url)
    if (linked === -1) this.link?.close(skerryError('LINK_CLOSED', 'the address was changed'))
    this.urls = urls
    this.#urlIndex = Math.max(linked, 0)
    if (this.#stopped || this.link !== undefined) return
    this.#urlIndex = 0
    this.#cancelTimer()
    this.start()
  }

  stop(): void {
    this.#stopped = true
    this.#cancelTimer()
  }

  opened(): void {
    this.#reportedErrors.clear()
  }

  ended(error: SkerryError): void {
    const nodeId = this.link?.peer?.nodeId
    const isLost = this.link?.open === true
    const heldMs = this.#host.env.monotonicMs() - this.#linkedAtMs
    this.link = undefined
    // Emit no `unreached` event for these errors. A lost link has an event of its own, and a replaced one is not a
    // failure.
    const isReported = isLost || error.code === 'SKERRY_LINK_REPLACED'
    if (isReported) this.#reportedErrors.set(this.url, error.message)
    // A node that has just corrected its clock ends the first link itself, so the outage is over.
    const isRenewed = error.code === 'SKERRY_NODE_REWOUND' && this.lastErrorCode !== error.code
    if (heldMs >= STEADY_MS || isRenewed) this.failures = 0
    const attempt = this.#attempt
    // The peer may have dialed this node at the same time; one link of the two is enough.
    if (nodeId === undefined) this.#retry(error, { attempt })
    else this.#host.admission.whenUnlinked(nodeId, () => this.#retry(error, { attempt, isLost }))
  }

  async #dial(attempt: number): Promise<void> {
    const channel = await this.#host.transport.dial(this.url)
    if (this.#stopped || attempt !== this.#attempt) return channel.close('stopped')
    this.#linkedAtMs = this.#host.env.monotonicMs()
    this.link = this.#host.link(channel, this)
  }

  /** Schedules the next connection attempt: at the first address after a lost connection, else at the next one. */
  #retry(error: unknown, { attempt, isLost = false }: { attempt: number; isLost?: boolean }): void {
    if (attempt !== this.#attempt) return
    const reason = messageOf(error)
    this.lastError = reason
    this.lastErrorCode = codeOf(error)
    if (this.#stopped) return
    this.failures++
    const isNew = reason !== this.#reportedErrors.get(this.url)
    if (isNew && !this.isOwn) this.#host.emit({ type: 'unreached', url: this.url, reason })
    this.#reportedErrors.set(this.url, reason)
    this.#urlIndex = isLost ? 0 : (this.#urlIndex + 1) % this.urls.length
    // Back off only after every address was tried.
    const delayMs = this.#urlIndex > 0 ? 0 : this.#pauseMs()
    this.#cancelTimer = this.#host.env.setTimer(delayMs, () => this.start())
  }

  #pauseMs(): number {
    const { env } = this.#host
    const tookMs = Math.min(env.monotonicMs() - this.#dialedAtMs, MAX_ATTEMPT_MS)
    return Math.min(backoffMs(this.failures, env.random()), MAX_ATTEMPT_INTERVAL_MS - tookMs)
  }
}

/** Returns the most specific code of an error: that of its cause, such as the peer's refusal, or else its own. */
function codeOf(error: unknown): string | undefined {
  const { code, cause } = Object(error) as { code?: unknown; cause?: { code?: unknown } }
  return [cause?.code, code].find((each) => typeof each === 'string')
}
