import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { matches } from '../../core/path.ts'
import type { Merged } from '../../store/store.ts'
import { type Arrival, arrivalOf, takeBack } from '../stream/arrival.ts'
import { EntryCarrier } from '../protocol/carrier.ts'
import { Conflicts } from '../stream/conflicts.ts'
import { Following } from '../repair/following.ts'
import { WINDOW_BYTES } from '../protocol/greeting.ts'
import { HadEntries } from '../stream/had.ts'
import { Handover } from '../tombstones/handover.ts'
import { Incoming } from '../stream/incoming.ts'
import { KeptAcknowledgements } from '../stream/kept-acknowledgements.ts'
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
import { type Knows, Outgoing, type OutgoingLink } from '../stream/outgoing.ts'
import { Refused } from '../stream/refused.ts'
import type { Brought } from '../repair/repair.ts'
import { RepairMerges } from '../repair/merges.ts'
import { type RepairProgress, Repairs } from '../repair/repairs.ts'
import { hasAcknowledged, provesRewind, resumeOf } from '../protocol/epochs.ts'
import type { SessionLink } from './session-link.ts'
import type { Sharing } from '../protocol/sharing.ts'
import { NotShown } from '../stream/shown.ts'
import { ProgressReports } from './progress.ts'
import type { WithheldFromPeer } from '../tombstones/withheld-counts.ts'

const NOTHING_KNOWN: Knows = () => false

/**
 * What goes on between two nodes that know what they share: their streams of changes, alike both
 * ways, and the repair of keys that no checkpoint covers, driven by the node that opened the link.
 */
export class Session {
  readonly sharing: Sharing
  readonly #following: Following
  readonly #link: SessionLink
  readonly #peer: Hello
  readonly #ownEpoch: string
  readonly #repairs: Repairs
  readonly #handover: Handover
  /** Keys whose repair is done as far as entries go. */
  readonly #settling = new Set<string>()
  readonly #refused = new Refused()
  readonly #carrier: EntryCarrier
  readonly #contests: Conflicts
  readonly #merges: RepairMerges
  readonly #notShown = new NotShown()
  readonly #told: ProgressReports
  readonly #kept: KeptAcknowledgements
  /** Undefined before the peer has said how far it has this node's feed. */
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
    this.#told = new ProgressReports(link, peer, keys)
    this.#handover = new Handover(store, keys)
    this.#kept = new KeptAcknowledgements(store, peer)
    this.#contests = new Conflicts((contest) => link.conflict(contest))
    this.#carrier = new EntryCarrier(link, peer)
    this.#merges = new RepairMerges({
      ...{ store, sharing, peerId: peer.nodeId, refused: this.#refused, contests: this.#contests },
      ...{ leads: link.leads, precedence: link.precedence, staleKeys: this.#handover.staleKeys },
      known: () => this.#known,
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
      carrier: this.#carrier,
      failed: (error) => link.failed(error),
      merge: (brought, of) => this.#merge(brought, of),
      isSettled: ({ seq }, key) => hasAcknowledged(store, peer, key, seq),
      repaired: (key) => this.#repaired(key),
      // A peer that doubts nothing does not need this.
      had: async (found, key) => this.#handover.doubted.of(key) && this.#had?.places(found, key),
      progress: (progress) => this.#told.tellProgress(progress),
    })
    link.send(resume)
  }

  /** The shared keys, in the order by which both sides name them. */
  get keys(): readonly string[] {
    return this.sharing.keys
  }

  /** How many numbers of this node's feed the peer has yet to acknowledge, of whatever key they are. */
  get unacknowledged(): number {
    return this.#link.store.seq - (this.#outgoing?.acknowledged.latest ?? 0)
  }

  /** Up to where the peer has this node's changes of a shared key; undefined if only a repair can tell. */
  position(key: string): number | undefined {
    return this.#repairs.open.has(key) ? undefined : this.#outgoing?.position(key)
  }

  /** True of a change that the peer may have yet to get: by the stream, or by a repair. */
  isOwed(path: string, seq: number): boolean {
    const { sent } = this.sharing
    return sent.some((key) => matches(key, path) && seq > (this.position(key) ?? 0))
  }

  /** Which changes of this node the peer knows by now. */
  get #known(): Knows {
    const acknowledged = this.#outgoing?.known ?? NOTHING_KNOWN
    const open = this.unrepaired
    return (path, seq) => acknowledged(path, seq) && this.#had?.lacks(path, seq, open) !== true
  }

  /** True once the streams flow both ways. */
  get open(): boolean {
    return this.#outgoing !== undefined && this.#incoming !== undefined
  }

  get unrepaired(): readonly string[] {
    return [...this.#repairs.open]
  }

  /** How far the repair is, whichever side drives it. */
  get repairing(): RepairProgress | undefined {
    return this.#repairs.progress ?? this.#told.progress
  }

  /** What the peer withholds of this node's versions, until somebody decides there. */
  get unaccepted(): WithheldFromPeer {
    return this.#told.unaccepted
  }

  /** Shared keys under which what the peer has yet to take in may undo deletes, so that it asks people. */
  get doubted(): readonly string[] {
    return this.#handover.doubted.at(this.#outgoing?.acknowledged.latest ?? 0)
  }

  get refused(): Pick<Refused, 'count' | 'named'> {
    return this.#refused
  }

  /** Entries that wait until the peer takes larger ones, or other paths. */
  get waiting(): Pick<EntryCarrier, 'oversized' | 'unsupportedPaths'> {
    return this.#carrier
  }

  /** Takes a message; a promise if the next one has to wait for it. */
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
        return this.#answer(this.#repairs.answer(message))
      case 'compared':
      case 'entries':
      case 'pushed':
        return this.#repairs.answered(message)
      case 'repaired':
        return this.#repairs.done(this.#key(message))
      case 'settled':
        return this.#handover.staleKeys.end(this.#key(message), message.seq, message.stamp)
      case 'horizon':
        return this.#takeOver(message)
      case 'forget':
        return this.#link.forget(message.nodes)
      case 'withheld':
        return this.#told.hearWithheld(message)
      case 'progress':
        return this.#told.hearProgress(message, this.#key(message))
      default:
        throw skerryError('LINK_PROTOCOL', `'${message.kind}' is out of place`)
    }
  }

  /** There is something new in the store. */
  wake(): void {
    this.#outgoing?.wake()
  }

  /** Tells the peer of nodes that won't come back. */
  forget(nodes: Forget['nodes']): void {
    if (this.open && nodes.length > 0) this.#link.send({ kind: 'forget', nodes })
  }

  /**
   * True if the peer has each of these changes durably, or a newer one, and shows it.
   * @param seq the highest number of the changes
   */
  has(changes: ReadonlyMap<string, number>, seq: number): boolean {
    return this.#outgoing?.has(changes, seq) === true && !this.#notShown.hides(changes)
  }

  /** Has the peer acknowledge up to `seq` soon. */
  ask(seq: number): void {
    this.#outgoing?.ask(seq)
  }

  /** Keeps what was learnt meanwhile: called now and then, and at the end. A quiet link tells no mere progress. */
  async saveProgress(isQuiet = false): Promise<void> {
    this.#tellHorizons()
    if (!isQuiet) this.#outgoing?.reportProgress()
    if (this.#settle()) await this.#saveAcknowledged()
    await this.#told.tellWithheld()
  }

  /** Resolves once all that the peer sent is merged, or could not be. */
  async settled(): Promise<void> {
    await Promise.all([this.#incoming?.settled(), this.#merges.settled()])
  }

  close(reason: string): void {
    this.#repairs.close(reason)
    this.#outgoing?.close()
  }

  /** The peer says how far it has this node's feed. */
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
    await takeBack(store, this.#peer, { keys: this.keys, ownEpoch: this.#ownEpoch }, arrival)
    this.#had = new HadEntries(store, this.#peer, this.keys, arrival)
    this.#begin(arrival)
  }

  #begin({ known, staleKeys }: Arrival): void {
    const { store } = this.#link
    const floors = known.map((at) => at?.seq ?? store.seq)
    this.#outgoing = new Outgoing(store, this.#streamLink(), floors, this.#peer.window)
    for (const key of this.keys.filter((_, i) => known[i] === undefined)) this.#repairs.need(key)
    this.#outgoing.hear()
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
      peerEpoch: this.#peer.epoch,
      ...{ env: this.#link.env, first: this.#link.first },
      sharing: this.sharing,
      unrepaired: this.#repairs.open,
      isDoubted: () => this.doubted.length > 0,
      carrier: this.#carrier,
      send: (message) => this.#send(message),
      failed: (error) => this.#link.failed(error),
    }
  }

  /** The peer says where its stream starts. */
  #stream({ start, resumed, horizons, doubted }: Stream): void {
    const lengths = [resumed.length, horizons.length, doubted.length]
    if (this.#incoming !== undefined || lengths.some((length) => length !== this.keys.length)) {
      throw skerryError('LINK_PROTOCOL', 'stream does not fit the shared keys')
    }
    this.#handover.hear(horizons, doubted)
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
    // One frame may go over the window, because an entry may be larger than it.
    if (this.#bytesMerging > WINDOW_BYTES) throw skerryError('LINK_PROTOCOL', 'the window is full')
    this.#bytesMerging += bytes
    const { upTo } = message
    const entries = this.#refused.acceptable(message.entries, this.sharing.taken)
    const known = this.#known
    const doubted = (): string[] => {
      this.#tellHorizons()
      const paths = this.#merges.doubted(message, entries)
      return paths.filter((path) => !this.sharing.followsAt(path))
    }
    incoming
      .merge(entries, message, doubted)
      .then(async (merged) => {
        await this.#following.takeBeaten(merged)
        this.#bytesMerging -= bytes
        const paths = new Set(entries.map(({ path }) => path))
        this.#contests.report(merged, known, paths)
        this.#sendAgain(merged, known, entries)
        const aside = merged?.aside.filter((path) => paths.has(path)) ?? []
        this.#send({ kind: 'ack', upTo, seq: this.#link.store.seq, aside })
      })
      .catch((error: unknown) => this.#link.failed(error))
  }

  /**
   * What the peer offers is older than what it has acknowledged, or sent: a delete that it has collected since.
   * No stream would carry that to it again.
   */
  #sendAgain(merged: Merged | undefined, known: Knows, offered: readonly Entry[]): void {
    // Other frames may have been merged with this one; of what they offered the peer knew more, or less.
    const mine = new Set(offered)
    const forgotten = (merged?.beaten ?? []).filter(
      ({ entry, by: { seq, from } }) =>
        mine.has(entry) && (known(entry.path, seq) || from === this.#peer.nodeId),
    )
    if (forgotten.length > 0) this.#outgoing?.again(forgotten.map(({ entry }) => entry.path))
  }

  #acknowledge({ upTo, seq, aside }: Ack): void {
    if (this.#outgoing === undefined) return
    this.#outgoing.acknowledge(upTo, seq)
    this.#notShown.note(aside, Math.max(upTo, this.#outgoing.reached))
    this.#link.acknowledged()
  }

  /** What a repair brings was decided against horizons of which the peer is told first. */
  #merge(brought: Brought, key: string): Promise<void> {
    this.#tellHorizons()
    return this.#merges.merge(brought, key)
  }

  /** Sends an answer when it is ready. */
  #answer(answer: Promise<Message>): void {
    answer
      .then(async (message) => {
        const brought = message.kind === 'entries' && this.#carrier.bring(message.entries)
        const release = brought && (await brought)
        this.#send(message)
        if (release) release()
      })
      .catch((error: unknown) => this.#link.failed(error))
  }

  /** Both sides hold the same under the key, and this one takes the peer's horizon over. */
  async #repaired(key: string): Promise<void> {
    this.#told.repaired(key)
    if (this.#repairs.open.has(key)) await this.#settleHorizon(key)
    else await this.#incoming?.repaired(key)
  }

  /** The peer has forgotten deletes that this node may lack. */
  async #takeOver(raised: HorizonRaised): Promise<void> {
    const key = this.#key(raised)
    if (this.#incoming === undefined) throw skerryError('LINK_PROTOCOL', 'horizon before stream')
    this.#handover.raise(raised)
    // What a repair is yet to bring is older than that, and wanted.
    if (!this.#repairs.open.has(key) || this.#settling.has(key)) await this.#settleHorizon(key)
  }

  /** Takes the peer's horizon over, and says from where on what is merged here was held against it. */
  async #settleHorizon(key: string): Promise<void> {
    const { store } = this.#link
    this.#settling.add(key)
    const stamp = this.#handover.take(key)
    // Deletes of a peer that nothing is taken from are its own affair.
    const isTaken = this.sharing.taken.includes(key)
    if (stamp > 0n && isTaken) await store.raiseHorizons([{ key, stamp }])
    // What any link had read before that is merged by then, too.
    await this.#incoming?.repaired(key)
    await this.settled()
    await this.#saveAcknowledged([key])
    this.#handover.doubted.end(key, store.seq)
    this.#send({ kind: 'settled', key: this.keys.indexOf(key), seq: store.seq, stamp })
    await this.#told.tellWithheld()
  }

  /** Sends a message, after word of horizons that rose: with it the peer takes in what comes later. */
  #send(message: Message): number {
    this.#tellHorizons()
    return this.#link.send(message)
  }

  #tellHorizons(): void {
    if (this.#outgoing === undefined) return
    const due = this.#handover.due((key) => this.position(key))
    for (const raised of due) this.#link.send({ kind: 'horizon', ...raised })
  }

  /** Looks which acknowledgements are settled by now; true if there is something to keep. */
  #settle(): boolean {
    const acknowledged = this.#outgoing?.acknowledged
    if (acknowledged === undefined || this.#incoming === undefined) return false
    if (this.#repairs.idle && this.#merges.idle) acknowledged.settle(this.#incoming.merged)
    return this.#kept.lacks(acknowledged)
  }

  async #saveAcknowledged(also: readonly string[] = []): Promise<void> {
    const acknowledged = this.#outgoing?.acknowledged
    if (acknowledged === undefined) return
    const keys = this.keys.filter((key) => !this.#repairs.open.has(key) || also.includes(key))
    await this.#kept.save(acknowledged, keys)
  }

  /** @throws SKERRY_LINK_PROTOCOL if there is no such shared key */
  #key({ key }: Pick<Compare, 'key'>): string {
    const name = this.keys[key]
    if (name === undefined) throw skerryError('LINK_PROTOCOL', 'there is no such shared key')
    return name
  }
}
