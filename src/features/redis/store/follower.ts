import { type Client, connect, subscribe } from '../../../cluster/redis/connection.ts'
import { newClient } from '../../../cluster/redis/driver.ts'
import type { Env } from '../../../core/env.ts'
import type { CommitListener, Delay } from '../../../store/entry-store.ts'
import { Feed } from '../../../store/feed/feed.ts'
import { type StoredVersion, visible } from '../../../store/stored-version.ts'
import type { Change, FeedPage } from '../../../store/store.ts'
import { RELEASED_KEPT } from './commit-script.ts'
import type { Point } from './head.ts'
import type { Keyspace } from './keyspace.ts'
import type { ResolvedRedisOptions } from './options.ts'
import { RELAYED } from './relay.ts'
import { type Step, unpackSteps } from './steps.ts'

/** Time that an out-of-order commit notification waits for its predecessor. */
const GAP_MS = 50

/**
 * The maximum number of out-of-order commit notifications to buffer. On overflow, this server reads the changes from
 * Redis instead.
 */
const MAX_WAITING = 1000

export interface CommitNotice {
  readonly from: Point
  readonly to: Point
  /** The commit's changes; undefined if the notification did not include them. */
  readonly steps: Iterable<Step> | undefined
  /** Lets listeners hold back the answers to this server's own commit. */
  readonly delay?: Delay
  /** Runs when this server applies its own commit, just before it notifies listeners. */
  readonly afterwards?: () => void
}

export interface FollowerHost {
  readonly env: Env
  /** This server's id, to recognise notifications of its own commits. */
  readonly server: string
  epoch(): string
  known(path: string): StoredVersion | undefined
  /** Called for each commit, in feed order. `point` is the feed position after it. */
  seen(steps: readonly Step[], point: Point): void
  /** Called when this server has skipped changes, so that whatever it derived from the change feed must be rebuilt. */
  missed(): void
  /** Called when pub/sub announces a commit of this server. That may happen before Redis's reply, or instead of it. */
  ownCommitNotice(commit: number, reached: Omit<CommitNotice, 'steps'>): void
  /** Called when the lease or the change feed's id may have changed in Redis, so that the server should check them. */
  headChanged(): void
  /** Called with a message forwarded between servers: a request to the lease holder, or its reply. */
  relayed(text: string): Promise<void>
  /** Called when a background read fails. The next heartbeat retries the read. */
  failed(error: unknown): void
}

/**
 * Delivers the commits of all servers to local listeners, in order and without gaps. Commits arrive by Redis pub/sub.
 * If a message is lost, the missing changes are read from the stored change feed.
 */
export class Follower {
  readonly #keyspace: Keyspace
  readonly #host: FollowerHost
  readonly #subscriber: Client
  readonly #timeoutMs: number
  readonly #buffered = new Map<string, CommitNotice>()
  readonly #feed: Feed
  #position: Point = { seq: 0, released: 0 }
  #reading: Promise<void> | undefined
  #readAgain = false
  /** The listeners' unfinished work on the last read of the feed. The next read waits for it. */
  readonly #delays: Promise<void>[] = []
  #gapTimer: NodeJS.Timeout | undefined
  #closed = false

  constructor(keyspace: Keyspace, options: ResolvedRedisOptions, host: FollowerHost) {
    this.#keyspace = keyspace
    this.#host = host
    this.#feed = new Feed(host.env, 0)
    this.#timeoutMs = options.timeoutMs
    this.#subscriber = newClient(options.connection)
    this.#subscriber.on('messageBuffer', (_channel: Buffer, message: Buffer) =>
      this.#receive(message),
    )
  }

  async open(at: Point): Promise<void> {
    this.#restart(at)
    await connect(this.#subscriber, this.#timeoutMs)
    await subscribe(this.#subscriber, this.#keyspace.channel, () => this.catchUpSoon())
    await this.catchUp()
  }

  get seq(): number {
    return this.#position.seq
  }

  /** The sequence number of the oldest change in memory. */
  get oldest(): number {
    return this.#feed.oldest
  }

  get at(): Point {
    return this.#position
  }

  watch(listener: CommitListener): () => void {
    return this.#feed.watch(listener)
  }

  /** Reads the changes after `seq` from memory; undefined if memory no longer has them all. */
  recent(seq: number, limit: number): FeedPage | undefined {
    return this.#feed.after(seq, limit)
  }

  /**
   * Passes a Redis commit to this server's listeners. A commit that arrives out of order is buffered until its turn.
   */
  take(reached: CommitNotice): void {
    const { from, to } = reached
    // A commit with only metadata does not advance the feed, and needs no ordering.
    if (isSame(from, to) || isWithin(to, this.#position)) return reached.afterwards?.()
    if (!isSame(from, this.#position) || this.#isBusy) {
      this.#buffer(reached)
      this.#gapTimer ??= setTimeout(() => this.#checkGap(), GAP_MS).unref()
      return
    }
    this.#publish(reached)
    this.#publishBuffered()
  }

  get #isBusy(): boolean {
    return this.#reading !== undefined
  }

  catchUp(): Promise<void> {
    this.#readAgain = true
    this.#reading ??= this.#readFeed().finally(() => {
      this.#reading = undefined
      this.#publishBuffered()
    })
    return this.#reading
  }

  catchUpSoon(): void {
    if (!this.#closed) this.catchUp().catch((error: unknown) => this.#host.failed(error))
  }

  /** Continues from another position in the change feed, after the feed was reset. */
  restartAt(at: Point): void {
    this.#buffered.clear()
    this.#restart(at)
    this.#host.missed()
  }

  /** Tells listeners to reload their cached entries, because Redis has lost data or changes can't be read any more. */
  publishRewind(): void {
    this.#feed.publish({ changes: [], seq: this.seq, rewound: true })
  }

  close(): void {
    this.#closed = true
    clearTimeout(this.#gapTimer)
    this.#subscriber.disconnect()
  }

  #restart(at: Point): void {
    this.#position = at
    this.#feed.restart(at.seq)
  }

  #receive(message: Buffer): void {
    const end = message.indexOf('\n')
    const line = message.toString('latin1', 0, end)
    if (line === RELAYED) {
      const text = message.toString('utf8', end + 1)
      return void this.#host.relayed(text).catch((error: unknown) => this.#host.failed(error))
    }
    const [what, ...parts] = line.split(' ')
    if (what === 'epoch' || what === 'lease') return this.#host.headChanged()
    const [fromSeq, fromReleased, seq, released] = parts.slice(0, 4).map(Number)
    const [server, commit, epoch] = parts.slice(4)
    const from = { seq: fromSeq!, released: fromReleased! }
    const to = { seq: seq!, released: released! }
    if (server === this.#host.server)
      return this.#host.ownCommitNotice(Number(commit), { from, to })
    // The message belongs to a newer epoch, or comes from a deposed master.
    if (epoch !== this.#host.epoch()) return this.#host.headChanged()
    const payload = message.subarray(end + 1)
    try {
      this.take({
        from,
        to,
        steps: payload.length === 0 ? undefined : unpackSteps(payload, from.seq),
      })
    } catch (error) {
      this.#host.failed(error)
      this.catchUpSoon()
    }
  }

  #buffer(reached: CommitNotice): void {
    const key = keyOf(reached.from)
    if (!this.#buffered.has(key)) this.#buffered.set(key, reached)
    if (this.#buffered.size <= MAX_WAITING) return
    for (const { afterwards } of this.#buffered.values()) afterwards?.()
    this.#buffered.clear()
  }

  #publishBuffered(): void {
    for (;;) {
      const next = this.#buffered.get(keyOf(this.#position))
      if (next === undefined || this.#isBusy) break
      this.#buffered.delete(keyOf(this.#position))
      this.#publish(next)
    }
    for (const [key, { to, afterwards }] of this.#buffered) {
      if (!isWithin(to, this.#position)) continue
      this.#buffered.delete(key)
      afterwards?.()
    }
    if (this.#buffered.size > 0)
      this.#gapTimer ??= setTimeout(() => this.#checkGap(), GAP_MS).unref()
  }

  #checkGap(): void {
    this.#gapTimer = undefined
    const at = this.#position
    // Reads the socket first: after a stall of this process, the missing message may wait there.
    setImmediate(() => {
      const isStuck = this.#position === at
      if (this.#buffered.size > 0 && isStuck) this.catchUpSoon()
      else this.#publishBuffered()
    })
  }

  #publish(notice: CommitNotice): void {
    const { to, steps, delay, afterwards } = notice
    if (steps === undefined) return this.catchUpSoon()
    this.#position = to
    const changes = this.#see([...steps], to)
    afterwards?.()
    if (changes.length > 0) this.#feed.publish({ changes, seq: to.seq }, delay)
  }

  /** Updates this server's caches and hash trees. Returns the changes for the listeners. */
  #see(steps: readonly Step[], point: Point): Change[] {
    this.#host.seen(steps, point)
    for (const { change, collected } of steps) {
      if (collected) this.#feed.drop(change.entry.path, change.seq)
    }
    return steps.flatMap(({ change, collected }) => (collected ? [] : [change]))
  }

  async #readFeed(): Promise<void> {
    while (this.#readAgain) {
      this.#readAgain = false
      if (this.#delays.length > 0) await Promise.all(this.#delays.splice(0))
      const from = this.#position
      // Publishes all pages as one commit, since only the last one completes a consistent state.
      const records = new Map<string, StoredVersion>()
      for (let seq = from.seq; ;) {
        const page = await this.#keyspace.changes(seq, Infinity)
        for (const stored of page.changes) records.set(stored.entry.path, stored)
        // Redis may have lost data. Keeps the changes in memory until the new epoch is known: they
        // may be the only copy.
        if (page.seq < from.seq || page.epoch !== this.#host.epoch()) {
          if (this.#position === from) this.#host.headChanged()
          break
        }
        seq = page.changes.at(-1)?.seq ?? page.seq
        if (!page.last) continue
        const to = { seq: page.seq, released: page.released }
        const isComplete = await this.#addReleased(records, from, to)
        if (!this.#closed && this.#position === from && !isSame(from, to)) {
          this.#publishRead([...records.values()], to)
          if (!isComplete) this.publishRewind()
        }
        break
      }
    }
  }

  /**
   * Adds the future-dated versions that became visible between two feed positions to `records`.
   * @returns false if some missed changes can't be read any more, such as a delete whose tombstone is purged
   */
  async #addReleased(
    records: Map<string, StoredVersion>,
    from: Point,
    to: Point,
  ): Promise<boolean> {
    if (to.released <= from.released) return true
    const found = await this.#keyspace.storedMany(await this.#keyspace.releasedAfter(from.released))
    for (const stored of found) {
      if (stored !== undefined && stored.visibleEntry === undefined)
        records.set(stored.entry.path, stored)
    }
    const mayLackDelete = to.seq > from.seq && found.includes(undefined)
    return !mayLackDelete && to.released - from.released <= RELEASED_KEPT
  }

  #publishRead(records: readonly StoredVersion[], to: Point): void {
    const changes = records.map((stored) => this.#changeTo(stored))
    this.#restart(to)
    this.#host.missed()
    const delay: Delay = (work) => void this.#delays.push(work)
    if (changes.length > 0) this.#feed.publish({ changes, seq: to.seq, summarized: true }, delay)
  }

  #changeTo(stored: StoredVersion): Change {
    const { entry, seq, from } = stored
    const after = visible(stored)
    const known = visible(this.#host.known(entry.path))
    // Listeners ignore a delete without `before`, so the tombstone stands in for an unknown previous entry.
    const before =
      after === undefined && stored.visibleEntry === undefined ? (known ?? entry) : known
    return { seq, entry, before, after, from }
  }
}

function isSame(a: Point, b: Point): boolean {
  return a.seq === b.seq && a.released === b.released
}

function isWithin(a: Point, b: Point): boolean {
  return a.seq <= b.seq && a.released <= b.released
}

function keyOf({ seq, released }: Point): string {
  return `${seq} ${released}`
}
