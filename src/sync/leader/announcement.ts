import { pack } from '../../core/codec.ts'
import { nsToMs } from '../../core/env.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import type { SyncContext } from '../link/context.ts'
import type { KnownPeer } from '../peers/known.ts'
import { FORMATS } from '../protocol/frame.ts'
import type { Relocation, RelocationAnswer } from '../protocol/messages.ts'
import type { DurableMap } from '../protocol/records.ts'

/** A follower's response after its leader has announced a new address. */
export interface FollowerStatus {
  readonly node: string
  /**
   * The follower's reaction to the leader's new address. `unaware`: it has not connected since the announcement.
   */
  readonly state: 'knows' | 'refuses' | 'unaware'
  readonly refusal: string | undefined
}

/** The new address that a leader has announced, and each follower's response to the announcement. */
export interface RelocationStatus {
  readonly url: string
  /** The node id that followers should expect at the leader's new address, `url`. */
  readonly node: string
  /** Time of the announcement, in Unix milliseconds. */
  readonly sinceMs: number
  readonly nodes: readonly FollowerStatus[]
}

/** The stored encoding of a leader's announcement of its new address. It is the same as on the wire. */
const MOVE = FORMATS.relocation.body
const ANSWER = FORMATS['relocation-answer'].body

/** The durable record of the new address that this leader has announced, and of its followers' answers. */
export class Announcement {
  readonly #store: Store
  current: Relocation | undefined
  readonly #answers: DurableMap<Omit<RelocationAnswer, 'kind'>>

  constructor({ store, metadata }: SyncContext) {
    this.#store = store
    this.#answers = metadata.map(RECORD.relocationAnswer, ANSWER)
    metadata.single(RECORD.relocation, MOVE, (move) => {
      this.current = { kind: 'relocation', ...move }
    })
  }

  /** Saves this leader's announcement of its new address. An undefined `url` withdraws the last announcement. */
  async announce(url: string | undefined, node: string): Promise<Relocation> {
    const stamp = this.#store.time()
    const value = pack(MOVE.write({ stamp, url, node }))
    const gone = [...this.#answers.keys()].map((id) => this.#answers.encode(id, undefined))
    await this.#store.saveNotes([...gone, { name: RECORD.relocation, value }])
    this.#answers.clear()
    this.current = { kind: 'relocation', stamp, url, node }
    return this.current
  }

  /** Records a follower's reply to the leader's new address. Returns false for an outdated or repeated reply. */
  async note(nodeId: string, { stamp, refusal }: RelocationAnswer): Promise<boolean> {
    const before = this.#answers.get(nodeId)
    if (stamp !== this.current?.stamp) return false
    if (before?.stamp === stamp && before.refusal === refusal) return false
    await this.#answers.save(nodeId, { stamp, refusal })
    return true
  }

  status(peers: readonly KnownPeer[]): RelocationStatus | undefined {
    const { url, node, stamp } = this.current ?? {}
    if (url === undefined) return undefined
    const followers = peers.filter(({ follows, forgotten }) => follows !== false && !forgotten)
    return {
      ...{ url, node: node!, sinceMs: nsToMs(stamp!) },
      nodes: followers.map((peer) => this.#statusOf(peer)),
    }
  }

  #statusOf({ nodeId: node }: KnownPeer): FollowerStatus {
    const answer = this.#answers.get(node)
    const refusal = answer?.refusal
    if (answer === undefined) return { node, state: 'unaware', refusal }
    return { node, state: refusal === undefined ? 'knows' : 'refuses', refusal }
  }
}
