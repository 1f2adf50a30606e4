import type { CancelTimer, Env } from '../../core/env.ts'

/** The most bytes of patches to buffer for a subscriber. Beyond it, a snapshot follows once the buffer has drained. */
const MAX_BUFFERED_BYTES = 1024 * 1024

/** The time after which a subscriber is dropped if its overfull buffer does not shrink. */
const STUCK_MS = 30_000

/** A message to subscribers. All subscribers get the same object, so it is encoded only once. */
export interface Frame {
  /** The message to subscribers as JSON text: `{"snapshot":…,"version":…,"data":…}`. */
  readonly text: string
  /** The message in chunks, so that other work can run between sends. Set only for long messages. */
  readonly parts?: readonly Frame[]
}

/** The reason why a subscription ended: a stuck subscriber, a stopping node, an error, or too large a list. */
export type EndReason = 'stuck' | 'stopped' | 'failed' | 'large'

export interface Subscriber {
  /** The caller to charge for this subscription's memory. Without one, only the node's total limit applies. */
  readonly caller?: string
  /** True if it asks again after the node was full. It is then refused, instead of displacing another subscription. */
  readonly isRetry?: boolean
  /** Sends or buffers a message. If this throws, the subscription ends as `failed`. */
  frame(frame: Frame): void
  /** Bytes accepted but not yet transmitted. */
  readonly bufferedBytes: number
  /**
   * Called when the subscription ends, except by `Subscription.close`. Must not throw.
   * @param isNodeFull true if the reason is `large` only because of all other lists, so that a retry may succeed
   * @param cause the error behind the reason `failed`, if it is known
   */
  ended(reason: EndReason, isNodeFull?: boolean, cause?: unknown): void
}

/** The callbacks by which a subscription reports events to its live view. */
interface SubscriptionEvents {
  /** Asks the live view for a snapshot. The view delivers it through {@link Subscription.resume}. */
  needsSnapshot(): void
  lag(): Promise<void> | undefined
  /** Called when a slow subscriber's patches are dropped in favour of a snapshot, for the statistics. */
  collapsed(): void
  closed(): void
}

/** Connects a subscriber to a live view. A slow subscriber costs bounded memory and delays no other subscriber. */
export class Subscription {
  readonly #subscriber: Subscriber
  readonly #env: Env
  readonly #events: SubscriptionEvents
  /** True while patches are dropped because a snapshot will follow. */
  #awaitsSnapshot = false
  #maxBufferedBytes = MAX_BUFFERED_BYTES
  #closed = false
  #isHeld = false
  #cancelStuckTimer: CancelTimer = () => undefined

  constructor(subscriber: Subscriber, env: Env, events: SubscriptionEvents) {
    this.#subscriber = subscriber
    this.#env = env
    this.#events = events
  }

  get isClosed(): boolean {
    return this.#closed
  }

  get caller(): string | undefined {
    return this.#subscriber.caller
  }

  /**
   * Sends the subscriber a patch, or a full snapshot if `patch` is undefined. If the subscriber's send buffer is over
   * its limit, sends nothing now and a snapshot later.
   */
  deliver(patch: Frame | undefined): void {
    if (this.#awaitsSnapshot || this.#closed || this.#isHeld) return
    const { bufferedBytes } = this.#subscriber
    if (bufferedBytes > (patch === undefined ? MAX_BUFFERED_BYTES : this.#maxBufferedBytes)) {
      this.#awaitsSnapshot = true
      this.#events.collapsed()
      this.#endIfStuck(bufferedBytes)
    } else if (patch === undefined) {
      this.catchUp()
    } else {
      this.#send(patch)
    }
  }

  /** Resolves once the live view has published the writes that are acknowledged now; undefined if it has already. */
  lag(): Promise<void> | undefined {
    return this.#events.lag()
  }

  /** Sends nothing until `ready` resolves, and then calls `begin`. Ends the subscription if `ready` rejects. */
  holdUntil(ready: Promise<void>, begin: () => void): void {
    this.#isHeld = true
    const release = (): void => {
      this.#isHeld = false
      if (!this.#closed) begin()
    }
    ready.then(release).catch(() => this.end('failed'))
  }

  catchUp(): void {
    if (this.#closed || this.#isHeld) return
    this.#awaitsSnapshot = true
    this.#events.needsSnapshot()
  }

  /** Resumes the subscription by sending `frames`. These are a snapshot, followed by any newer patches. */
  resume(frames: readonly Frame[]): void {
    this.#awaitsSnapshot = false
    for (const frame of frames) this.#send(frame)
    // A large snapshot alone must not count as falling behind.
    this.#maxBufferedBytes = this.#subscriber.bufferedBytes + MAX_BUFFERED_BYTES
  }

  /** Reports that the subscriber's send buffer has emptied. If patches were dropped, a snapshot is sent now. */
  drained(): void {
    // The subscriber may still hold parts of a long message.
    if (this.#subscriber.bufferedBytes > MAX_BUFFERED_BYTES) return
    this.#maxBufferedBytes = MAX_BUFFERED_BYTES
    if (!this.#awaitsSnapshot) return
    this.#cancelStuckTimer()
    this.catchUp()
  }

  /** Ends the subscription without notifying the subscriber. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#cancelStuckTimer()
    this.#events.closed()
  }

  /** Ends the subscription, and notifies the subscriber. */
  end(reason: EndReason, isNodeFull = false): void {
    if (this.#closed) return
    this.close()
    this.#subscriber.ended(reason, isNodeFull)
  }

  /** Ends the subscription as `failed`, and tells the subscriber why. */
  fail(cause: unknown): void {
    if (this.#closed) return
    this.close()
    this.#subscriber.ended('failed', false, cause)
  }

  /** Passes a message to the subscriber. An error ends this subscription, and never fails the write. */
  #send(frame: Frame): void {
    if (this.#closed) return
    try {
      this.#subscriber.frame(frame)
    } catch {
      this.end('failed')
    }
  }

  #endIfStuck(bufferedBytes: number): void {
    this.#cancelStuckTimer = this.#env.setTimer(STUCK_MS, () => {
      const left = this.#subscriber.bufferedBytes
      if (left < bufferedBytes) this.#endIfStuck(left)
      else this.end('stuck')
    })
  }
}
