import type { ClientError } from './error.ts'
import { Copy, sharedValue, type Snapshot } from '../core/copy.ts'
import { patternOf } from '../core/query/target.ts'
import type { Value } from '../core/value.ts'
import { notify } from './platform.ts'
import type { Watched } from '../core/watch.ts'

/**
 * A function that applies a client's undelivered writes to `value`. `target` is the path, glob or query that was read.
 * For a query, `whole` holds all entries of the queried glob.
 */
export type Overlay = (target: string, value: Value, whole?: Value) => Value

/** The shared state of a watched path or glob: the node's value with local writes applied. */
export class SharedWatch implements Watched<ClientError> {
  readonly id: number
  /** The watched path or glob. For a query, a line feed and the options as JSON follow. */
  readonly pattern: string
  /** For a watched query, all entries of its glob before filtering; undefined if this device lacks some. */
  whole: Value | undefined
  /** The number of open `watch()` subscriptions that share this object. */
  watches = 0
  failure: ClientError | undefined
  value: Value | undefined
  live = false
  ended = false
  #copy: Copy
  /** The value from the device's cache, shown until the node has sent one. */
  #cached: Value | undefined
  #overlay: Overlay | undefined
  readonly #listeners = new Set<() => void>()

  constructor(id: number, pattern: string) {
    this.id = id
    this.pattern = pattern
    this.#copy = new Copy(pattern)
  }

  /** The latest value of the watched path or glob that was received from the node, with its version. */
  get held(): Snapshot | undefined {
    return this.#copy.held
  }

  subscribe(listener: () => void): () => void {
    const own = (): void => listener()
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  /** Shows a value from the device's cache, unless the node has already sent a value for this watch. */
  setCached(value: Value, version: string | undefined): void {
    if (this.held !== undefined) return
    this.#cached = value
    if (version !== undefined) this.#copy = new Copy(this.pattern, { version, value })
    this.#show()
  }

  /**
   * Applies a snapshot or patch from the node, given by its JSON members.
   * @throws if a patch is out of sequence
   */
  take(members: ReadonlyMap<string, string>): void {
    this.#copy.take(members, this.held?.value ?? this.#cached)
    this.#cached = undefined
    this.failure = undefined
    this.live = true
    this.#show()
  }

  /** Forgets which version this client has, so that the node sends a full snapshot on the next subscription. */
  forget(): void {
    if (this.held !== undefined) this.#cached = this.held.value
    this.#copy = new Copy(this.pattern)
  }

  /** Drops all data, after another user has signed in. */
  clear(): void {
    this.#copy = new Copy(this.pattern)
    this.#cached = this.value = undefined
    this.#overlay = this.whole = undefined
    notify(this.#listeners)
  }

  setLive(live: boolean): void {
    if (this.live === live) return
    this.live = live
    if (live) this.failure = undefined
    notify(this.#listeners)
  }

  end(): void {
    this.ended = true
    this.live = false
    notify(this.#listeners)
  }

  fail(error: ClientError): void {
    this.failure = error
    this.live = false
    notify(this.#listeners)
  }

  setOverlay(overlay: Overlay | undefined): void {
    if (overlay === this.#overlay) return
    this.#overlay = overlay
    try {
      this.#show()
    } catch (error) {
      // Bad options fail this watch, and never the write.
      this.fail(error as ClientError)
    }
  }

  #show(): void {
    const base = this.#base()
    if (base === undefined) return
    const value = this.#overlaid(base)
    // The overlay makes new objects each time, so reuse the unchanged ones.
    this.value = value === base ? base : sharedValue(this.value, value)
    notify(this.#listeners)
  }

  #overlaid(value: Value): Value {
    return this.#overlay ? this.#overlay(this.pattern, value, this.whole) : value
  }

  #base(): Value | undefined {
    if (this.held !== undefined) return this.held.value
    return this.#cached === undefined ? this.#blank() : this.#cached
  }

  /** Returns an empty value to apply pending writes to, while no data is loaded. Undefined if none affects it. */
  #blank(): Value | undefined {
    const blank = this.pattern.includes('*') ? [] : null
    return this.#overlaid(blank) === blank ? undefined : blank
  }
}

/** Finds the unfiltered watch on the glob of the query `target`; undefined without such a watch or query. */
export function wholeOf(
  watches: ReadonlyMap<string, SharedWatch>,
  target: string,
): SharedWatch | undefined {
  return target === patternOf(target) ? undefined : watches.get(patternOf(target))
}
