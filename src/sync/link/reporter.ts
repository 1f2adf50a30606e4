import type { SyncEvent } from '../event.ts'

/** A change in the count of withheld versions, on either side of a link. */
export type WithheldEvent = Extract<SyncEvent, { type: 'withheld' | 'unaccepted' }>

/** Passes sync events to the node's listener, without repeats. */
export class Reporter {
  readonly #listener: ((event: SyncEvent) => void) | undefined
  /** The last withheld count, by event type and peer. */
  readonly #withheld = new Map<string, number>()
  #stopped = false

  constructor(listener: ((event: SyncEvent) => void) | undefined) {
    this.#listener = listener
  }

  emit(event: SyncEvent): void {
    if (!this.#stopped) this.#listener?.(event)
  }

  /** Reports a withheld count only when it grows, since every new link repeats it. */
  emitWithheld(event: WithheldEvent): void {
    const of = `${event.type} ${event.peer}`
    if (event.count > (this.#withheld.get(of) ?? 0)) this.emit(event)
    this.#withheld.set(of, event.count)
  }

  stop(): void {
    this.#stopped = true
  }
}
