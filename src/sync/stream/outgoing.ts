import { sizeOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { matches } from '../../core/path.ts'
import { wholeOrigin } from '../../core/members/entries.ts'
import type { FeedPage, SequencedEntry, Store } from '../../store/store.ts'
import { Acknowledged } from './acknowledged.ts'
import type { EntryCarrier } from '../protocol/carrier.ts'
import type { Changes } from '../protocol/messages.ts'
import { type Passed, PassedEntries } from './passed.ts'
import type { Sharing } from '../protocol/sharing.ts'
import { SendWindow } from '../protocol/window.ts'
import { type LanePage, Lanes, MAX_FRAME_CHARACTERS, MAX_FRAME_ENTRIES } from './lanes.ts'

/** A backlog of no more changes than this is not worth overtaking. */
const SHORT_BACKLOG = 16

/** The least window of a stream with `first` keys: their changes can't overtake frames on the way. */
const LEAST_WINDOW_BYTES = 64 * 1024

/** The most paths that wait to be sent once more; what is beyond that is left to the next repair. */
const MAX_AGAIN = 1000

/** What the stream needs of its link. */
export interface OutgoingLink {
  readonly peerId: string
  readonly peerEpoch?: string
  readonly env: Env
  /** Keys whose changes overtake a backlog. */
  readonly first: readonly string[]
  readonly sharing: Sharing
  /** Shared keys of which the peer may lack what this stream did not bring. */
  readonly unrepaired: ReadonlySet<string>
  /** True while the peer doubts what it is offered, by where in the feed that stands. */
  isDoubted(): boolean
  /** Sends the frame; returns its size in bytes. */
  send(message: Changes): number
  readonly carrier: EntryCarrier
  failed(error: unknown): void
}

/** True of a change, by its path and number, that a peer knew when that was asked. */
export type Knows = (path: string, seq: number) => boolean

/** A frame that the peer has yet to acknowledge. */
interface SentFrame {
  readonly upTo: number
  /** Up to where the peer then has the feed, but for what the stream went past. */
  readonly reached: number
  readonly complete: number
  readonly bytes: number
  /** Versions in it at whose paths the stream had gone past one. */
  readonly late: readonly Passed[]
  readonly ahead: LanePage | undefined
  /** The time of sending, if the frame filled the window: only those tell the speed of the line. */
  readonly filledMs: number | undefined
}

/**
 * The stream of this store's changes to one peer: catching up and live are the same loop, woken by
 * commits and by acknowledgements. At most a window of bytes travels unacknowledged.
 */
export class Outgoing {
  readonly #store: Store
  readonly #link: OutgoingLink
  readonly #window: SendWindow
  readonly #lanes: Lanes
  /** For each shared key, up to where the peer has it already. */
  readonly #floors: ReadonlyMap<string, number>
  /** Where the store's feed ended as the link began: what is older may be deleted elsewhere. */
  readonly #began: number
  /** Everything up to here was looked at. */
  #cursor: number
  /** Everything up to here was sent, or need not be. */
  #sent: number
  /** What the peer has acknowledged. */
  readonly acknowledged: Acknowledged
  /** Up to where somebody waits for the peer's word. */
  #asked = 0
  /** Paths whose newest version the peer once had, and lacks. */
  readonly #again = new Set<string>()
  /**
   * Up to here the stream has brought the newest change of every path, or a newer one. What was read of the feed
   * may have left out a change because a newer one of its path comes later, so this is only where the feed ended.
   */
  #complete: number
  /** The same, of what was sent. */
  #completeSent: number
  /** The same, of what the peer has acknowledged. */
  #completeThere: number
  #reachedThere = 0
  /** Frames not yet acknowledged, oldest first. */
  #inFlight: SentFrame[] = []
  readonly #passed = new PassedEntries()
  #sendingLarge = false
  /** Called once there is room in the window, or the link has ended. */
  #roomy: (() => void)[] = []
  #bytesInFlight = 0
  #pumping = false
  #closed = false

  /** @param floors where the stream of each shared key begins; the lowest is its start */
  constructor(store: Store, link: OutgoingLink, floors: readonly number[], window: number) {
    this.#store = store
    this.#link = link
    this.#floors = new Map(link.sharing.keys.map((key, i) => [key, floors[i]!]))
    this.#began = store.seq
    this.#window = new SendWindow(link.first.length > 0 ? LEAST_WINDOW_BYTES : window, window)
    this.#lanes = new Lanes(store, link.first, (change) => this.#mayOvertake(change))
    this.#cursor = Math.min(...floors, store.seq)
    this.#sent = this.#cursor
    this.acknowledged = new Acknowledged(this.#cursor)
    this.#complete = this.#cursor === store.seq ? this.#cursor : 0
    this.#completeSent = this.#complete
    this.#completeThere = this.#complete
  }

  /** Where the stream begins. */
  get start(): number {
    return this.#sent
  }

  /** The newest change that the peer has acknowledged, also beyond the stream's position. */
  get reached(): number {
    return Math.max(this.#reachedThere, this.#lanes.reached)
  }

  /** Sends what there is to send. Called after each commit. */
  wake(): void {
    if (this.#pumping || this.#closed) return
    this.#pump().catch((error: unknown) => this.#link.failed(error))
  }

  /** The peer, whose own newest change is number `seq`, has made everything up to `upTo` durable. */
  acknowledge(upTo: number, seq: number): void {
    while (this.#inFlight[0] !== undefined && this.#inFlight[0].upTo <= upTo) {
      const frame = this.#inFlight.shift()!
      this.#bytesInFlight -= frame.bytes
      this.#completeThere = frame.complete
      this.#reachedThere = Math.max(frame.reached, this.#reachedThere)
      this.#passed.acknowledged(frame.late)
      if (frame.ahead) this.#lanes.acknowledge(frame.ahead)
      if (frame.filledMs) this.#window.adapt(this.#link.env.monotonicMs() - frame.filledMs)
      // Frames that don't move the stream end where others do; each is acknowledged by itself.
      if (frame.upTo === upTo) break
    }
    this.#tellRoomy()
    this.acknowledged.note(Math.min(upTo, this.#sent), seq)
    this.hear()
    this.#answerAsked()
    this.wake()
  }

  /** Has what the peer says that it has count at once: what this node stamps anew, it may find out at any moment. */
  hear(): void {
    const { peerId: peer, peerEpoch, sharing, unrepaired } = this.#link
    sharing.sent.forEach((key) => {
      const after = unrepaired.has(key) ? this.#floorOf(key) : 0
      this.#store.hear({ peer, peerEpoch, key, after, upTo: this.acknowledged.latest })
    })
  }

  /** Tells whether the peer has acknowledged a change by now, whatever comes later. */
  get known(): Knows {
    const upTo = Math.max(this.#reachedThere, this.acknowledged.latest)
    const lacking = this.#passed.lackingNow
    const { sharing, carrier } = this.#link
    const carries = (path: string) => sharing.sends(path) && carrier.takes(path)
    const ahead = this.#lanes.acknowledgedNow
    return (path, seq) =>
      (seq <= upTo || seq <= ahead(path)) && seq > (lacking.get(path) ?? 0) && carries(path)
  }

  /** Up to where the peer has made this store's changes of a shared key durable. */
  position(key: string): number {
    return Math.max(this.#floorOf(key), this.acknowledged.latest)
  }

  /**
   * True if the peer has acknowledged each of these changes, or a newer one of its path.
   * @param seq the highest number of the changes
   */
  has(changes: ReadonlyMap<string, number>, seq: number): boolean {
    if (seq > this.#completeThere) return false
    // What another link or a repair brought, this stream did not carry, and knows nothing of.
    for (const [path, number] of changes) {
      if (!this.#link.carrier.takes(path)) return false
      if (!this.#lacks(path, number) || this.#passed.lacks(path, number)) return false
    }
    return true
  }

  /** Has the peer acknowledge up to `seq` soon, even if nothing that it shares has changed. */
  ask(seq: number): void {
    this.#asked = Math.max(this.#asked, seq)
    this.#answerAsked()
  }

  /**
   * Sends the newest versions of these paths once more: the peer has acknowledged or sent them, and offers older
   * ones all the same, so it has forgotten them.
   */
  again(paths: readonly string[]): void {
    const sent = paths.filter((path) => this.#link.sharing.sends(path))
    for (const path of sent) if (this.#again.size < MAX_AGAIN) this.#again.add(path)
    this.wake()
  }

  /** Tells the peer of progress through changes that it does not share, so that its checkpoint moves. */
  reportProgress(): void {
    const isBehind = this.#cursor > this.#sent && this.#passed.isEmpty
    if (isBehind && this.#inFlight.length === 0) this.#send([], this.#cursor)
  }

  close(): void {
    this.#closed = true
    this.#tellRoomy()
  }

  #answerAsked(): void {
    if (this.#completeSent >= this.#asked || this.#complete < this.#asked) return
    if (this.#inFlight.length === 0) this.#send([], this.#cursor)
  }

  #hasWork(): boolean {
    const behind = this.#cursor < this.#store.seq || this.#again.size > 0
    return behind && !this.#closed && this.#hasRoom && !this.#mustWait
  }

  get #hasRoom(): boolean {
    return this.#bytesInFlight < this.#window.bytes
  }

  /** Changes that overtake a large entry keep its place in the feed, and a peer that doubts goes by this. */
  get #mustWait(): boolean {
    return this.#passed.isFull || (!this.#passed.isEmpty && this.#link.isDoubted())
  }

  #tellRoomy(): void {
    if (!this.#hasRoom && !this.#closed) return
    for (const tell of this.#roomy.splice(0)) tell()
  }

  async #room(): Promise<void> {
    while (!this.#hasRoom && !this.#closed) {
      await new Promise<void>((resolve) => this.#roomy.push(resolve))
    }
  }

  async #pump(): Promise<void> {
    this.#pumping = true
    try {
      while (this.#hasWork()) {
        if (this.#again.size > 0) await this.#sendAgain()
        if (this.#closed || this.#cursor >= this.#store.seq) continue
        if (this.#isOvertaken && (await this.#sendAhead())) continue
        const page = await this.#store.changesAfter(this.#cursor, MAX_FRAME_ENTRIES)
        if (this.#closed) return
        this.#sendPage(page)
      }
      this.#answerAsked()
    } finally {
      this.#pumping = false
    }
  }

  /** A peer that doubts judges changes by the stream's position, so none may go ahead of that. */
  get #isOvertaken(): boolean {
    const backlog = this.#store.seq - this.#cursor
    return this.#link.first.length > 0 && backlog > SHORT_BACKLOG && !this.#link.isDoubted()
  }

  #mayOvertake({ entry, from, seq }: SequencedEntry): boolean {
    const { peerId, carrier } = this.#link
    const isDue = from !== peerId && this.#lacks(entry.path, seq)
    return isDue && carrier.fits(entry) && !carrier.isLarge(entry)
  }

  /** Sends a frame of the first keys ahead of the stream; false if it is the stream's turn. */
  async #sendAhead(): Promise<boolean> {
    const page = await this.#lanes.next(this.#cursor)
    if (!this.#hasWork()) return true
    if (page === undefined || !this.#isOvertaken) return false
    this.#lanes.sent(page)
    this.#sendPlaced(page.changes, this.#sent, page)
    return true
  }

  /** A frame of what is due once more, which moves the stream no further. */
  async #sendAgain(): Promise<void> {
    const again: SequencedEntry[] = []
    let characters = 0
    for (const path of this.#again) {
      if (again.length === MAX_FRAME_ENTRIES || characters > MAX_FRAME_CHARACTERS) break
      this.#again.delete(path)
      const placed = await this.#store.placed(path)
      if (placed === undefined || this.#goesBeside(placed)) continue
      again.push(placed)
      characters += sizeOf(placed.entry)
    }
    if (again.length > 0 && !this.#closed) this.#send(again, this.#sent)
  }

  /** True if the entry is too large for the stream, which goes past it. */
  #goesBeside({ entry, seq }: SequencedEntry): boolean {
    const { carrier } = this.#link
    if (!carrier.fits(entry)) {
      if (carrier.takes(entry.path)) this.#passed.leaveOut(entry.path, seq)
      return true
    }
    if (!carrier.isLarge(entry)) return false
    this.#passed.add(entry.path, seq)
    this.#sendLarge().catch((error: unknown) => this.#link.failed(error))
    return true
  }

  /** Sends what the stream went past, one after the other. */
  async #sendLarge(): Promise<void> {
    if (this.#sendingLarge) return
    this.#sendingLarge = true
    try {
      for (let next = this.#passed.next; next !== undefined; next = this.#passed.next) {
        const [path, seq] = next
        const placed = await this.#store.placed(path)
        if (placed?.seq === seq) await this.#sendBeside(placed)
        if (this.#closed) return
        // A newer version is on its way through the feed.
        this.#passed.drop(path, seq)
      }
    } finally {
      this.#sendingLarge = false
    }
    this.wake()
  }

  async #sendBeside(placed: SequencedEntry): Promise<void> {
    const { path } = placed.entry
    const release = await this.#link.carrier.bring([placed.entry])
    try {
      await this.#room()
      const newest = await this.#store.placed(path)
      if (this.#closed || !this.#passed.isDue(path)) return
      // While a large value is written again and again, each version that was begun is of use.
      const isOfUse = newest?.seq === placed.seq || (newest && this.#isForPeer(newest))
      if (!isOfUse) return
      this.#passed.drop(path, placed.seq)
      this.#sendPlaced([placed], this.#cursor)
    } finally {
      release?.()
    }
  }

  #sendPage({ changes, upTo }: FeedPage): void {
    const entries = new Map<string, SequencedEntry>()
    let characters = 0
    let end = upTo
    let hasSkipped = false
    for (const change of changes) {
      const { seq, entry, from } = change
      if (characters > MAX_FRAME_CHARACTERS) {
        this.#sendPlaced([...entries.values()], this.#cursor)
        entries.clear()
        characters = 0
      }
      if (this.#mustWait) {
        end = this.#cursor
        break
      }
      this.#cursor = seq
      this.#passed.replaced(entry.path)
      if (from === this.#link.peerId || !this.#lacks(entry.path, seq)) continue
      const wentAhead = this.#lanes.hasSent(change) && !this.#passed.lacks(entry.path, 0)
      hasSkipped ||= wentAhead
      if (wentAhead || this.#goesBeside(change)) {
        entries.delete(entry.path)
        continue
      }
      // Of two changes of a path the later one is enough; it also keeps the place of the later.
      entries.delete(entry.path)
      entries.set(entry.path, change)
      characters += sizeOf(entry)
    }
    this.#cursor = end
    if (end === this.#store.seq) this.#complete = end
    if (entries.size > 0 || hasSkipped) this.#sendPlaced([...entries.values()], end)
  }

  #isForPeer({ entry, from }: SequencedEntry): boolean {
    return from !== this.#link.peerId && this.#link.carrier.isLarge(entry)
  }

  #sendPlaced(placed: readonly SequencedEntry[], upTo: number, ahead?: LanePage): void {
    const heard = placed.flatMap((each, place) => (this.#isHeard(each) ? [place] : []))
    this.#send(placed, upTo, heard, ahead)
  }

  /** True of a write of this node, from before the link, that somebody has: it may have been deleted since. */
  #isHeard({ entry, seq }: SequencedEntry): boolean {
    if (seq > this.#began || wholeOrigin(entry) !== this.#store.nodeId) return false
    return this.#store.wasAcknowledged(entry.path, seq)
  }

  #lacks(path: string, seq: number): boolean {
    return this.#link.sharing.sent.some((key) => matches(key, path) && seq > this.#floorOf(key))
  }

  #floorOf(key: string): number {
    return this.#floors.get(key) ?? 0
  }

  #send(
    placed: readonly SequencedEntry[],
    reached: number,
    heard: readonly number[] = [],
    ahead?: LanePage,
  ): void {
    const entries = placed.map(({ entry }) => entry)
    // Entries that the stream went past are still to come, so it ends where it did.
    const upTo = this.#passed.isEmpty ? reached : this.#sent
    const newest = ahead?.upTo ?? reached
    const bytes = this.#link.send({
      ...({ kind: 'changes', since: this.#sent, upTo, entries } as const),
      ...(heard.length > 0 && { heard }),
      ...(newest > upTo && { reached: newest }),
    })
    const late = this.#passed.lackingOf(placed)
    this.#sent = upTo
    this.#completeSent = this.#complete
    this.#bytesInFlight += bytes
    const filledMs = this.#hasRoom ? undefined : this.#link.env.monotonicMs()
    this.#inFlight.push({ upTo, reached, complete: this.#complete, bytes, late, ahead, filledMs })
  }
}
