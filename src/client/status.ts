import type { ClientError } from './error.ts'
import { EVERYTHING } from '../core/path.ts'
import { tell } from './listeners.ts'
import type { RefusedWrite } from './storage.ts'

/** By verb the paths and globs that a token allows it with. */
export type Rights = Readonly<
  Record<'read' | 'write' | 'delete' | 'monitor' | 'admin', readonly string[]>
>

/** How a node stands to the one that it follows. */
export interface LeaderStanding {
  readonly id: string
  /** False while changes of the leader may be missing. */
  readonly inStep: boolean
  /** Since when they may be, in milliseconds since the epoch; left out in step, and if there never was a link. */
  readonly sinceMs?: number
}

/** How a client stands to its node. Each change makes a new, frozen one. */
export interface SyncState {
  /** True while there is a connection. In offline mode, it is shown once {@link SyncState.ready} is true. */
  readonly online: boolean
  /** False while it is not known yet what waits on this device; then `pending` is 0 and `refused` empty. */
  readonly ready: boolean
  /**
   * How long this device keeps data and writes: `lasting`; `week`, as Safari deletes what a page stored after seven
   * days without a visit; `memory`, until the page or process ends. Undefined without offline mode, and at first.
   */
  readonly storage: 'lasting' | 'week' | 'memory' | undefined
  /** Writes that wait to be delivered; 0 without offline mode. */
  readonly pending: number
  /**
   * Writes that a node refused, oldest first. They stay on this device until they go well, see
   * {@link SyncStatus.retry}, or until {@link SyncStatus.dismiss}.
   */
  readonly refused: readonly RefusedWrite[]
  /** The holder of the token, as the node knows it, and what that may do; as of the last connection. */
  readonly principal: string | undefined
  readonly rights: Rights | undefined
  /** How fresh the data of the node are; undefined if it follows no other, or does not say so. */
  readonly leader: LeaderStanding | undefined
  /** What last went wrong: a connection that could not be had, a full storage, a refused write; undefined once things go well again. */
  readonly lastError: ClientError | undefined
}

/** How a client stands that has just been made. */
export const UNCONNECTED: SyncState = Object.freeze({
  ...{ online: false, ready: false, pending: 0 },
  refused: [],
  ...{ principal: undefined, rights: undefined, leader: undefined },
  ...{ storage: undefined, lastError: undefined },
})

/** What is to become of refused writes. */
type Decide = (what: 'retry' | 'dismiss', pattern: string) => Promise<void>

/** The sync state, and whom to tell of its changes. */
export class SyncStatus {
  #state: SyncState
  readonly #listeners = new Set<(state: SyncState) => void>()
  readonly #decide: Decide

  /** @param ready true if nothing can wait on this device */
  constructor(decide: Decide, ready: boolean) {
    this.#decide = decide
    this.#state = Object.freeze({ ...UNCONNECTED, ready })
  }

  get state(): SyncState {
    return this.#state
  }

  /** Calls back after each change. Returns how to stop that. */
  subscribe(listener: (state: SyncState) => void): () => void {
    const own = (state: SyncState): void => listener(state)
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  /**
   * Tries refused writes again: all, or those at a path or glob. What rights, filters or schemas refuse is tried again
   * by itself too, with growing pauses, and at each new connection. Resolves once they wait for their delivery.
   */
  retry(pattern = EVERYTHING): Promise<void> {
    return this.#decide('retry', pattern)
  }

  /** Forgets refused writes, once somebody has seen them: all, or those at a path or glob. */
  dismiss(pattern = EVERYTHING): Promise<void> {
    return this.#decide('dismiss', pattern)
  }

  /** Used by the client. */
  change(changes: Partial<SyncState>): void {
    this.#state = Object.freeze({ ...this.#state, ...changes })
    tell(this.#listeners, this.#state)
  }
}
