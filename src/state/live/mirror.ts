import { Copy } from '../../core/copy.ts'
import { skerryError, type SkerryError } from '../../core/errors.ts'
import { membersIn } from '../../core/json.ts'
import type { Value } from '../../core/value.ts'
import type { Watched } from '../../core/watch.ts'
import type { EndReason, Frame } from './subscription.ts'

/** Receives the errors of listeners. */
export type ListenerFailed = (pattern: string, error: unknown) => void

/**
 * The current value of a path or glob, shared by its in-process watches. It applies each frame at once and keeps only
 * the newest value, so slow watchers cause no backlog.
 */
export class Mirror implements Watched<SkerryError> {
  readonly pattern: string
  watches = 0
  readonly #copy: Copy
  readonly #listenerFailed: ListenerFailed
  readonly #listeners = new Set<() => void>()
  #failure: SkerryError | undefined
  #ended = false

  constructor(pattern: string, listenerFailed: ListenerFailed) {
    this.pattern = pattern
    this.#copy = new Copy(pattern)
    this.#listenerFailed = listenerFailed
  }

  get value(): Value | undefined {
    return this.#copy.held?.value
  }

  get live(): boolean {
    return this.#copy.held !== undefined && !this.#ended
  }

  get failure(): SkerryError | undefined {
    return this.#failure
  }

  get ended(): boolean {
    return this.#ended
  }

  subscribe(listener: () => void): () => void {
    const own = (): void => listener()
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  take({ text }: Frame): void {
    this.#copy.take(membersIn(text))
    this.#notify()
  }

  /** Ends the updates; any reason but a stop is a failure. */
  end(reason: EndReason): void {
    this.#ended = true
    const code = reason === 'large' ? 'WATCH_TOO_LARGE' : 'WATCH_FAILED'
    if (reason !== 'stopped') this.#failure = skerryError(code, this.pattern)
    this.#notify()
  }

  /** A listener's error affects neither the write nor other listeners. */
  #notify(): void {
    for (const listener of [...this.#listeners]) {
      try {
        listener()
      } catch (error) {
        this.#listenerFailed(this.pattern, error)
      }
    }
  }
}
