import type { CancelTimer, Env } from '../../../core/env.ts'
import { TokenBuckets } from './token-buckets.ts'

const MAILS = { size: 5, periodMs: 60_000 }

/** The most mails of one kind that wait for an address, as from a user who invites a colleague to all their teams. */
const MAX_WAITING = 100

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
      if (waitMs === 0) return letter.send()
      mailbox = { waiting: new Map() }
      this.#byAddress.set(address, mailbox)
      this.#sendLater(address, mailbox, waitMs)
    }
    const alike = mailbox.waiting.get(letter.kind) ?? new Map<Letter['subject'], Letter>()
    mailbox.waiting.set(letter.kind, alike.set(letter.subject, letter))
    if (alike.size > MAX_WAITING) alike.delete(alike.keys().next().value)
  }

  /** Drops the waiting mails. */
  close(): void {
    for (const { cancelTimer } of this.#byAddress.values()) cancelTimer?.()
    this.#byAddress.clear()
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
      letter.send().catch(this.#failed)
    }
    this.#byAddress.delete(address)
  }
}
