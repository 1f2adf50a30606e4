import type { CancelTimer, Env } from '../../../core/env.ts'
import { TokenBuckets } from './token-buckets.ts'

const MAILS = { size: 5, periodMs: 60_000 }

/** The most mails of one kind that wait for an address, as from a user who invites a colleague to all their teams. */
const MAX_WAITING = 100

/** A node that stops waits only a little longer than this. */
const STOP_MS = 1500

export interface Letter {
  readonly kind: string
  /** Tells apart the mails of one kind that don't replace each other, such as invitations to two teams. */
  readonly subject?: string | undefined
  send(): Promise<void>
}

interface Mailbox {
  /** The waiting mails by kind and subject. The kind whose turn it is comes first. */
  readonly waiting: Map<string, Map<Letter['subject'], Letter>>
  cancelTimer?: CancelTimer
}

/**
 * Sends each address a few mails a minute. Further ones wait, since a refusal would show who has an account, and would
 * let a stranger keep a user from their reset link. A mail replaces a waiting one with the same purpose.
 */
export class Mailboxes {
  readonly #env: Env
  readonly #failed: (error: unknown) => void
  readonly #buckets: TokenBuckets
  readonly #byAddress = new Map<string, Mailbox>()
  /** The mails that have waited, and are on their way. */
  readonly #sending = new Set<Promise<void>>()
  #isClosed = false

  /** @param failed gets the errors of mails that have waited */
  constructor(env: Env, failed: (error: unknown) => void) {
    this.#env = env
    this.#failed = failed
    this.#buckets = new TokenBuckets(env, MAILS)
  }

  /** Resolves once the mail is sent, or at once if it has to wait. */
  async post(recipient: string, letter: Letter): Promise<void> {
    const address = recipient.toLowerCase()
    let mailbox = this.#byAddress.get(address)
    if (mailbox === undefined) {
      const waitMs = this.#buckets.take(address)
      if (waitMs === 0 || this.#isClosed) return letter.send()
      mailbox = { waiting: new Map() }
      this.#byAddress.set(address, mailbox)
      this.#sendLater(address, mailbox, waitMs)
    }
    const alike = mailbox.waiting.get(letter.kind) ?? new Map<Letter['subject'], Letter>()
    mailbox.waiting.set(letter.kind, alike.set(letter.subject, letter))
    if (alike.size > MAX_WAITING) alike.delete(alike.keys().next().value)
  }

  /** Sends the waiting mails at once, since their requests have succeeded. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const { waiting, cancelTimer } of this.#byAddress.values()) {
      cancelTimer?.()
      for (const alike of waiting.values()) for (const letter of alike.values()) this.#send(letter)
    }
    this.#byAddress.clear()
    const cancelWarning = this.#env.setTimer(STOP_MS, () =>
      this.#failed(new Error(`the node stops, and may lose unsent mails: ${this.#sending.size}`)),
    )
    await Promise.all(this.#sending)
    cancelWarning()
  }

  #send(letter: Letter): void {
    const sending = letter.send().catch(this.#failed)
    this.#sending.add(sending)
    void sending.then(() => this.#sending.delete(sending))
  }

  #sendLater(address: string, mailbox: Mailbox, waitMs: number): void {
    mailbox.cancelTimer = this.#env.setTimer(waitMs, () => this.#sendDue(address, mailbox))
  }

  #sendDue(address: string, mailbox: Mailbox): void {
    const { waiting } = mailbox
    // A kind that is put back comes again in this loop.
    for (const [kind, alike] of waiting) {
      const waitMs = this.#buckets.take(address)
      if (waitMs > 0) return this.#sendLater(address, mailbox, waitMs)
      const letter = alike.values().next().value!
      alike.delete(letter.subject)
      waiting.delete(kind)
      if (alike.size > 0) waiting.set(kind, alike)
      this.#send(letter)
    }
    this.#byAddress.delete(address)
  }
}
