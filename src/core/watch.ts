export interface Watched<E extends Error = Error> {
  readonly value: unknown
  readonly live: boolean
  /** Default true. */
  readonly complete?: boolean
  /** True while a withdrawn value is expected to be replaced soon. Listeners then get no empty value in between. */
  readonly isReplacing?: boolean | undefined
  readonly failure: E | undefined
  /** True once no more updates will come. */
  readonly ended: boolean
  /** Calls `listener` when `value`, `live`, `failure` or `ended` changes. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void
}

/**
 * Refuses writes to the watched paths until its result is called. While a listener or loop awaits something, a write
 * may come from any part of the app, so only a `set`, which would overwrite an entry, is refused then.
 */
type BlockWrites = (only?: 'set') => () => void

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
  readonly #blockWrites: BlockWrites | undefined
  readonly #stops = new Set<() => void>()
  #closed = false

  /**
   * @param ended called once, when the watch is closed
   * @param blockWrites called before a listener or loop handles a withdrawn value
   */
  constructor(watched: Watched<E>, ended: () => void, blockWrites?: BlockWrites) {
    this.#blockWrites = blockWrites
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

  /** The error of a failed watch, such as missing permissions; otherwise undefined. */
  get failure(): E | undefined {
    return this.#watched.failure
  }

  /**
   * Calls `listener` with each new value, and at once with the current one if it is known. Returns a function that
   * unsubscribes. If a change of user leaves the value unknown, the listener gets an empty list or null.
   * @param failed called if the watch fails
   */
  subscribe(listener?: (value: V) => void, failed?: (error: E) => void): () => void {
    let seen: unknown
    let hasFailed = false
    const notify = (): void => {
      const { value, failure, isReplacing } = this.#watched
      if (value === undefined && seen !== undefined && !isReplacing) {
        const empty = emptyLike(seen)
        seen = undefined
        const unblock = this.#blockWrites?.()
        try {
          const result: unknown = listener?.(empty as V)
          if (result instanceof Promise) void result.finally(this.#blockWrites?.('set'))
        } finally {
          unblock?.()
        }
      }
      if (failure !== undefined) {
        // After a failure the listener gets the value again, even if it is the same.
        hasFailed = true
        failed?.(failure)
      } else if (value !== undefined && (value !== seen || hasFailed)) {
        hasFailed = false
        listener?.((seen = value) as V)
      }
    }
    const stop = this.listen(notify)
    notify()
    return stop
  }

  /** Calls `listener` without arguments after each change, but not initially. Suits `useSyncExternalStore`. */
  listen(listener: () => void): () => void {
    if (this.#closed) return () => undefined
    const unsubscribe = this.#watched.subscribe(listener)
    const stop = (): void => {
      unsubscribe()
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

  async *[Symbol.asyncIterator](): AsyncGenerator<V, void> {
    let seen: unknown
    let wake: () => void = () => undefined
    const stop = this.listen(() => wake())
    this.#stops.add(() => wake())
    try {
      while (!this.#closed) {
        const { value, failure, ended, isReplacing } = this.#watched
        if (value === undefined && seen !== undefined && !isReplacing) {
          const unblock = this.#blockWrites?.('set')
          try {
            yield emptyLike(seen) as V
          } finally {
            unblock?.()
          }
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

/** Returns the empty value that replaces a withdrawn one, in the type that the listener expects. */
function emptyLike(value: unknown): [] | null {
  return Array.isArray(value) ? [] : null
}
