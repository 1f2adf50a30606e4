import { namesIn, patched } from '../core/copy.ts'
import type { EndReason, Frame, Subscriber } from '../state/live/subscription.ts'

/** A subscription message, as a client parses it. */
interface Message {
  readonly snapshot: boolean
  readonly version: string
  readonly previous?: string
  readonly data: unknown
}

type Patch = readonly { readonly op: string; readonly path: string; readonly value: unknown }[]

/** A simulated subscriber. It keeps a copy of the data, and applies each JSON Patch as the client does. */
export class Watcher implements Subscriber {
  bufferedBytes = 0
  /** The client's copy; undefined before the first snapshot. */
  copy: unknown
  readonly texts: string[] = []
  readonly versions: string[] = []
  reason: EndReason | undefined
  #resumeVersion: string | undefined
  #frameWaiters: (() => void)[] = []

  /** Creates a watcher with the same data and version as this watcher, to simulate a reconnect. */
  successor(): Watcher {
    const watcher = new Watcher()
    watcher.copy = structuredClone(this.copy)
    watcher.#resumeVersion = this.version
    return watcher
  }

  frame({ text }: Frame): void {
    const message = JSON.parse(text) as Message
    // A patch names the version that it applies to, so a client can detect a gap (invariant O10).
    if (!message.snapshot && message.previous !== this.version) {
      throw new Error(`a patch for ${message.previous} came to who has ${this.version}`)
    }
    this.texts.push(text)
    this.versions.push(message.version)
    this.copy = message.snapshot
      ? message.data
      : (message.data as Patch).reduce(
          (copy, { op, path, value }) => patched(copy, { op, names: namesIn(path), value }),
          this.copy,
        )
    for (const resolve of this.#frameWaiters.splice(0)) resolve()
  }

  ended(reason: EndReason): void {
    this.reason = reason
  }

  get version(): string | undefined {
    return this.versions.at(-1) ?? this.#resumeVersion
  }

  /** Resolves once `count` messages have arrived in total. */
  async frames(count: number): Promise<void> {
    while (this.texts.length < count) {
      await new Promise<void>((resolve) => this.#frameWaiters.push(resolve))
    }
  }
}
