import type { ClientError } from './error.ts'
import { Copy, sharedValue, type Snapshot } from '../core/copy.ts'
import type { Value } from '../core/value.ts'
import type { Platform } from './platform.ts'
import { notify } from './system.ts'
import type { Watched } from '../core/watch.ts'

/** How long listeners wait for the next user's value: from the device alone, and while a node may still send it. */
const REPLACE_MS = { local: 1000, remote: 5000 }

/** The shared state of a watched path or glob: what the node has sent, and what the app is shown. */
export class SharedWatch implements Watched<ClientError> {
  readonly id: number
  /** The watched path or glob. For a query, a line feed and the options as JSON follow. */
  readonly pattern: string
  /** The number of open `watch()` subscriptions that share this object. */
  watches = 0
  failure: ClientError | undefined
  value: Value | undefined
  live = false
  complete = true
  /** True while a value from the node is on its way into the device's table. */
  isTaking = false
  ended = false
  /** Set while listeners wait for the next user's value. Resolves once they have it, or an empty one. */
  replacement: Promise<void> | undefined
  /** The paths of the previous user's value, until they are shown again or known to be missing. */
  readonly withdrawnPaths = new Set<string>()
  /** A `set` of those paths is refused until this monotonic time, because a listener or loop got an empty value. */
  blockedUntilMs = 0
  #endReplacement: (() => void) | undefined
  readonly #platform: Platform
  readonly #mayReceive: () => boolean
  #copy: Copy
  readonly #listeners = new Set<() => void>()

  /** @param mayReceive returns true while the client is connected or connecting */
  constructor(id: number, pattern: string, platform: Platform, mayReceive: () => boolean) {
    this.#platform = platform
    this.#mayReceive = mayReceive
    this.id = id
    this.pattern = pattern
    this.#copy = new Copy(pattern)
  }

  /** The latest value of the watched path or glob that was received from the node, with its version. */
  get held(): Snapshot | undefined {
    return this.#copy.held
  }

  get isReplacing(): boolean {
    return this.replacement !== undefined
  }

  subscribe(listener: () => void): () => void {
    const own = (): void => listener()
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  show(value: Value, complete = true, live = true): void {
    const shown = value === this.held?.value ? value : sharedValue(this.value, value)
    if (shown === this.value && complete === this.complete) return this.setLive(live)
    this.#endReplacement?.()
    this.#unblock(shown, complete)
    this.value = shown
    this.complete = complete
    this.live = live
    if (live) this.failure = undefined
    notify(this.#listeners)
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
    this.#copy = new Copy(this.pattern)
  }

  /** Drops all data, after another user has signed in. */
  clear(): void {
    if (this.value !== undefined) {
      for (const path of pathsOf(this.value)) this.withdrawnPaths.add(path)
      // The previous user's failure would keep the next value from the listeners.
      this.failure = undefined
      if (!this.ended) this.#awaitReplacement()
    }
    this.#copy = new Copy(this.pattern)
    this.value = undefined
    this.live = false
    notify(this.#listeners)
  }

  setLive(live: boolean): void {
    if (this.live === live) return
    this.live = live
    if (live) this.failure = undefined
    notify(this.#listeners)
  }

  end(): void {
    this.#endReplacement?.()
    this.ended = true
    this.live = false
    notify(this.#listeners)
  }

  fail(error: ClientError): void {
    this.#endReplacement?.()
    this.failure = error
    this.live = false
    notify(this.#listeners)
  }

  /** Allows writes to the paths whose state is known again. A block with a deadline lasts until then. */
  #unblock(value: Value, complete: boolean): void {
    if (this.blockedUntilMs < Infinity && this.#platform.monotonicMs() < this.blockedUntilMs) return
    if (complete) this.withdrawnPaths.clear()
    if (this.withdrawnPaths.size === 0) this.blockedUntilMs = 0
    else for (const path of pathsOf(value)) this.withdrawnPaths.delete(path)
  }

  /** Delays the empty value, since an app may take it for a missing entry, and overwrite that with a default. */
  #awaitReplacement(): void {
    const giveUp = () => {
      this.#endReplacement!()
      notify(this.#listeners)
    }
    const cancels = [
      this.#platform.after(REPLACE_MS.local, () => this.#mayReceive() || giveUp()),
      this.#platform.after(REPLACE_MS.remote, giveUp),
    ]
    this.replacement = new Promise((resolve) => {
      this.#endReplacement = () => {
        for (const cancel of cancels) cancel()
        this.replacement = this.#endReplacement = undefined
        resolve()
      }
    })
  }
}

function pathsOf(value: Value): string[] {
  return [value ?? []].flat().map(({ path }) => path)
}
