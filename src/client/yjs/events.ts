import type { ClientError } from '../error.ts'
import { notify } from '../system.ts'

/** The events of a provider, with the arguments of their listeners. */
export interface ProviderEvents {
  /** `provider.synced` has changed. */
  synced: [isSynced: boolean]
  /** The same event, under its other name in y-websocket. */
  sync: [isSynced: boolean]
  status: [event: { status: 'connected' | 'disconnected' }]
  /** `provider.unsaved` has become false. */
  saved: []
  /** Loading or a write has failed, or an entry is damaged. The provider goes on. Without a listener, it is logged. */
  error: [error: ClientError]
  /** The user has gone or lost access, the document was deleted, or the client has closed. Remove the editor. */
  closed: [reason: ClientError]
}

type Name = keyof ProviderEvents
type Listener<N extends Name> = (...given: ProviderEvents[N]) => void

/** The event methods that Yjs providers have. Their usual base class is in lib0, which an app need not expose. */
export class ProviderEmitter {
  #listeners: { name: Name; listener: unknown; isOnce?: true }[] = []

  on<N extends Name>(name: N, listener: Listener<N>): void {
    this.#listeners.push({ name, listener })
  }

  once<N extends Name>(name: N, listener: Listener<N>): void {
    this.#listeners.push({ name, listener, isOnce: true })
  }

  off<N extends Name>(name: N, listener: Listener<N>): void {
    this.#listeners = this.#listeners.filter(
      (each) => each.name !== name || each.listener !== listener,
    )
  }

  /** Returns false if the event has no listener. */
  protected emit<N extends Name>(name: N, ...given: ProviderEvents[N]): boolean {
    const called = this.#listeners.filter((each) => each.name === name)
    this.#listeners = this.#listeners.filter((each) => each.name !== name || !each.isOnce)
    notify(
      called.map(({ listener }) => listener as Listener<N>),
      ...given,
    )
    return called.length > 0
  }
}
