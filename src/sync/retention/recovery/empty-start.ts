import { nsToMs } from '../../../core/env.ts'
import { pack, unpack } from '../../../core/codec.ts'
import { RECORD } from '../../../store/records.ts'
import { HIGH_WATERMARK } from '../../../store/store.ts'
import type { SyncContext } from '../../link/context.ts'
import type { SyncExtension } from '../../link/extension.ts'
import { count, flag, record, text } from '../../protocol/fields.ts'
import { FOLLOWS, type Hello } from '../../protocol/messages.ts'
import type { Peering, SessionExtension } from '../../protocol/peering.ts'
import type { BeganEmpty, RetentionStatus } from '../status.ts'

type Saved = BeganEmpty & { readonly isAccepted: boolean }

const CODEC = record<Saved>({ peer: text, noticedMs: count, isAccepted: flag })

/** True if the metadata record, as a backup has it, stands for an empty start that no operator has accepted. */
export function isReported(bytes: Uint8Array): boolean {
  return !CODEC.read(unpack(bytes), RECORD.emptyStart).isAccepted
}

/**
 * Detects that a node without a leader runs on an empty or unmounted data directory. Followers send back only what they
 * share, and the node is unaware of followers that have not connected yet. So only an operator can confirm that nothing
 * is missing.
 */
export class EmptyStart implements SyncExtension {
  readonly #context: SyncContext
  readonly #hasLeader: boolean
  #saved: Saved | undefined

  constructor(context: SyncContext, hasLeader: boolean) {
    this.#context = context
    this.#hasLeader = hasLeader
    context.metadata.single(RECORD.emptyStart, CODEC, (saved) => (this.#saved = saved))
  }

  retention(): RetentionStatus {
    if (this.#saved?.isAccepted !== false) return {}
    return { beganEmpty: { peer: this.#saved.peer, noticedMs: this.#saved.noticedMs } }
  }

  attach({ peer }: Peering): SessionExtension {
    return { beforeStream: ({ isSuccessor }) => (isSuccessor ? this.#check(peer) : undefined) }
  }

  /** Checks whether a peer that saw this node with an earlier data directory reveals an empty start. */
  async #check({ nodeId: peer, features }: Hello): Promise<void> {
    const { store, emit } = this.#context
    if (this.#hasLeader || !store.durable || !store.beganEmpty) return
    // A node that is back on its own disk has met the follower before.
    if (!features.includes(FOLLOWS) || store.checkpoint(peer, HIGH_WATERMARK)) return
    if (this.#saved !== undefined) return
    await this.#save({ peer, noticedMs: nsToMs(store.time()), isAccepted: false })
    emit({ type: 'began-empty', peer })
  }

  /**
   * Accepts the data as it is, also for followers that link later. Resolves to false if there was nothing to accept.
   */
  async acceptLosses(): Promise<boolean> {
    if (this.#saved?.isAccepted !== false) return false
    await this.#save({ ...this.#saved, isAccepted: true })
    return true
  }

  async #save(saved: Saved): Promise<void> {
    await this.#context.store.saveNotes([
      { name: RECORD.emptyStart, value: pack(CODEC.write(saved)) },
    ])
    this.#saved = saved
  }
}
