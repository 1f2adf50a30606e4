import { NS_PER_MS } from '../../core/env.ts'
import { pack, unpack } from '../../core/codec.ts'
import { RECORD } from '../../store/records.ts'
import { HIGH_WATERMARK, type Store } from '../../store/store.ts'
import type { SyncContext } from '../link/context.ts'
import { count, flag, record, text } from '../protocol/fields.ts'
import { FOLLOWS, type Hello } from '../protocol/messages.ts'

/** The evidence that a node has started without the data that it once had. */
export interface BeganEmpty {
  /** The first follower that knew this node's id with other data. */
  readonly peer: string
  /** When it linked, in Unix milliseconds. */
  readonly noticedMs: number
}

type Noted = BeganEmpty & { readonly isAccepted: boolean }

const NOTED = record<Noted>({ peer: text, noticedMs: count, isAccepted: flag })

/** True if the note, as a backup has it, stands for an empty start that no operator has accepted. */
export function isReported(note: Uint8Array): boolean {
  return !NOTED.read(unpack(note), RECORD.emptyStart).isAccepted
}

/**
 * Notices that a node without a leader runs on an empty or unmounted data directory. Followers send back only what they
 * share, and the node does not miss those that have not linked yet. So only an operator can say that nothing is missing.
 */
export class EmptyStart {
  readonly #store: Store
  readonly #hasLeader: boolean
  #noted: Noted | undefined

  constructor({ store, metadata }: SyncContext, hasLeader: boolean) {
    this.#store = store
    this.#hasLeader = hasLeader
    metadata.single(RECORD.emptyStart, NOTED, (noted) => (this.#noted = noted))
  }

  /** Undefined unless an empty start was noticed, and not accepted since. */
  get status(): BeganEmpty | undefined {
    const noted = this.#noted
    return noted?.isAccepted === false
      ? { peer: noted.peer, noticedMs: noted.noticedMs }
      : undefined
  }

  /** Takes note of a peer that knows this node's id with other data. Resolves to true if that reveals an empty start. */
  async met({ nodeId: peer, features }: Hello): Promise<boolean> {
    const store = this.#store
    if (this.#hasLeader || !store.durable || store.beganEmpty === false) return false
    // A node that is back on its own disk has met the follower before.
    if (!features?.includes(FOLLOWS) || store.checkpoint(peer, HIGH_WATERMARK)) return false
    if (this.#noted !== undefined) return false
    await this.#save({ peer, noticedMs: Number(store.time() / NS_PER_MS), isAccepted: false })
    return true
  }

  /** Accepts the data as it is, also for followers that link later. Resolves to false if there was nothing to accept. */
  async accept(): Promise<boolean> {
    if (this.#noted?.isAccepted !== false) return false
    await this.#save({ ...this.#noted, isAccepted: true })
    return true
  }

  async #save(noted: Noted): Promise<void> {
    await this.#store.saveNotes([{ name: RECORD.emptyStart, value: pack(NOTED.write(noted)) }])
    this.#noted = noted
  }
}
