import * as Y from 'yjs'
import { presence, type Room, type RoomMember } from '../presence.ts'
import { notify } from '../system.ts'
import type { ProviderHost } from './host.ts'

/** The most states of one member that wait for their text. That is ten seconds of typing. */
const MAX_HELD_STATES = 100

/** The errors that say only that a reader is unseen, or that the provider reports by itself. */
const UNREPORTED = /^SKERRY_(FORBIDDEN|UNAUTHENTICATED|READ_ONLY|ROUTE_CLOSED|USER_CHANGED)$/

type State = Record<string, unknown>

/** The part of `Awareness` of y-protocols that the provider uses. */
export interface AwarenessLike {
  readonly doc: Y.Doc
  readonly clientID: number
  readonly meta: Map<number, { clock: number; lastUpdated: number }>
  getStates(): Map<number, State>
  getLocalState(): State | null
  on(name: 'update', listener: () => void): void
  off(name: 'update', listener: () => void): void
  emit(name: 'change' | 'update', given: unknown[]): void
}

/** A member's data in a document's room. */
interface Shared {
  /** The Yjs client id. */
  readonly id: number
  /** The Yjs clock of that client's edits when it had this state. */
  readonly clock: number
  readonly state: State
}

type Member = RoomMember<Shared>

/**
 * Connects an awareness to the room at its document's path. It fills the awareness's maps itself: the public
 * `applyAwarenessUpdate` would make all users of `skerry/yjs` install y-protocols, and its states time out.
 * `awareness.test.ts` checks that against the real class.
 */
export class SharedAwareness {
  readonly #host: ProviderHost
  readonly #awareness: AwarenessLike
  readonly #room: Room<Shared>
  /** By Yjs client id: the state that is shown, and then those that wait for their text. */
  readonly #states = new Map<number, Member[]>()
  #reportedCode: string | undefined

  constructor(host: ProviderHost, awareness: AwarenessLike) {
    this.#host = host
    this.#awareness = awareness
    this.#room = presence(host.client, host.path, this.#localState())
    this.#room.listen(this.#update)
    host.doc.on('afterAllTransactions', this.#update)
    awareness.on('update', this.#publish)
    // Let the app add its listeners first.
    void Promise.resolve().then(this.#update)
  }

  /** Leaves the room, and removes the others from the awareness. */
  close(): void {
    this.#awareness.off('update', this.#publish)
    this.#host.doc.off('afterAllTransactions', this.#update)
    this.#room.close()
    this.#update()
  }

  #localState(): Shared | null {
    const [id, state] = [this.#awareness.clientID, this.#awareness.getLocalState()]
    return state && { id, clock: Y.getState(this.#host.doc.store, id), state }
  }

  readonly #publish = (): void => this.#room.set(this.#localState())

  readonly #update = (): void => {
    const awareness = this.#awareness
    const members = this.#members()
    const added: number[] = []
    const updated: number[] = []
    const removed = [...this.#states.keys()].filter((id) => !members.has(id))
    for (const id of removed) {
      this.#states.delete(id)
      awareness.getStates().delete(id)
    }
    for (const [id, newest] of members) {
      const before = this.#states.get(id)?.[0]
      const shown = this.#advance(id, newest)
      if (shown === before) continue
      if (before) updated.push(id)
      else added.push(id)
      awareness.getStates().set(id, { ...shown.data.state, principal: shown.principal })
      // The node says who has left. A timeout would drop members whose tabs are in the background.
      awareness.meta.set(id, { clock: 0, lastUpdated: Infinity })
    }
    if (added.length + updated.length + removed.length > 0) {
      const event = [{ added, updated, removed }, this]
      notify([() => awareness.emit('change', event), () => awareness.emit('update', event)])
    }
    this.#reportError()
  }

  /** Returns the other editors by Yjs client id. A room may have any data, and the first to use an id keeps it. */
  #members(): Map<number, Member> {
    const members = new Map<number, Member>()
    for (const member of this.#room.value) {
      const { id } = member.data
      if (Number.isSafeInteger(id) && id !== this.#awareness.clientID && !members.has(id))
        members.set(id, member)
    }
    return members
  }

  /**
   * Returns a member's newest state whose text has arrived. A cursor travels faster than the text that it points into,
   * and editors hide one that they can't place.
   */
  #advance(id: number, newest: Member): Member {
    const states = this.#states.get(id) ?? []
    if (states.at(-1) !== newest) states[Math.min(states.length, MAX_HELD_STATES)] = newest
    const clock = Y.getState(this.#host.doc.store, id)
    while (states.length > 1 && states[1]!.data.clock <= clock) states.shift()
    this.#states.set(id, states)
    return states[0]!
  }

  #reportError(): void {
    const error = this.#room.failure ?? this.#room.refused
    if (!error || error.code === this.#reportedCode || UNREPORTED.test(error.code)) return
    this.#reportedCode = error.code
    this.#host.report(error)
  }
}
