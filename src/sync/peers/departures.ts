import { pack } from '../../core/codec.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import { nullable, record, stamp, text } from '../protocol/fields.ts'
import { DurableMap, readDecodedMetadata } from '../protocol/records.ts'

/** The last known state of a peer, recorded when its connection ended. */
export interface Departure {
  /** The time at which the last connection to the node ended, in nanoseconds; undefined if unknown. */
  readonly ended?: bigint | undefined
  /** The peer's clock minus this node's, in nanoseconds. */
  readonly clockOffset?: bigint | undefined
  /** The last health report received from the departed node, as unparsed text. */
  readonly report?: string | undefined
  /** The id of a different node that later answered at the departed node's address. */
  readonly replacedBy?: string | undefined
}

/** A stored record may have a fifth field, which is no longer read. A new field must not take its place. */
const DEPARTURE = record<Departure>({
  ended: nullable(stamp),
  clockOffset: nullable(stamp),
  report: nullable(text),
  replacedBy: nullable(text),
})

/** The durable record of how each node's last link ended, by node id. The status shows it while the node is away. */
export class Departures extends DurableMap<Departure> {
  readonly #store: Store

  constructor(store: Store) {
    super(store, RECORD.departure, DEPARTURE)
    this.#store = store
  }

  noteLinked(now: bigint): Promise<void> {
    return this.#store.saveNotes([{ name: RECORD.linkedUntil, value: pack([now]) }])
  }

  /** Records an end time for the peer connections that were still open when this node last stopped or crashed. */
  async endAll(peers: readonly { nodeId: string; since: bigint }[]): Promise<void> {
    const saved = await readDecodedMetadata(
      this.#store,
      RECORD.linkedUntil,
      record({ until: stamp }),
    )
    if (saved === undefined) return
    for (const { nodeId, since } of peers) {
      const ended = this.get(nodeId)?.ended
      if (ended !== undefined && ended >= since) continue
      await this.update(nodeId, { ended: saved.until > since ? saved.until : since })
    }
  }

  /** Updates the stored details of a peer's last disconnection: in memory at once, and then on disk. */
  update(nodeId: string, changed: Departure): Promise<void> {
    const departure = { ...this.get(nodeId), ...changed }
    this.set(nodeId, departure)
    return this.write([[nodeId, departure]])
  }
}
