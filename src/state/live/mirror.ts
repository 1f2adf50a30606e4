import { Copy } from '../../core/copy.ts'
import { type SkerryError, skerryErrorFrom } from '../../core/errors.ts'
import { isolated } from '../../core/isolated.ts'
import { fieldsIn } from '../../core/json.ts'
import { patternOf } from '../../core/query/target.ts'
import type { Value } from '../../core/value.ts'
import { Watch, type Watched } from '../../core/watch.ts'
import type { Subscriber, Subscription } from './subscription.ts'

/** The newest value of a path or glob, shared by all watches in this process. A slow watcher causes no backlog. */
export class Mirror implements Watched<SkerryError> {
  failure: SkerryError | undefined
  ended = false
  readonly #pattern: string
  readonly #copy: Copy
  readonly #subscription: Subscription
  readonly #listenerFailed: (error: unknown) => void
  readonly #onEnd: () => void
  readonly #listeners = new Set<() => void>()
  #watchCount = 0

  /** Subscribes to a path, a glob or a count, and copies its data. Calls `onEnd` when the subscription or the last watch ends. */
  constructor(
    target: string,
    subscribe: (subscriber: Subscriber) => Subscription,
    listenerFailed: (error: unknown) => void,
    onEnd: () => void,
  ) {
    const pattern = patternOf(target)
    this.#pattern = pattern
    this.#copy = new Copy(target)
    this.#listenerFailed = listenerFailed
    this.#onEnd = onEnd
    this.#subscription = subscribe({
      bufferedBytes: 0,
      frame: ({ text }) => {
        this.#copy.take(fieldsIn(text))
        this.#notify(this.#listeners)
      },
      ended: (reason, _isNodeFull, cause) => {
        onEnd()
        this.ended = true
        const code = reason === 'large' ? 'WATCH_TOO_LARGE' : 'WATCH_FAILED'
        if (reason !== 'stopped') this.failure = skerryErrorFrom(cause, code, pattern)
        this.#notify(this.#listeners)
      },
    })
  }

  get value(): Value | undefined {
    return this.#copy.held?.value
  }

  get live(): boolean {
    return this.#copy.held !== undefined && !this.ended
  }

  subscribe(listener: () => void): () => void {
    const own = (): void => listener()
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  /** Opens a watch. The listener is called at once if the value is known to have all acknowledged writes. */
  watch(listener?: (value: unknown) => void, failed?: (error: SkerryError) => void) {
    // The subscription itself waits on behalf of the first watch.
    const lag = this.#watchCount++ > 0 ? this.#subscription.lag() : undefined
    const watch = new Watch<unknown, SkerryError>(isolated(lag ? this.#after(lag) : this), () => {
      if (--this.#watchCount > 0 || this.ended) return
      this.#onEnd()
      this.#subscription.close()
    })
    if (listener ?? failed) this.#notify([() => watch.subscribe(listener, failed)])
    return watch
  }

  #after(lag: Promise<void>): Watched<SkerryError> {
    const late = new LateMirror(this)
    void lag
      .then(
        () => (late.isShown = true),
        (error: unknown) => (late.refusal = skerryErrorFrom(error, 'WATCH_FAILED', this.#pattern)),
      )
      .then(() => this.#notify(this.ended ? [] : late.listeners))
    return late
  }

  /** Calls listeners. An error is only reported, so that it affects neither the write nor other listeners. */
  #notify(listeners: Iterable<() => void>): void {
    for (const listener of [...listeners]) {
      try {
        listener()
      } catch (error) {
        this.#listenerFailed(error)
      }
    }
  }
}

/** A mirror as a watch sees it that joined while it lagged: without a value until it has caught up. */
class LateMirror implements Watched<SkerryError> {
  isShown = false
  /** Set if the mirror could not catch up. That ends only this watch. */
  refusal: SkerryError | undefined
  readonly listeners = new Set<() => void>()
  readonly #mirror: Mirror

  constructor(mirror: Mirror) {
    this.#mirror = mirror
  }

  get value(): Value | undefined {
    return this.isShown ? this.#mirror.value : undefined
  }

  get live(): boolean {
    return this.isShown && this.#mirror.live
  }

  get failure(): SkerryError | undefined {
    return this.refusal ?? this.#mirror.failure
  }

  get ended(): boolean {
    return this.refusal !== undefined || this.#mirror.ended
  }

  subscribe(listener: () => void): () => void {
    const own = (): void => listener()
    this.listeners.add(own)
    const stop = this.#mirror.subscribe(() => this.refusal ?? listener())
    return () => {
      this.listeners.delete(own)
      stop()
    }
  }
}
