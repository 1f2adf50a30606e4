import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { matches } from '../../core/path.ts'
import type { Merged } from '../../store/store.ts'
import { type Arrival, arrivalOf, lowerAcknowledgements } from '../stream/arrival.ts'
import { EntryCarrier } from '../protocol/carrier.ts'
import { Conflicts } from '../stream/conflicts.ts'
import { Following } from '../repair/following.ts'
import { WINDOW_BYTES } from '../protocol/greeting.ts'
import { HadEntries } from '../stream/had.ts'
import { Handover } from '../tombstones/handover.ts'
import { Incoming } from '../stream/incoming.ts'
import { SavedAcknowledgements } from '../stream/acknowledged.ts'
import type {
  Ack,
  Changes,
  Compare,
  Forget,
  Hello,
  HorizonRaised,
  Message,
  Resume,
  Stream,
} from '../protocol/messages.ts'
import { type HasSeen, Outgoing, type OutgoingLink } from '../stream/outgoing.ts'
import { Refused } from '../stream/refused.ts'
import type { RepairEntries } from '../repair/repair.ts'
import { RepairMerges } from '../repair/merges.ts'
import { type RepairProgress, Repairs } from '../repair/repairs.ts'
import { hasAcknowledged, provesRewind, resumeOf } from '../protocol/epochs.ts'
import type { SessionLink } from './session-link.ts'
import type { Sharing } from '../protocol/sharing.ts'
import { HiddenChanges } from '../stream/hidden.ts'
import { ProgressReports } from './progress.ts'

const NOTHING_SEEN: HasSeen = () => false

/**
 * Replication over one link: a stream of changes in each direction, and the repair of keys without a usable
 * checkpoint. The node that opened the link drives repairs.
 */
export class Session {
  readonly sharing: Sharing
  readonly refused = new Refused()
  readonly carrier: EntryCarrier
  readonly reports: ProgressReports
  readonly #following: Following
  readonly #link: SessionLink
  readonly #peer: Hello
  readonly #ownEpoch: string
  readonly #repairs: Repairs
  readonly #handover: Handover
  /** Keys whose repair has exchanged all entries, and has only the GC horizon left to adopt. */
  readonly #settling = new Set<string>()
  readonly #conflicts: Conflicts
  readonly #merges: RepairMerges
  readonly #hidden = new HiddenChanges()
  readonly #savedAcks: SavedAcknowledgements
  /** Undefined until the peer's `resume` arrives. */
  #had: HadEntries | undefined
  #outgoing: Outgoing | undefined
  #incoming: Incoming | undefined
  #bytesMerging = 0

  constructor(link: SessionLink, peer: Hello, sharing: Sharing) {
    this.#link = link
    this.#peer = peer
    this.sharing = sharing
    const { keys } = sharing
    this.#following = new Following(link.store, peer.nodeId, sharing)
    this.#ownEpoch = link.store.epoch
    const { store, env, repairIntervalMs } = link
    const resume = resumeOf(store, peer, keys)
    this.reports = new ProgressReports(link, peer, keys)
    this.#handover = new Handover(store, keys)
    this.#savedAcks = new SavedAcknowledgements(store, peer)
    this.#conflicts = new Conflicts((conflict) => link.conflict(conflict))
    this.carrier = new EntryCarrier(link, peer)
    this.#merges = new RepairMerges({
      ...{ store, sharing, peerId: peer.nodeId, refused: this.refused, conflicts: this.#conflicts },
      ...{ leads: link.leads, precedence: link.precedence, staleKeys: this.#handover.staleKeys },
      known: () => this.#peerHasSeen,
      resumes: (key) => resume.positions[keys.indexOf(key)] !== undefined,
      saw: (seq) => this.#incoming!.saw(seq),
    })
    this.#repairs = new Repairs({
      store,
      env,
      sharing,
      following: this.#following,
      ...{ intervalMs: repairIntervalMs, peer, first: link.first },
      send: (message) => this.#send(message),
      carrier: this.carrier,
      failed: (error) => link.failed(error),
      merge: (received, of) => this.#merge(received, of),
      isSettled: ({ seq }, key) => hasAcknowledged(store, peer, key, seq),
      repaired: (key) => this.#repaired(key),
      // Needed only if the peer treats this node as stale.
      had: async (found, key) => this.#handover.doubted.of(key) && this.#had?.places(found, key),
      progress: (progress) => this.reports.sendProgress(progress),
    })
    link.send(resume)
  }

  /** The shared keys; messages refer to them by index. */
  get keys(): readonly string[] {
    return this.sharing.keys
  }

  /** Sequence numbers of this node's feed not yet acknowledged, over all keys. */
  get unacknowledged(): number {
    return this.#link.store.seq - (this.#outgoing?.acknowledged.latest ?? 0)
  }

  /** The peer's acknowledged position for a key; undefined until the key is repaired. */
  position(key: string): number | undefined {
    return this.#repairs.open.has(key) ? undefined : this.#outgoing?.position(key)
  }

  /** True if the peer may still need the change, by stream or repair. */
  isOwed(path: string, seq: number): boolean {
    const { sent } = this.sharing
    return sent.some((key) => matches(key, path) && seq > (this.position(key) ?? 0))
  }

  /** A snapshot of which local changes the peer has seen. */
  get #peerHasSeen(): HasSeen {
    const acknowledged = this.#outgoing?.known ?? NOTHING_SEEN
    const open = this.unrepaired
    return (path, seq) => acknowledged(path, seq) && this.#had?.lacks(path, seq, open) !== true
  }

  /** True once both streams have started. */
  get open(): boolean {
    return this.#outgoing !== undefined && this.#incoming !== undefined
  }

  get unrepaired(): readonly string[] {
    return [...this.#repairs.open]
  }

  /** Progress of the repair, whichever side drives it. */
  get repairing(): RepairProgress | undefined {
    return this.#repairs.progress ?? this.reports.progress
  }

  /** Keys for which the peer treats this node as stale, and withholds versions that may undo deletes. */
  get doubted(): readonly string[] {
    return this.#handover.doubted.at(this.#outgoing?.acknowledged.latest ?? 0)
  }

  /** Handles a message; returns a promise if the next one must wait. */
  handle(message: Message, bytes: number): Promise<void> | void {
    switch (message.kind) {
      case 'resume':
        return this.#resume(message)
      case 'stream':
        return this.#stream(message)
      case 'changes':
        return this.#changes(message, bytes)
      case 'ack':
        return this.#acknowledge(message)
      case 'compare':
      case 'copy':
      case 'items':
      case 'push':
        return this.#sendAnswer(this.#repairs.answer(message))
      case 'compared':
      case 'entries':
      case 'pushed':
        return this.#repairs.answered(message)
      case 'repaired':
        return this.#repairs.done(this.#key(message))
      case 'settled':
        return this.#handover.staleKeys.end(this.#key(message), message.seq, message.stamp)
      case 'horizon':
        return this.#horizonRaised(message)
      case 'forget':
        return this.#link.forget(message.nodes)
      case 'withheld':
        return this.reports.receiveWithheld(message)
      case 'progress':
        return this.reports.receiveProgress(message, this.#key(message))
      default:
        throw skerryError('LINK_PROTOCOL', `'${message.kind}' is out of place`)
    }
  }

  /** Signals new changes in the store. */
  wake(): void {
    this.#outgoing?.wake()
  }

  /** Sends the list of forgotten nodes. */
  forget(nodes: Forget['nodes']): void {
    if (this.open && nodes.length > 0) this.#link.send({ kind: 'forget', nodes })
  }

  /**
   * True if these changes, or newer ones, are durable and visible at the peer.
   * @param seq their highest sequence number
   */
  has(changes: ReadonlyMap<string, number>, seq: number): boolean {
    return this.#outgoing?.has(changes, seq) === true && !this.#hidden.hides(changes)
  }

  /** Requests a prompt acknowledgement up to `seq`. */
  ask(seq: number): void {
    this.#outgoing?.ask(seq)
  }

  /** Saves acknowledgements, periodically and at close. With `isQuiet`, sends no frame that only moves the position. */
  async saveProgress(isQuiet = false): Promise<void> {
    this.#sendHorizons()
    if (!isQuiet) this.#outgoing?.reportProgress()
    if (this.#settle()) await this.#saveAcknowledged()
    await this.reports.sendWithheld()
  }

  /** Resolves once the merges of all received changes have finished or failed. */
  async settled(): Promise<void> {
    await Promise.all([this.#incoming?.settled(), this.#merges.settled()])
  }

  close(reason: string): void {
    this.#repairs.close(reason)
    this.#outgoing?.close()
  }

  /** Starts the outgoing stream from the peer's checkpoints, or a new epoch if they prove a rollback here. */
  async #resume(resume: Resume): Promise<void> {
    const { store } = this.#link
    const { positions, seen } = resume
    if (this.#outgoing !== undefined || positions.length !== this.keys.length) {
      throw skerryError('LINK_PROTOCOL', 'resume does not fit the shared keys')
    }
    if ([...positions, seen].some((at) => provesRewind(store, at))) {
      await store.renewEpoch()
      return this.#link.renewed()
    }
    const { forgotten } = this.#link
    const arrival = arrivalOf(store, this.#peer, { keys: this.keys, forgotten }, positions)
    await lowerAcknowledgements(
      store,
      this.#peer,
      { keys: this.keys, ownEpoch: this.#ownEpoch },
      arrival,
    )
    this.#had = new HadEntries(store, this.#peer, this.keys, arrival)
    this.#begin(arrival)
  }

  #begin({ known, staleKeys }: Arrival): void {
    const { store } = this.#link
    const floors = known.map((at) => at?.seq ?? store.seq)
    this.#outgoing = new Outgoing(store, this.#streamLink(), floors, this.#peer.window)
    for (const key of this.keys.filter((_, i) => known[i] === undefined)) this.#repairs.need(key)
    this.#outgoing.recordAcks()
    const resumed = known.map((at) => at !== undefined)
    const horizons = this.#handover.begin(resumed, staleKeys)
    const doubted = staleKeys.map((staleness) => staleness !== undefined)
    this.#link.send({ kind: 'stream', start: this.#outgoing.start, resumed, horizons, doubted })
    this.#outgoing.wake()
    this.#beginRepairs()
  }

  #streamLink(): OutgoingLink {
    return {
      peerId: this.#peer.nodeId,
      peerRun: this.#peer.run,
      ...{ env: this.#link.env, first: this.#link.first },
      sharing: this.sharing,
      unrepaired: this.#repairs.open,
      isDoubted: () => this.doubted.length > 0,
      carrier: this.carrier,
      send: (message) => this.#send(message),
      failed: (error) => this.#link.failed(error),
    }
  }

  /** Starts the incoming stream. */
  #stream({ start, resumed, horizons, doubted }: Stream): void {
    const lengths = [resumed.length, horizons.length, doubted.length]
    if (this.#incoming !== undefined || lengths.some((length) => length !== this.keys.length)) {
      throw skerryError('LINK_PROTOCOL', 'stream does not fit the shared keys')
    }
    this.#handover.receive(horizons, doubted)
    const fresh = this.keys.filter((_, i) => !resumed[i])
    for (const key of fresh) this.#repairs.need(key)
    const { nodeId, epoch, run } = this.#peer
    const stream = { at: { epoch, run }, ownEpoch: this.#ownEpoch, start, repairing: fresh }
    this.#incoming = new Incoming(this.#link.store, nodeId, this.keys, stream)
    this.#beginRepairs()
  }

  #beginRepairs(): void {
    if (!this.open) return
    this.#link.opened()
    if (this.#link.dialed) this.#repairs.drive()
  }

  #changes(message: Changes, bytes: number): void {
    const incoming = this.#incoming
    if (incoming === undefined || !incoming.follows(message)) {
      throw skerryError('LINK_PROTOCOL', 'changes do not follow on those before')
    }
    // One frame may exceed the window, since a single entry may be larger than the window.
    if (this.#bytesMerging > WINDOW_BYTES) throw skerryError('LINK_PROTOCOL', 'the window is full')
    this.#bytesMerging += bytes
    const { upTo } = message
    const entries = this.refused.acceptable(message.entries, this.sharing.taken)
    const known = this.#peerHasSeen
    const doubted = (): string[] => {
      this.#sendHorizons()
      const paths = this.#merges.doubted(message, entries)
      return paths.filter((path) => !this.sharing.followsAt(path))
    }
    incoming
      .merge(entries, message, doubted)
      .then(async (merged) => {
        await this.#following.takeBeaten(merged)
        this.#bytesMerging -= bytes
        const paths = new Set(entries.map(({ path }) => path))
        this.#conflicts.report(merged, known, paths)
        this.#resendNewer(merged, known, entries)
        const aside = merged?.aside.filter((path) => paths.has(path)) ?? []
        this.#send({ kind: 'ack', upTo, seq: this.#link.store.seq, aside })
      })
      .catch((error: unknown) => this.#link.failed(error))
  }

  /**
   * Resends a version if the peer once had it and now offers an older one, as after collecting a tombstone. The stream
   * alone would not repeat that version.
   */
  #resendNewer(merged: Merged | undefined, known: HasSeen, offered: readonly Entry[]): void {
    // Ignore other frames merged with this one: `known` applies only to this frame.
    const mine = new Set(offered)
    const forgotten = (merged?.beaten ?? []).filter(
      ({ entry, by: { seq, from } }) =>
        mine.has(entry) && (known(entry.path, seq) || from === this.#peer.nodeId),
    )
    if (forgotten.length > 0) this.#outgoing?.resend(forgotten.map(({ entry }) => entry.path))
  }

  #acknowledge({ upTo, seq, aside }: Ack): void {
    if (this.#outgoing === undefined) return
    this.#outgoing.acknowledge(upTo, seq)
    this.#hidden.note(aside, Math.max(upTo, this.#outgoing.reached))
    this.#link.acknowledged()
  }

  /** Merges entries from a repair, after sending the GC horizons that they are checked against. */
  #merge(received: RepairEntries, key: string): Promise<void> {
    this.#sendHorizons()
    return this.#merges.merge(received, key)
  }

  /** Sends the response to a repair request, after uploading its large data. */
  #sendAnswer(answer: Promise<Message>): void {
    answer
      .then(async (message) => {
        const uploaded = message.kind === 'entries' && this.carrier.upload(message.entries)
        const release = uploaded && (await uploaded)
        this.#send(message)
        if (release) release()
      })
      .catch((error: unknown) => this.#link.failed(error))
  }

  /** Finishes a key's repair; the first one also adopts the peer's GC horizon. */
  async #repaired(key: string): Promise<void> {
    this.reports.repaired(key)
    if (this.#repairs.open.has(key)) await this.#settleHorizon(key)
    else await this.#incoming?.repaired(key)
  }

  /** Handles a raised GC horizon: the peer collected tombstones that this node may lack. */
  async #horizonRaised(raised: HorizonRaised): Promise<void> {
    const key = this.#key(raised)
    if (this.#incoming === undefined) throw skerryError('LINK_PROTOCOL', 'horizon before stream')
    this.#handover.raise(raised)
    // Wait for a running repair, whose older entries must not be withheld.
    if (!this.#repairs.open.has(key) || this.#settling.has(key)) await this.#settleHorizon(key)
  }

  /** Adopts the peer's GC horizon, and reports the sequence number from which merges respect it. */
  async #settleHorizon(key: string): Promise<void> {
    const { store } = this.#link
    this.#settling.add(key)
    const stamp = this.#handover.take(key)
    // The peer's deletes don't matter for a key that is only sent to it.
    const isTaken = this.sharing.taken.includes(key)
    if (stamp > 0n && isTaken) await store.raiseHorizons([{ key, stamp }])
    // This save also waits for the merges that any link queued earlier.
    await this.#incoming?.repaired(key)
    await this.settled()
    await this.#saveAcknowledged([key])
    this.#handover.doubted.end(key, store.seq)
    this.#send({ kind: 'settled', key: this.keys.indexOf(key), seq: store.seq, stamp })
    await this.reports.sendWithheld()
  }

  /** Sends a message, preceded by any raised GC horizons, which the peer must apply first. */
  #send(message: Message): number {
    this.#sendHorizons()
    return this.#link.send(message)
  }

  #sendHorizons(): void {
    if (this.#outgoing === undefined) return
    const due = this.#handover.due((key) => this.position(key))
    for (const raised of due) this.#link.send({ kind: 'horizon', ...raised })
  }

  /** Advances the settled position (see `Acknowledged`); true if there are acknowledgements to save. */
  #settle(): boolean {
    const acknowledged = this.#outgoing?.acknowledged
    if (acknowledged === undefined || this.#incoming === undefined) return false
    if (this.#repairs.idle && this.#merges.idle) acknowledged.settle(this.#incoming.merged)
    return this.#savedAcks.lacks(acknowledged)
  }

  async #saveAcknowledged(also: readonly string[] = []): Promise<void> {
    const acknowledged = this.#outgoing?.acknowledged
    if (acknowledged === undefined) return
    const keys = this.keys.filter((key) => !this.#repairs.open.has(key) || also.includes(key))
    await this.#savedAcks.save(acknowledged, keys)
  }

  /** @throws SKERRY_LINK_PROTOCOL if there is no such shared key */
  #key({ key }: Pick<Compare, 'key'>): string {
    const name = this.keys[key]
    if (name === undefined) throw skerryError('LINK_PROTOCOL', 'there is no such shared key')
    return name
  }
}
