import { urlPath } from '../../../core/path.ts'
import type { Env } from '../../../core/env.ts'
import { messageOf } from '../../../core/errors.ts'
import { type HttpClient, MAX_ANSWER_BYTES, NOTIFY_TIMEOUT_MS } from '../protocol/http.ts'
import type { PivotKey } from '../protocol/keys.ts'
import { peerName } from '../protocol/address.ts'
import { activityOf, confirmAt, sharesKey } from '../protocol/collect.ts'
import type { Receipts } from '../protocol/receipts.ts'
import type { KeyLag } from '../../../sync/peers/lag.ts'
import type { PivotPeers } from '../protocol/peers.ts'
import { parseVersion, PIVOT_PROTOCOL, PIVOT_ROUTE } from '../protocol/wire.ts'

export interface NodeHealth {
  readonly address: string
  readonly healthy: boolean
  /** Wall time of the last health check, in nanoseconds; 0 before the first. */
  readonly lastCheck: bigint
  /** The follower's protocol version, or `unknown`. */
  readonly protocol: string
  readonly compatible: boolean
  /** True for a Skerry node that uses the native link, and so is known by its id too. */
  readonly linksNatively?: boolean
  readonly reason: string
  /**
   * The follower's replication lag for each path pattern, as a number of unfetched changes. An item has `more` set if
   * the exact number is unknown, for example after an outage.
   */
  readonly lag: readonly KeyLag[]
  /**
   * The paths and globs not replicated with this follower. The user who registered the follower has no permission to
   * write them.
   */
  readonly barredKeys: readonly string[]
}

export interface NodePeerOptions {
  readonly env: Env
  readonly http: HttpClient
  readonly keys: readonly PivotKey[]
  readonly barredKeys: readonly string[]
  readonly peers: PivotPeers
  readonly receipts: Receipts
  readonly checkIntervalMs: number
  changed(): void
  lastEntry(key: PivotKey): Promise<bigint>
  /**
   * Fetches a legacy Go follower's unsent writes under the path pattern `key`, and merges them into this leader.
   * @param isFetching true if the follower is already pulling from this leader. Otherwise an outdated follower is told
   * to pull.
   */
  collect(address: string, key: PivotKey, isFetching: boolean): Promise<void>
}

/**
 * Minimum interval between change notifications to a follower that runs the legacy Go server. Each notification may
 * make that follower fetch a whole collection again.
 */
const NOTIFY_PAUSE_MS = 200

/**
 * Followers that don't poll over HTTP get health checks this many times less often. They usually replicate over a
 * WebSocket instead.
 */
const IDLE_CHECK_FACTOR = 10
const MAX_IDLE_CHECK_MS = 30_000

const NEVER_POLLS =
  'it answers the call and never asks for news: it may lack permission to read here, follow another leader, or have ' +
  'no way to this address'

/** The clock skew allowed for when the leader checks whether a follower made a write during a change notification. */
const OVERLAP_NS = 1_000_000_000n

interface Backlog {
  entries: number
  sinceMs: number
  more: boolean
}

const NO_BACKLOG: Backlog = { entries: 0, sinceMs: 0, more: false }

/**
 * A leader's HTTP client for one follower. Notifies the follower of changes, one request at a time. An unhealthy
 * follower gets only health checks, and is told to pull everything once it is back.
 */
export class NodePeer {
  readonly address: string
  readonly #options: NodePeerOptions
  readonly #backlogs = new Map<PivotKey, Backlog>()
  readonly #keysToNotify = new Set<PivotKey>()
  #healthy = false
  #protocol = UNKNOWN
  #isSkerry = false
  #isLinking = false
  /** The health check in progress; resolves to true if the follower responds. */
  #healthCheck: Promise<boolean> | undefined
  #nextCheckMs = 0
  /** True once the leader has fetched the writes that the follower made while it was disconnected. */
  #isCollected = false
  /**
   * True once the leader has refused a poll from this follower's IP address, to fetch the follower's unsent writes
   * first. Later polls are refused only if the follower responds, since they may come from another process at that
   * address.
   */
  #hasRefusedPoll = false
  /** The replicated paths and globs for which the follower has ignored a change notification from this leader. */
  readonly #ignoredKeys = new Set<PivotKey>()
  /** True if a poll, possibly from this follower, has arrived since the leader last notified it of a change. */
  #hasPolled = false
  /** For each replicated path or glob, the last-change time that the follower reported at its last health check. */
  readonly #lastEntries = new Map<PivotKey, bigint>()
  #isPausing = false
  #isRecorded = false
  #lastCheck = 0n
  #reason = 'it has not been checked yet'
  /** The path or glob whose change notification the follower is handling right now, if any. */
  #notifying: PivotKey | undefined
  #inFlight: Backlog = NO_BACKLOG
  readonly #notifiedAt = new Map<PivotKey, bigint>()
  #stopped = false

  constructor(options: NodePeerOptions, address: string) {
    this.#options = options
    this.address = address
    this.#markLagUnknown()
  }

  get keys(): readonly PivotKey[] {
    return this.#options.keys
  }

  get health(): NodeHealth {
    const compatible = this.#protocol === PIVOT_PROTOCOL
    const nowMs = this.#options.env.monotonicMs()
    return {
      address: this.address,
      healthy: this.#healthy && !this.#neverPolls,
      lastCheck: this.#lastCheck,
      protocol: this.#protocol,
      compatible,
      ...(this.#isLinking && { linksNatively: true }),
      reason: this.#healthy && this.#neverPolls ? NEVER_POLLS : this.#reason,
      barredKeys: this.#options.barredKeys,
      lag: this.#options.keys.map((key) => {
        const { entries, sinceMs, more } = this.#backlog(key)
        const seconds = entries > 0 || more ? Math.max(0, (nowMs - sinceMs) / 1000) : 0
        return { key: key.path, entries, seconds, more }
      }),
    }
  }

  /** Adds `entries` changes to the count that the follower has yet to fetch, and notifies the follower at once. */
  recordChanges(key: PivotKey, entries: number): void {
    this.#addToBacklog(key, entries)
    if (!this.#options.keys.includes(key)) return
    this.#keysToNotify.add(key)
    this.#notifyNext()
  }

  /** True if the follower is known to exchange `key` by the pivot protocol, and not by a link. */
  carries(key: PivotKey): boolean {
    return this.#protocol === PIVOT_PROTOCOL && !this.#isLinking && this.keys.includes(key)
  }

  recordPoll(key: PivotKey): void {
    if (this.#notifying === key) this.#hasPolled = true
  }

  get hasHostName(): boolean {
    return !/^(\[|[\d.]+:)/.test(this.address)
  }

  isAt(address: string): boolean {
    const host = this.address.slice(0, this.address.lastIndexOf(':')).replace(/^\[|\]$/g, '')
    return host === address
  }

  /**
   * Handles a poll from this follower's IP address. If the follower may hold writes that never reached the leader,
   * starts fetching them.
   * @returns true if the leader must refuse the poll until it has those writes
   */
  async needsCollecting(): Promise<boolean> {
    if (this.#isCollected || this.#stopped) return false
    const answers = this.#check()
    if (this.#hasRefusedPoll) return answers
    this.#hasRefusedPoll = true
    return true
  }

  /**
   * Fetches this follower's unsent writes under the path or glob `key`, before the leader answers its pull. Does so
   * only for a healthy follower that runs the Go server.
   */
  async collectBefore(key: PivotKey): Promise<void> {
    if (!this.#isCollected || this.#isSkerry || !this.#healthy || this.#stopped) return
    await this.#options.collect(this.address, key, true)
  }

  /**
   * Handles writes that name this follower as their sender. The name is unverified, so the follower is still notified
   * of them at the next health check. A follower ignores notifications while it writes, so it is notified at once if
   * one may have been ignored.
   */
  recordOwnWrites(key: PivotKey, entries: number, timestamp: bigint): void {
    const notifiedAt = this.#notifiedAt.get(key) ?? 0n
    if (
      this.#keysToNotify.has(key) ||
      this.#notifying === key ||
      timestamp <= notifiedAt + OVERLAP_NS
    ) {
      this.recordChanges(key, entries)
    } else {
      this.#addToBacklog(key, 0)
    }
  }

  /** Checks the follower's health if a check is due, and notifies it of missed changes. */
  check(): void {
    if (this.#options.env.monotonicMs() >= this.#nextCheckMs) void this.#check()
  }

  stop(): void {
    this.#stopped = true
  }

  /** Runs a health check, or joins the one in progress. Resolves to true as soon as the follower responds. */
  #check(): Promise<boolean> {
    if (this.#stopped) return Promise.resolve(false)
    this.#healthCheck ??= new Promise((answers) => void this.#runCheck(answers))
    return this.#healthCheck
  }

  async #runCheck(answers: (isThere: boolean) => void): Promise<void> {
    try {
      await this.#ping(() => answers(true))
    } catch (error) {
      this.#setHealth(false, messageOf(error))
    }
    this.#healthCheck = undefined
    answers(false)
    const isIdle = this.#healthy && (this.#isLinking || this.#neverPolls)
    const { env, checkIntervalMs } = this.#options
    const delayMs = isIdle ? Math.min(IDLE_CHECK_FACTOR * checkIntervalMs, MAX_IDLE_CHECK_MS) : 0
    this.#nextCheckMs = env.monotonicMs() + delayMs
    this.#notifyNext()
  }

  get #neverPolls(): boolean {
    return this.#ignoredKeys.size > 0 && this.#ignoredKeys.size === this.#options.keys.length
  }

  #markLagUnknown(): void {
    for (const key of this.#options.keys) {
      this.#addToBacklog(key, 0)
      this.#backlogs.get(key)!.more = true
    }
  }

  #addToBacklog(key: PivotKey, entries: number): void {
    if (!this.#options.keys.includes(key)) return
    const pending = this.#backlogs.get(key)
    if (pending !== undefined) pending.entries += entries
    else this.#backlogs.set(key, { entries, sinceMs: this.#options.env.monotonicMs(), more: false })
  }

  #notifyNext(): void {
    if (this.#notifying !== undefined || this.#isPausing || this.#stopped || !this.#healthy) return
    if (this.#protocol !== PIVOT_PROTOCOL) return
    const [key] = this.#keysToNotify
    if (key === undefined) return
    this.#notifying = key
    this.#notify(key)
      .catch((error: unknown) => this.#setHealth(false, messageOf(error)))
      .finally(() => {
        this.#notifiedAt.set(key, this.#options.env.now())
        this.#notifying = undefined
        this.#pause()
        this.#notifyNext()
      })
  }

  #pause(): void {
    if (this.#isSkerry) return
    this.#isPausing = true
    this.#options.env.setTimer(NOTIFY_PAUSE_MS, () => {
      this.#isPausing = false
      this.#notifyNext()
    })
  }

  async #notify(key: PivotKey): Promise<void> {
    this.#inFlight = this.#backlogs.get(key)!
    this.#keysToNotify.delete(key)
    // Changes from now on may miss this fetch, so they start a new backlog.
    this.#backlogs.delete(key)
    this.#hasPolled = false
    try {
      await this.#get(`${PIVOT_ROUTE}/synchronize/pivot?key=${urlPath(key.path)}`)
      this.#recordResponse(key, this.#isSkerry || this.#hasPolled)
      this.#setHealth(true, '')
      const counts = !this.#isLinking && this.#options.peers.isLinked(key)
      // The next health check notifies it again.
      if (counts && !(await confirmAt(this.#options, this.address, key))) this.#addToBacklog(key, 0)
    } catch (error) {
      this.#backlogs.set(key, this.#backlog(key))
      throw error
    } finally {
      this.#inFlight = NO_BACKLOG
    }
  }

  #recordResponse(key: PivotKey, hasPolled: boolean): void {
    const neverPolled = this.#neverPolls
    if (hasPolled) this.#ignoredKeys.clear()
    else this.#ignoredKeys.add(key)
    if (this.#neverPolls) this.#markLagUnknown()
    // The node may just not share this key, so the next check notifies it of the others.
    else if (!hasPolled)
      for (const other of this.keys) if (other !== key) this.#addToBacklog(other, 0)
    if (this.#neverPolls !== neverPolled) this.#options.changed()
  }

  /**
   * Counts the changes under a replicated path or glob that the follower has yet to fetch. Includes the changes being
   * announced to the follower right now.
   */
  #backlog(key: PivotKey): Backlog {
    const later = this.#backlogs.get(key)
    if (this.#notifying !== key || this.#inFlight === NO_BACKLOG) return later ?? NO_BACKLOG
    const { entries, sinceMs, more } = this.#inFlight
    return { entries: entries + (later?.entries ?? 0), sinceMs, more: more || later?.more === true }
  }

  async #ping(answers: () => void): Promise<void> {
    await this.#recordPeer()
    await this.#get('/')
    answers()
    const { protocol, isSkerry, offersLink } = parseVersion(await this.#version())
    this.#isSkerry = isSkerry
    this.#isLinking = offersLink
    await this.#recordContact(offersLink)
    const wasInStep = this.#healthy && this.#isCollected
    this.#protocol = protocol === '' ? UNKNOWN : protocol
    if (protocol !== PIVOT_PROTOCOL) {
      this.#setHealth(
        true,
        `it speaks protocol '${this.#protocol.slice(0, 20)}', not '${PIVOT_PROTOCOL}'`,
      )
      this.#isCollected = true
      return
    }
    if (!wasInStep) {
      // Collect unsent writes first: the node deletes them once notified.
      for (const key of isSkerry ? [] : this.#options.keys) {
        await this.#options.collect(this.address, key, false)
      }
      this.#isCollected = true
      this.#hasRefusedPoll = false
      this.#markLagUnknown()
      if (!offersLink) await this.#recordAnswered()
    } else if (!isSkerry) await this.#collectUnsent()
    for (const key of this.#backlogs.keys()) this.#keysToNotify.add(key)
    this.#setHealth(true, '')
  }

  /**
   * Fetches writes from a follower that runs the Go server, in case it failed to push them. The Go server never retries
   * a failed push.
   */
  async #collectUnsent(): Promise<void> {
    for (const key of this.keys) {
      const theirs = await activityOf(this.#options.http, this.address, key)
      if (theirs === this.#lastEntries.get(key)) continue
      this.#lastEntries.set(key, theirs)
      if (theirs <= (await this.#options.lastEntry(key))) continue
      await this.#options.collect(this.address, key, false)
      this.#addToBacklog(key, 0)
    }
  }

  /** Detects which patterns the follower shares. Writes to other patterns don't wait for this follower. */
  async #recordAnswered(): Promise<void> {
    const { http, peers } = this.#options
    const answered: PivotKey[] = []
    for (const key of this.keys) {
      if (await sharesKey(http, this.address, key)) answered.push(key)
    }
    await peers.recordAnswered(peerName(this.address), answered)
  }

  /** Saves the follower in the peer list before first contacting it, so that this node keeps tombstones for it. */
  async #recordPeer(): Promise<void> {
    if (this.#isRecorded) return
    await this.#options.peers.expect(peerName(this.address), this.#options.keys)
    this.#isRecorded = true
  }

  /**
   * Records a contact with the follower, so that this node keeps tombstones for it.
   * @param linksNatively true to delete the record instead, since the follower's WebSocket link tracks its progress
   */
  async #recordContact(linksNatively: boolean): Promise<void> {
    const { peers, keys } = this.#options
    if (linksNatively) await peers.drop(peerName(this.address))
    else await peers.recordContact(peerName(this.address), keys)
  }

  /** Fetches the follower's protocol version as JSON. Returns `{}` if it is too old to report one. */
  async #version(): Promise<string> {
    try {
      return await this.#get(`${PIVOT_ROUTE}/version`)
    } catch (error) {
      if (error instanceof Refusal) return '{}'
      throw error
    }
  }

  #setHealth(healthy: boolean, reason: string): void {
    this.#lastCheck = this.#options.env.now()
    const changed = healthy !== this.#healthy || reason !== this.#reason
    if (!healthy) this.#isCollected = false
    this.#healthy = healthy
    this.#reason = reason
    if (changed && !this.#stopped) this.#options.changed()
  }

  async #get(route: string): Promise<string> {
    const { status, body } = await this.#options.http.request({
      method: 'GET',
      url: `http://${this.address}${route}`,
      timeoutMs: NOTIFY_TIMEOUT_MS,
      maxBytes: MAX_ANSWER_BYTES,
    })
    if (status !== 200) throw new Refusal(`it answers ${status} to GET ${route}`)
    return body
  }
}

export const UNKNOWN = 'unknown'

class Refusal extends Error {}
