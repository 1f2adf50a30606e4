import type { Entry } from '../../../core/entry.ts'
import type { CancelTimer, Env } from '../../../core/env.ts'
import { messageOf, type SkerryError } from '../../../core/errors.ts'
import { matches } from '../../../core/path.ts'
import type { Change, Store } from '../../../store/store.ts'
import { backoffMs } from '../../../core/backoff.ts'
import { type KeyLag, LagSurvey, type ReplicationPosition } from '../../../sync/peers/lag.ts'
import { peerName } from '../protocol/address.ts'
import type { HttpClient } from '../protocol/http.ts'
import type { PivotKey } from '../protocol/keys.ts'
import type { PivotPeers } from '../protocol/peers.ts'
import type { Receipts } from '../protocol/receipts.ts'
import { isRefusal, Outbox, type Undeliverable } from './outbox.ts'
import { Puller } from './pull.ts'
import { Remote, Unshared } from './remote.ts'
import type { RemovedEntries } from './removed.ts'

/** Minimum interval between pulls triggered by local reads. */
const READ_PAUSE_MS = 1000

/**
 * Interval for polling the leader over HTTP while a WebSocket link replicates only some of the paths. The other paths
 * need polling, because the leader sends no HTTP change notifications to a linked follower.
 */
const BESIDE_LINK_POLL_MS = 500

const MAX_NAMED = 20

export interface FollowerOptions {
  readonly env: Env
  readonly http: HttpClient
  /** The leader's base URL. */
  readonly url: string
  readonly keys: readonly PivotKey[]
  /** The node's other shared patterns with this leader, which the protocol can't express. */
  readonly inexpressible: readonly string[]
  readonly peers: PivotPeers
  readonly receipts: Receipts
  readonly removedOf: (store: Store) => RemovedEntries
  readonly own: () => string | undefined
  /** Interval between polls of the leader, in case a notification is lost. */
  readonly pollIntervalMs: number
  /** True to pull from the leader at startup, without waiting for a change notification or the first poll. */
  readonly syncAtStart: boolean
  readonly changed: () => void
  /** Called with the leader's URL once all its patterns have been pulled, also in an earlier run. May repeat. */
  readonly pulledAll?: (url: string) => void
}

export interface FollowedKey {
  readonly key: string
  readonly lastEntry: bigint | undefined
  /** True if the leader has lost entries and this follower is still resending them. */
  readonly rewound: boolean
  /** Number of times the leader was found to have lost entries, since startup. */
  readonly rewinds: number
  /** The number and age of the local writes that the leader has yet to receive, as last measured. */
  readonly lag: KeyLag
  /** The number of invalid entries that this follower skipped in the leader's last full list. */
  readonly refused: number
  readonly undeliverable: { readonly count: number; readonly named: readonly Undeliverable[] }
}

export interface FollowerStatus {
  readonly leader: string
  /**
   * False if this follower does not use HTTP replication at the moment, because a WebSocket connection carries all its
   * data.
   */
  readonly active: boolean
  /** True if a native link carries the main store, so that the leader is known by its id too. */
  readonly linksNatively?: boolean
  /** True if the last sync with the leader succeeded. */
  readonly healthy: boolean
  /** Time of the last sync attempt, in Unix nanoseconds; 0 before the first. */
  readonly lastCheck: bigint
  readonly failures: number
  readonly lastError: string | undefined
  readonly keys: readonly FollowedKey[]
  /** The patterns not replicated, because the protocol can't express them or the leader does not share them. */
  readonly unshared: readonly string[]
}

interface Followed {
  readonly key: PivotKey
  readonly outbox: Outbox
  readonly puller: Puller
  /** True if the follower must pull the leader's changes before it pushes its own. */
  behind: boolean
  /**
   * True if the next pull was caused by a notification or a poll, rather than by a local read. Such a pull always
   * fetches a Go leader's entries, since its last-change time can miss late writes.
   */
  notified: boolean
  /** The leader's entries as of the last pull, by path. The follower does not push these versions back. */
  listed: ReadonlyMap<string, Entry> | undefined
  /** True if the leader did not share the pattern when last asked. Only polls ask again. */
  isUnshared: boolean
}

interface Waiter {
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/**
 * Replicates data with one leader over the pivot HTTP protocol: pulls its changes, and pushes local ones. Local reads
 * and writes never wait for it.
 */
export class Follower {
  readonly url: string
  readonly #options: FollowerOptions
  readonly #allKeys: readonly Followed[]
  #followed: readonly Followed[]
  readonly #survey: LagSurvey
  /** The paths and globs waiting to be pulled from the leader, each with the callers that await the pull. */
  #duePulls = new Map<Followed, Waiter[]>()
  #nextPoll: { readonly dueMs: number; readonly cancel: CancelTimer } | undefined
  #running: Promise<void> | undefined
  #isActive = false
  #linksNatively = false
  #isOpen = false
  /** True if the next push must first correct timestamps that were taken from a clock running ahead. */
  #needsRestamp = true
  #failures = 0
  #lastError: string | undefined
  #lastCheck = 0n
  #lastReadMs = -Infinity
  #stopped = false

  constructor(options: FollowerOptions) {
    const { env, http, url, own, keys, removedOf, receipts } = options
    this.#options = options
    this.url = url
    const leader = peerName(url)
    const remote = new Remote(http, url, own)
    const siblings = (): Puller[] => this.#followed.map(({ puller }) => puller)
    this.#allKeys = keys.map((key) => {
      const push = (entry: Entry) => remote.push(entry, key)
      const hidden = (): void => void (this.#needsRestamp = true)
      const delivered = (path: string, seq: number): void => {
        if (options.peers.isLinked(key)) receipts.note(leader, path, seq)
      }
      const outbox = new Outbox({ env, leader, push, hidden, delivered }, key)
      const removed = removedOf(key.store)
      const puller = new Puller({ env, key, remote, leader, outbox, removed, siblings })
      const flags = { behind: true, notified: false, isUnshared: false }
      return { key, outbox, puller, ...flags, listed: undefined }
    })
    this.#followed = this.#allKeys
    this.#survey = new LagSurvey(env, () =>
      this.#isFollowed ? this.#followed.map((followed) => this.#replicationPosition(followed)) : [],
    )
  }

  async open(): Promise<void> {
    for (const { outbox, puller } of this.#allKeys) {
      await outbox.open()
      await puller.open()
    }
    this.#isOpen = true
    this.#reportPulls()
  }

  #reportPulls(): void {
    const received = this.#allKeys.filter(({ key }) => key.direction !== 'push' && !key.hasOwnStore)
    const isPulled = ({ puller, isUnshared }: Followed) =>
      isUnshared || puller.lastEntry !== undefined
    if (received.length > 0 && received.every(isPulled)) this.#options.pulledAll?.(this.url)
  }

  activate(): void {
    this.#linksNatively = false
    this.#setFollowed(this.#allKeys)
  }

  /**
   * Stops replicating over HTTP, because a WebSocket connection to the leader has taken over. Paths kept in a separate
   * store still replicate over HTTP, since the WebSocket does not carry them.
   */
  async suspend(): Promise<void> {
    const { peers } = this.#options
    this.#linksNatively = true
    this.#setFollowed(this.#allKeys.filter(({ key }) => !peers.isLinked(key)))
    // Tombstones now wait for the leader's acknowledgements on the link instead.
    await peers.drop(peerName(this.url))
  }

  #setFollowed(followed: readonly Followed[]): void {
    const isActive = followed.length > 0
    const isSame = isActive === this.#isActive && followed.length === this.#followed.length
    if (this.#stopped || (isSame && isActive) || (!isActive && !this.#isActive)) return
    this.#isActive = isActive
    this.#followed = followed
    this.#cancelPoll()
    this.#settleWaiters(undefined)
    if (isActive) {
      this.#startOver()
      if (this.#options.syncAtStart) this.#wake()
      else this.#schedule(this.#options.pollIntervalMs)
    }
    this.#options.changed()
  }

  follow(store: Store, changes: readonly Change[]): void {
    const leader = peerName(this.url)
    const { receipts, peers } = this.#options
    let hasChanges = false
    for (const change of changes) {
      if (change.from === leader) {
        // The leader's newer version may have replaced a write before it was sent.
        if (peers.isLinked({ store })) receipts.note(leader, change.entry.path, change.seq)
        continue
      }
      const followed = this.#keyCovering(store, change.entry.path)
      if (followed === undefined) continue
      followed.outbox.note(change)
      hasChanges ||= this.#followed.includes(followed)
    }
    receipts.announce(leader)
    if (hasChanges && this.#isActive && this.#failures === 0) this.#wake()
  }

  /**
   * Pulls the leader's changes to one replicated path or glob, or to all if `path` is omitted. Resolves once they are
   * merged.
   */
  async pull(path?: string): Promise<void> {
    if (!this.#isActive || this.#stopped) return
    const asked = this.#followed.filter(({ key }) => path === undefined || key.path === path)
    const pulled = asked.map(
      (followed) =>
        new Promise<void>((resolve, reject) => {
          followed.notified = true
          const waiters = this.#duePulls.get(followed) ?? []
          this.#duePulls.set(followed, [...waiters, { resolve, reject }])
        }),
    )
    this.#wake()
    await Promise.all(pulled)
  }

  /** Runs a full comparison with the leader, in both directions. */
  async synchronize(): Promise<void> {
    this.#startOver()
    await this.pull()
  }

  /** Starts a background pull from the leader when a path is read. Rate-limited; the read does not wait. */
  beforeRead(store: Store, path: string): void {
    const nowMs = this.#options.env.monotonicMs()
    if (!this.#isActive || this.#failures > 0 || this.#running !== undefined) return
    if (nowMs - this.#lastReadMs < READ_PAUSE_MS) return
    const followed = this.#keyCovering(store, path)
    if (followed === undefined || !this.#followed.includes(followed)) return
    this.#lastReadMs = nowMs
    this.#requestPull(followed)
    this.#wake()
  }

  /** Pushes the local writes again that the leader has refused. */
  retry(): void {
    for (const { outbox } of this.#followed) outbox.retry()
    this.#wake()
  }

  get status(): FollowerStatus {
    const unshared = this.#allKeys.flatMap(({ key, isUnshared }) => (isUnshared ? key.path : []))
    return {
      leader: this.url,
      active: this.#isActive,
      ...(this.#linksNatively && { linksNatively: true }),
      healthy: this.#lastCheck > 0n && this.#lastError === undefined,
      lastCheck: this.#lastCheck,
      failures: this.#failures,
      lastError: this.#lastError,
      unshared: this.#followsLinkable ? [...this.#options.inexpressible, ...unshared] : [],
      keys: this.#allKeys.map(({ key, outbox, puller }) => {
        const undeliverable = [...outbox.undeliverable]
        return {
          key: key.path,
          lastEntry: puller.lastEntry,
          rewound: puller.isRewound,
          rewinds: puller.rewinds,
          lag: this.#lagOf({ key, outbox }),
          refused: puller.refused,
          undeliverable: { count: undeliverable.length, named: undeliverable.slice(0, MAX_NAMED) },
        }
      }),
    }
  }

  /** True if the changes under `key` reach the leader by the pivot protocol, and not by a link. */
  carries(key: PivotKey): boolean {
    return this.#isFollowed && this.#followed.some((followed) => followed.key === key)
  }

  /** The patterns for which the leader counts in a commit level: all that it should get, unless a link carries them. */
  get countedKeys(): string[] {
    if (!this.#followsLinkable) return []
    const { keys, inexpressible, peers } = this.#options
    return [...keys.filter((key) => peers.isLinked(key)).map(({ path }) => path), ...inexpressible]
  }

  /** Records which of these changes the leader had received before a write began to wait for them. */
  async confirmEarlier(changes: ReadonlyMap<string, number>): Promise<void> {
    const { peers, receipts } = this.#options
    const leader = peerName(this.url)
    for (const { key, outbox } of this.#allKeys.filter(({ key }) => peers.isLinked(key))) {
      for (const [path, seq] of changes) {
        if (seq > outbox.cursor || !matches(key.path, path)) continue
        const stored = await key.store.placed(path)
        if (stored && outbox.isAcknowledged(stored, outbox.cursor)) receipts.note(leader, path, seq)
      }
    }
    receipts.announce(leader)
  }

  /** True if this protocol, and not a link, serves the shared patterns in the node's own store. */
  get #followsLinkable(): boolean {
    const { peers } = this.#options
    const isActive = this.#isActive && this.#followed.some(({ key }) => peers.isLinked(key))
    return isActive || peers.has(peerName(this.url))
  }

  measureLag(): Promise<void> {
    return this.#survey.measure()
  }

  async stop(): Promise<void> {
    this.#stopped = true
    this.#cancelPoll()
    await this.#running
    this.#settleWaiters(undefined)
  }

  /** True if this node replicates from the leader over HTTP (the pivot protocol), or did so before a restart. */
  get #isFollowed(): boolean {
    return this.#isActive || this.#options.peers.has(peerName(this.url))
  }

  #replicationPosition({ key, outbox }: Pick<Followed, 'key' | 'outbox'>): ReplicationPosition {
    const peer = peerName(this.url)
    return { store: key.store, peer, key: key.path, position: outbox.cursor }
  }

  #lagOf(followed: Pick<Followed, 'key' | 'outbox'>): KeyLag {
    const isCounted = this.#followed.some(({ key }) => key === followed.key)
    if (!this.#isFollowed || !isCounted)
      return { key: followed.key.path, entries: 0, seconds: 0, more: false }
    const { retryLag } = followed.outbox
    const lag = this.#survey.of(this.#replicationPosition(followed))
    const seconds = Math.max(lag.seconds, retryLag.seconds)
    return { ...lag, entries: lag.entries + retryLag.entries, seconds }
  }

  #keyCovering(store: Store, path: string): Followed | undefined {
    return this.#allKeys.find(({ key }) => key.store === store && matches(key.path, path))
  }

  #requestPull(followed: Followed): void {
    this.#duePulls.getOrInsert(followed, [])
  }

  #wake(): void {
    if (this.#running !== undefined || this.#stopped || !this.#isActive || !this.#isOpen) return
    this.#running = this.#run().finally(() => {
      this.#running = undefined
      if (this.#failures === 0 && this.#hasWork()) this.#wake()
    })
  }

  #hasWork(): boolean {
    return this.#duePulls.size > 0 || this.#followed.some(hasUnsent)
  }

  async #run(): Promise<void> {
    const { env } = this.#options
    try {
      await this.#recordPeer()
      await this.#restampIfDue()
      await this.#syncAll()
      await this.#restampIfDue()
      this.#recordResult(undefined)
      const resendMs = this.#followed.map(({ puller }) => puller.resendMs)
      this.#schedule(Math.min(this.#pollIntervalMs, ...resendMs))
    } catch (error) {
      this.#requireCatchUp()
      this.#failures++
      this.#settleWaiters(error)
      this.#recordResult(messageOf(error))
      this.#cancelPoll()
      this.#schedule(backoffMs(this.#failures, env.random()))
    }
  }

  get #pollIntervalMs(): number {
    const { pollIntervalMs } = this.#options
    const isBesideLink = this.#followed.length < this.#allKeys.length
    return isBesideLink ? Math.min(pollIntervalMs, BESIDE_LINK_POLL_MS) : pollIntervalMs
  }

  /** Records the leader as a peer before any data is exchanged, so that tombstones are kept for it. */
  async #recordPeer(): Promise<void> {
    const keys = this.#followed.map(({ key }) => key)
    await this.#options.peers.recordContact(peerName(this.url), keys)
  }

  #startOver(): void {
    for (const { puller } of this.#followed) puller.startOver()
    this.#requireCatchUp()
  }

  /** Makes this follower pull from the leader before it pushes again, since the leader may have new data. */
  #requireCatchUp(): void {
    for (const followed of this.#followed) followed.behind = true
    this.#needsRestamp = true
  }

  /** Corrects the timestamps of writes made while the local clock was far ahead, before they are pushed. */
  async #restampIfDue(): Promise<void> {
    if (!this.#needsRestamp) return
    this.#needsRestamp = false
    const stores = new Set(this.#followed.map(({ key }) => key.store))
    for (const store of stores) await store.restamp()
  }

  /**
   * Syncs all replicated paths and globs with the leader, pulling and pushing until nothing is left. An error response
   * for one path or glob does not block the others.
   */
  async #syncAll(): Promise<void> {
    let refusal: SkerryError | undefined
    const failed = new Set<Followed>()
    const attempt = async (followed: Followed, step: () => Promise<void>): Promise<void> => {
      if (failed.has(followed)) return
      try {
        await step()
      } catch (error) {
        if (!isRefusal(error)) throw error
        failed.add(followed)
        refusal ??= error
      }
    }
    const pullDue = async (): Promise<void> => {
      for (const followed of this.#followed) await attempt(followed, () => this.#pull(followed))
    }
    for (let more = true; more && !this.#stopped && this.#isActive;) {
      const whole = this.#followed.filter(({ puller }) => !puller.isRewound)
      await pullDue()
      // A leader loses all patterns at once. Compare the others now, since a resend would hide the signs of the loss.
      if (whole.some(({ puller }) => puller.isRewound)) {
        for (const followed of whole) followed.behind ||= !followed.puller.isRewound
        await pullDue()
      }
      const pushing = this.#followed.filter((one) => hasUnsent(one) && !failed.has(one))
      for (const followed of pushing) await attempt(followed, () => this.#push(followed))
      // Record the result of each round, since this loop may never end with a busy leader.
      if (refusal === undefined) this.#recordResult(undefined)
      more = pushing.length > 0 || [...this.#duePulls.keys()].some((one) => !failed.has(one))
    }
    for (const { outbox } of this.#followed) await outbox.save()
    if (refusal !== undefined) throw refusal
  }

  async #pull(followed: Followed): Promise<void> {
    const waiters = this.#duePulls.get(followed)
    if (waiters === undefined && !followed.behind) return
    this.#duePulls.delete(followed)
    const { notified, isUnshared } = followed
    if (isUnshared && !notified && !followed.behind) return
    const behind = followed.behind || isUnshared
    // Clear the flags first, so that a request during the pull causes another. A failure sets `behind` again.
    followed.behind = false
    followed.notified = false
    try {
      const listed = await followed.puller.pull(behind ? 'behind' : notified ? 'notified' : 'read')
      if (behind) followed.listed = listed
      followed.isUnshared = false
    } catch (error) {
      if (!(error instanceof Unshared)) {
        for (const { reject } of waiters ?? []) reject(error)
        throw error
      }
      followed.isUnshared = true
    }
    this.#reportPulls()
    if (followed.isUnshared !== isUnshared) this.#options.changed()
    for (const { resolve } of waiters ?? []) resolve()
  }

  async #push(followed: Followed): Promise<void> {
    const announce = () => this.#options.receipts.announce(peerName(this.url))
    await followed.outbox.drain(followed.listed).finally(announce)
    if (!followed.outbox.isEmpty) return
    followed.listed = undefined
    // Pull again, to record the leader's current list and to confirm that it has the resent entries.
    followed.notified = true
    this.#requestPull(followed)
  }

  #recordResult(error: string | undefined): void {
    const changed = error !== this.#lastError || this.#lastCheck === 0n
    this.#lastCheck = this.#options.env.now()
    this.#lastError = error
    if (error === undefined) this.#failures = 0
    if (changed) this.#options.changed()
  }

  #settleWaiters(error: unknown): void {
    const wanted = this.#duePulls
    this.#duePulls = new Map()
    for (const { resolve, reject } of [...wanted.values()].flat()) {
      if (error === undefined) resolve()
      else reject(error)
    }
  }

  /** Polls all patterns within `delayMs`. Keeps an earlier timer, or steady reads would postpone the poll for ever. */
  #schedule(delayMs: number): void {
    const { env } = this.#options
    const dueMs = env.monotonicMs() + delayMs
    if (this.#stopped || !this.#isActive || (this.#nextPoll?.dueMs ?? Infinity) <= dueMs) return
    this.#cancelPoll()
    const cancel = env.setTimer(delayMs, () => {
      this.#nextPoll = undefined
      for (const followed of this.#followed) {
        followed.notified = true
        this.#requestPull(followed)
        followed.outbox.retryTransient()
      }
      this.#wake()
    })
    this.#nextPoll = { dueMs, cancel }
  }

  #cancelPoll(): void {
    this.#nextPoll?.cancel()
    this.#nextPoll = undefined
  }
}

function hasUnsent({ outbox, isUnshared }: Followed): boolean {
  return !isUnshared && !outbox.isEmpty
}
