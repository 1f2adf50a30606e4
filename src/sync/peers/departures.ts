import { pack, readStamp, readText, readTuple, unpack } from '../../core/codec.ts'
import type { Store } from '../../store/store.ts'

const NOTES = 'left/'

/**
 * The name of the note with the last time at which any link was up. After a crash, that time stands in for the end of
 * the links.
 */
const LINKED = 'linked-until'

/** A node's state at the end of its last link. */
export interface Departure {
  /** The end of the link, in nanoseconds; undefined if unknown. */
  readonly ended?: bigint | undefined
  /** The peer's clock minus this node's, in nanoseconds. */
  readonly clockOffset?: bigint | undefined
  /** The node's last report, as received. */
  readonly report?: string | undefined
  /** The id of another node found at this node's address afterwards. */
  readonly replacedBy?: string | undefined
}

/** The durable record of how each node's last link ended, for the status of nodes that are away. */
export class Departures {
  readonly #store: Store
  readonly #departures = new Map<string, Departure>()

  constructor(store: Store) {
    this.#store = store
  }

  get(nodeId: string): Departure {
    return this.#departures.get(nodeId) ?? {}
  }

  get all(): Iterable<[nodeId: string, Departure]> {
    return this.#departures
  }

  /** Loads the records, and deletes those of nodes for which `isKnown` is false. */
  async load(isKnown: (nodeId: string) => boolean): Promise<void> {
    const gone: { name: string }[] = []
    for (const { name, value } of await this.#store.notes(NOTES)) {
      const nodeId = name.slice(NOTES.length)
      if (!isKnown(nodeId)) gone.push({ name })
      // A record made during loading is newer.
      else if (!this.#departures.has(nodeId)) this.#departures.set(nodeId, unpackDeparture(value))
    }
    if (gone.length > 0) await this.#store.saveNotes(gone)
  }

  /** Records that links are still up. */
  async noteLinked(now: bigint): Promise<void> {
    await this.#store.saveNotes([{ name: LINKED, value: pack([now]) }])
  }

  /**
   * Sets the end time of links that were still up when this node stopped or crashed.
   * @param linked each node with the start of its last link
   */
  async endAll(linked: readonly (readonly [nodeId: string, since: bigint])[]): Promise<void> {
    const note = (await this.#store.notes(LINKED)).find(({ name }) => name === LINKED)
    if (note === undefined) return
    const until = readStamp(readTuple(unpack(note.value), LINKED)[0], 'time')
    for (const [nodeId, since] of linked) {
      const { ended } = this.get(nodeId)
      if (ended !== undefined && ended >= since) continue
      await this.note(nodeId, { ended: until > since ? until : since })
    }
  }

  /** Updates a node's record. */
  async note(nodeId: string, news: Departure): Promise<void> {
    const departure = { ...this.get(nodeId), ...news }
    this.#departures.set(nodeId, departure)
    const { ended = null, clockOffset = null, report = null, replacedBy = null } = departure
    const value = pack([ended, clockOffset, report, replacedBy])
    await this.#store.saveNotes([{ name: `${NOTES}${nodeId}`, value }])
  }
}

function unpackDeparture(bytes: Uint8Array): Departure {
  const [ended, clockOffset, report, replacedBy] = readTuple(unpack(bytes), 'departure')
  return {
    ended: ended === null ? undefined : readStamp(ended, 'end'),
    clockOffset: clockOffset === null ? undefined : readStamp(clockOffset, 'offset'),
    report: report === null ? undefined : readText(report, 'report'),
    replacedBy: replacedBy === null ? undefined : readText(replacedBy, 'node id'),
  }
}
