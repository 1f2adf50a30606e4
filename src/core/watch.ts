export interface Watched<E extends Error = Error> {
  readonly value: unknown
  readonly live: boolean
  /** Default true. */
  readonly complete?: boolean
  /** Default false. */
  readonly unavailable?: boolean
  readonly failure: E | undefined
  /** True once no more updates will come. */
  readonly ended: boolean
  /** Calls `listener` when `value`, `live`, `failure` or `ended` changes. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void
  /** Calls `listener` when the user has gone. Returns a function that unsubscribes. */
  readonly onReset?: ((listener: () => void) => () => void) | undefined
}

/** The callbacks of {@link Watch.subscribe}. */
export interface WatchObserver<V, E extends Error = Error> {
  /** Called with each value. `null` always means that there is no entry. */
  readonly next?: ((value: V) => void) | undefined
  /** Called if the watch fails. */
  readonly error?: ((error: E) => void) | undefined
  /** Called when a client's user has gone or lost access: discard what `next` has got. It is too late to write. */
  readonly reset?: (() => void) | undefined
  /** Called when the value is withdrawn though its user may stay, as at a new opaque token in offline mode. */
  readonly hide?: (() => void) | undefined
}

/**
 * A live view of a path or glob.
 *
 * As an async iterator it yields the newest value each time, and skips values in between, so a slow
 * reader costs no memory. Leaving the loop ends the watch. The loop ends with the watch, or with
 * its client or node.
 *
 * @example
 * const watch = client.watch<User>('users/*')
 * for await (const users of watch) console.log(users.length)
 */
export class Watch<V, E extends Error = Error> implements AsyncIterable<V> {
  readonly #watched: Watched<E>
  readonly #onClose: () => void
  readonly #stops = new Set<() => void>()
  #closed = false

  /** @param ended called once, when the watch is closed */
  constructor(watched: Watched<E>, ended: () => void) {
    this.#watched = watched
    this.#onClose = ended
  }

  /** Keeps Vue from wrapping this object in a Proxy, through which private members can't be read. */
  get [Symbol.toStringTag](): string {
    return 'Watch'
  }

  /** The newest value: a list for a glob, else an entry or null. Undefined until it is known. */
  get value(): V | undefined {
    return this.#watched.value as V | undefined
  }

  /** True while the value is in sync with the node; false while it may be stale. */
  get live(): boolean {
    return this.#watched.live
  }

  /** False while there is no value, or while an offline client may lack some entries of the list. */
  get complete(): boolean {
    return this.#watched.value !== undefined && this.#watched.complete !== false
  }

  /** True while no value can come: the node is out of reach, and the device has nothing to show. */
  get unavailable(): boolean {
    return this.#watched.unavailable === true
  }

  /** The error of a failed watch, such as missing permissions; otherwise undefined. */
  get failure(): E | undefined {
    return this.#watched.failure
  }

  /** True once no more updates will come, as after its client has closed. */
  get ended(): boolean {
    return this.#closed || this.#watched.ended
  }

  /**
   * Calls `next` with each new value, and at once with the current one if it is known. Returns a function that
   * unsubscribes.
   * @example watch.subscribe({ next: render, error: showError, reset: clearScreen })
   */
  subscribe(observer: WatchObserver<V, E>): () => void
  /**
   * Calls `listener` with each new value, and at once with the current one if it is known. Returns a function that
   * unsubscribes. If a change of user leaves the value unknown, the listener gets an empty list or null.
   * @param failed called if the watch fails
   */
  subscribe(listener?: (value: V) => void, failed?: (error: E) => void): () => void
  subscribe(
    next?: WatchObserver<V, E> | ((value: V) => void),
    error?: (error: E) => void,
  ): () => void {
    return this.observe(next && typeof next === 'object' ? next : { next, error })
  }

  /** @param replace called with the observer's value at each change; returns true if it has taken that value back */
  protected observe(observer: WatchObserver<V, E>, replace?: (seen: V) => boolean): () => void {
    let seen: unknown
    let hasFailed = false
    const notify = (): void => {
      const { value, failure } = this.#watched
      const last = seen
      // The listener that `replace` calls may cause another notification.
      seen = undefined
      if (last !== undefined && !replace?.(last as V)) seen = last
      if (failure !== undefined) {
        // After a failure the listener gets the value again, even if it is the same.
        hasFailed = true
        observer.error?.(failure)
      } else if (value !== undefined && (value !== seen || hasFailed)) {
        hasFailed = false
        observer.next?.((seen = value) as V)
      }
    }
    const reset = (): void => {
      seen = undefined
      observer.reset!()
    }
    const stop = this.#listen(notify, observer.reset && reset)
    notify()
    return stop
  }

  /** Calls `listener` without arguments after each change, but not initially. Suits `useSyncExternalStore`. */
  listen(listener: () => void): () => void {
    return this.#listen(listener)
  }

  #listen(listener: () => void, reset?: () => void): () => void {
    if (this.#closed) return () => undefined
    const stopResets = reset && this.#watched.onReset?.(reset)
    const unsubscribe = this.#watched.subscribe(listener)
    const stop = (): void => {
      unsubscribe()
      stopResets?.()
      this.#stops.delete(stop)
    }
    this.#stops.add(stop)
    return stop
  }

  /** Ends the watch and removes its listeners. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    for (const stop of this.#stops) stop()
    this.#onClose()
  }

  /** Babel's `for await` looks for this name where `Symbol.asyncIterator` is missing, as in React Native. */
  '@@asyncIterator'(): AsyncGenerator<V, void> {
    return this[Symbol.asyncIterator]()
  }

  [Symbol.asyncIterator](): AsyncGenerator<V, void> {
    return this.iterate()
  }

  /** @param replace called with the loop's value at each change; may return what to yield in its place */
  protected async *iterate(
    replace?: (seen: V) => AsyncGenerator<V, void> | false,
  ): AsyncGenerator<V, void> {
    let seen: unknown
    let wake: () => void = () => undefined
    const stop = this.listen(() => wake())
    this.#stops.add(() => wake())
    try {
      while (!this.#closed) {
        const { value, failure, ended } = this.#watched
        const replacement = seen !== undefined && replace?.(seen as V)
        if (replacement) {
          yield* replacement
          seen = undefined
        } else if (failure !== undefined) throw failure
        else if (value !== undefined && value !== seen) yield (seen = value) as V
        else if (ended) return
        else await new Promise<void>((resolve) => (wake = resolve))
      }
    } finally {
      stop()
      this.close()
    }
  }
}
