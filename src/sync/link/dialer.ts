import type { CancelTimer, Env } from '../../core/env.ts'
import { messageOf, type SkerryError, skerryError } from '../../core/errors.ts'
import { backoffMs } from '../../core/backoff.ts'
import type { Link } from './link.ts'
import type { Channel, Transport } from '../protocol/transport.ts'

/** A link that held for so long counts as a success: the next attempt comes soon. */
const STEADY_MS = 10_000

/** What a dialer needs of its sync. */
export interface DialerHost {
  readonly env: Env
  readonly transport: Transport
  /** Makes a link of a channel that was opened. */
  link(channel: Channel, dialer: Dialer): Link
  /** Calls back once no link with that node is up; at once if there is none. */
  whenUnlinked(nodeId: string, callback: () => void): void
  /** An attempt came to nothing, for a reason that was not told since the last link opened. */
  unreached(dialer: Dialer, reason: string): void
}

/** Keeps a link up to one node: dials, and dials again with jittered backoff. */
export class Dialer {
  /** True if the node at this address leads: its clock is the reference. */
  readonly leads: boolean
  readonly #host: DialerHost
  #urls: readonly string[]
  /** The number of the last attempt: one that was overtaken comes to nothing. */
  #attempt = 0
  #link: Link | undefined
  #cancel: CancelTimer = () => undefined
  #failures = 0
  #lastError: string | undefined
  /** The place among the addresses of the one that is linked, or tried. */
  #at = 0
  /** The reasons that were told last, by address. */
  readonly #told = new Map<string, string>()
  #linkedAtMs = 0
  #stopped = false

  constructor(host: DialerHost, urls: readonly string[], leads: boolean) {
    this.#host = host
    this.#urls = urls
    this.leads = leads
  }

  /** The addresses of the node. After a lost link the first is tried first, and one that does not answer leads to the next. */
  get urls(): readonly string[] {
    return this.#urls
  }

  /** The address that is linked, or tried. */
  get url(): string {
    return this.#urls[this.#at]!
  }

  get link(): Link | undefined {
    return this.#link
  }

  /** Attempts in a row that came to nothing. */
  get failures(): number {
    return this.#failures
  }

  get lastError(): string | undefined {
    return this.#lastError
  }

  start(): void {
    const attempt = ++this.#attempt
    this.#dial(attempt).catch((error: unknown) => this.#retry(messageOf(error), { attempt }))
  }

  /** Dials now instead of after the pause, unless there is a link or the first attempt is still under way. */
  hurry(): void {
    if (this.#stopped || this.#link !== undefined || this.#failures === 0) return
    this.#cancel()
    this.start()
  }

  /** Dials these addresses from now on. A link stays if it is with one of them. */
  readdress(urls: readonly string[]): void {
    const linked = urls.indexOf(this.url)
    if (linked === -1) this.#link?.close(skerryError('LINK_CLOSED', 'the address was changed'))
    this.#urls = urls
    this.#at = Math.max(linked, 0)
    if (this.#stopped || this.#link !== undefined) return
    this.#at = 0
    this.#cancel()
    this.start()
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
  }

  /** Its link has opened: what ends it, and what fails from then on, is news again. */
  opened(): void {
    this.#told.clear()
  }

  /** Its link has ended. */
  ended(error: SkerryError): void {
    const { peer, session } = this.#link ?? {}
    const nodeId = peer?.nodeId
    const heldMs = this.#host.env.monotonicMs() - this.#linkedAtMs
    this.#link = undefined
    // The end of an open link is told as such, and that of one of two is no loss.
    const isTold = session?.open === true || error.code === 'SKERRY_LINK_REPLACED'
    if (isTold) this.#told.set(this.url, error.message)
    if (heldMs >= STEADY_MS) this.#failures = 0
    const [attempt, isLost] = [this.#attempt, session?.open === true]
    // The peer may have dialed this node at the same time; one link of the two is enough.
    if (nodeId === undefined) this.#retry(error.message, { attempt })
    else this.#host.whenUnlinked(nodeId, () => this.#retry(error.message, { attempt, isLost }))
  }

  async #dial(attempt: number): Promise<void> {
    const channel = await this.#host.transport.dial(this.url)
    if (this.#stopped || attempt !== this.#attempt) return channel.close('stopped')
    this.#linkedAtMs = this.#host.env.monotonicMs()
    this.#link = this.#host.link(channel, this)
  }

  /** After a link that was open, the node may be back at the first address. */
  #retry(reason: string, { attempt, isLost = false }: { attempt: number; isLost?: boolean }): void {
    if (attempt !== this.#attempt) return
    this.#lastError = reason
    if (this.#stopped) return
    this.#failures++
    if (reason !== this.#told.get(this.url)) this.#host.unreached(this, reason)
    this.#told.set(this.url, reason)
    this.#at = isLost ? 0 : (this.#at + 1) % this.#urls.length
    const { env } = this.#host
    // All addresses have their turn before there is a pause.
    const delayMs = this.#at > 0 ? 0 : backoffMs(this.#failures, env.random())
    this.#cancel = env.setTimer(delayMs, () => this.start())
  }
}
