import type { ClientError } from './error.ts'
import { Copy, sharedValue, type Snapshot } from '../core/copy.ts'
import { isTotals } from '../core/query/target.ts'
import type { ParseData, Value } from '../core/value.ts'
import { notify } from './system.ts'
import type { Watched } from '../core/watch.ts'

/** The shared state of a watched path or glob: what the node has sent, and what the app is shown. */
export class SharedWatch implements Watched<ClientError> {
  readonly id: number
  /** The watched path or glob. For a query, a line feed and the options as JSON follow. */
  readonly pattern: string
  /** True for a watched count, whose value is its result instead of entries. */
  readonly isTotals: boolean
  /** The number of open `watch()` subscriptions that share this object. */
  watches = 0
  failure: ClientError | undefined
  value: Value | undefined
  live = false
  complete = true
  /** True while a value from the node is on its way into the device's table. */
  isTaking = false
  ended = false
  /** True while the value is gone because the node has refused it to the same user. */
  isForbidden = false
  /** The number of times in a row that the node had no room for it, on this connection. */
  refusals = 0
  cancelRetry: (() => void) | undefined
  #isUnreachable = false
  #failureUntilShown: ClientError | undefined
  #copy: Copy
  readonly #parse: ParseData | undefined
  readonly #listeners = new Set<() => void>()
  readonly onReset: (listener: () => void) => () => void

  constructor(id: number, pattern: string, onReset: SharedWatch['onReset'], parse?: ParseData) {
    this.#parse = parse
    this.onReset = onReset
    this.id = id
    this.pattern = pattern
    this.isTotals = isTotals(pattern)
    this.#copy = new Copy(pattern, undefined, parse)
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

  show(value: Value, complete = true, live = true): void {
    const shown = value === this.held?.value ? value : sharedValue(this.value, value)
    if (shown === this.value && complete === this.complete) return this.setLive(live)
    this.value = shown
    this.isForbidden = false
    this.complete = complete
    this.live = live
    if (live || this.failure === this.#failureUntilShown) this.failure = undefined
    this.notify()
  }

  /**
   * Applies a snapshot or patch from the node, given by its JSON fields.
   * @throws if a patch is out of sequence
   */
  take(fields: ReadonlyMap<string, string>): void {
    this.#copy.take(fields, this.held?.value ?? this.value)
  }

  /** Forgets which version this client has, so that the node sends a full snapshot on the next subscription. */
  forget(): void {
    this.#copy = new Copy(this.pattern, undefined, this.#parse)
  }

  /** Drops all data of the previous user. {@link SharedWatch.notify} must follow. */
  clear(): void {
    // That user's failure would keep the next value from the listeners.
    if (this.value !== undefined || this.isForbidden) this.failure = undefined
    this.forget()
    this.value = undefined
    this.live = this.#isUnreachable = this.isForbidden = false
  }

  /** Drops the value that the user may no longer read, and fails. */
  forbid(error: ClientError): void {
    this.isForbidden ||= this.value !== undefined
    this.forget()
    this.value = undefined
    this.fail(error)
  }

  get unavailable(): boolean {
    return this.#isUnreachable && this.value === undefined && !this.failure
  }

  /** Records whether the node is out of reach. In offline mode, call it only after showing what the device has. */
  setUnreachable(isUnreachable: boolean): void {
    const before = this.unavailable
    this.#isUnreachable = isUnreachable
    if (this.unavailable !== before) this.notify()
  }

  setLive(live: boolean): void {
    if (this.live === live) return
    this.live = live
    if (live) this.failure = undefined
    this.notify()
  }

  end(): void {
    this.cancelRetry?.()
    this.ended = true
    this.live = false
    this.notify()
  }

  fail(error: ClientError): void {
    this.failure = error
    this.live = false
    this.notify()
  }

  /** Fails until there is a value, even one that is not live. */
  failUntilShown(error: ClientError): void {
    this.#failureUntilShown = error
    this.fail(error)
  }

  /** Ends a failure with this code, whose cause has gone. */
  recover(code: string): void {
    if (this.failure?.code !== code) return
    this.failure = undefined
    this.notify()
  }

  notify(): void {
    notify(this.#listeners)
  }
}
