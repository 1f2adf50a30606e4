import { urlPath } from '../../../core/path.ts'
import type { Env } from '../../../core/env.ts'
import { messageOf } from '../../../core/errors.ts'
import { type HttpClient, MAX_ANSWER_BYTES, NOTIFY_TIMEOUT_MS } from '../protocol/http.ts'
import type { PivotKey } from '../protocol/keys.ts'
import { peerName } from '../protocol/address.ts'
import { activityOf } from '../protocol/collect.ts'
import type { KeyLag } from '../../../sync/peers/lag.ts'
import type { PivotPeers } from '../protocol/peers.ts'
import { parseVersion, PIVOT_PROTOCOL, PIVOT_ROUTE } from '../protocol/wire.ts'

export interface NodeHealth {
  readonly address: string
  readonly healthy: boolean
  /** Wall time of the last health check, in nanoseconds; 0 before the first. */
  readonly lastCheck: bigint
  /** The node's protocol version, or `unknown`. */
  readonly protocol: string
  readonly compatible: boolean
  readonly reason: string
  /**
   * The changes that the node has yet to fetch, by key. `more` means that the lag is unknown, because the node was not
   * notified since it returned or this leader started.
   */
  readonly lag: readonly KeyLag[]
  /** Keys not exchanged with the node, because the principal that registered it may not write them. */
  readonly barredKeys: readonly string[]
}

export interface NodePeerOptions {
  readonly env: Env
  readonly http: HttpClient
  readonly keys: readonly PivotKey[]
  readonly barredKeys: readonly string[]
  readonly peers: PivotPeers
  readonly checkIntervalMs: number
  changed(): void
  lastEntry(key: PivotKey): Promise<bigint>
  /**
   * Merges a Go node's unsent writes of a key.
   * @param isFetching true if the node is about to fetch the key; otherwise `lastEntry` is raised as needed
   */
  collect(address: string, key: PivotKey, isFetching: boolean): Promise<void>
}

/** Minimum interval between notifications of a Go node: each may make it fetch the whole list. */
const NOTIFY_PAUSE_MS = 200

/** Factor and upper bound for the longer health check interval of nodes that link natively or never pull. */
const IDLE_CHECK_FACTOR = 10
const MAX_IDLE_CHECK_MS = 30_000

const NEVER_POLLS =
  'it answers the call and never asks for news: it may lack the rights to read here, follow another leader, or have ' +
  'no way to this address'

/** Clock skew allowed when deciding whether a node's write overlapped with a notification. */
const OVERLAP_NS = 1_000_000_000n

interface Backlog {
  entries: number
  sinceMs: number
  more: boolean
}

const NO_BACKLOG: Backlog = { entries: 0, sinceMs: 0, more: false }

/**
 * A leader's connection to one node. The node is notified of changed keys, one request at a time. An unhealthy node
 * only gets health checks, and is notified of every key once it is back.
 */
export class NodePeer {
  readonly address: string
  readonly #options: NodePeerOptions
  readonly #pending = new Map<PivotKey, Backlog>()
  readonly #due = new Set<PivotKey>()
  #healthy = false
  #protocol = UNKNOWN
  #isSkerry = false
  #isLinking = false
  /** The health check in progress; resolves to whether the node responds. */
  #healthCheck: Promise<boolean> | undefined
  #nextCheckMs = 0
  /** True once the writes that the node made while away are collected. */
  #isCollected = false
  /** True if a poll came from the node's host since its unsent writes were last collected. */
  #hostHasPolled = false
  /** Keys whose notifications the node has ignored since it last polled. */
  readonly #ignoredKeys = new Set<PivotKey>()
  /** True if the node may have polled during the current notification. */
  #hasPolled = false
  /** The newest change time of each key, as the node reported it at the last check. */
  readonly #lastEntries = new Map<PivotKey, bigint>()
  #isPausing = false
  #isRecorded = false
  #lastCheck = 0n
  #reason = 'it has not been checked yet'
  /** The key of the notification in flight, and the backlog that it covers. */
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
      reason: this.#healthy && this.#neverPolls ? NEVER_POLLS : this.#reason,
      barredKeys: this.#options.barredKeys,
      lag: this.#options.keys.map((key) => {
        const { entries, sinceMs, more } = this.#backlog(key)
        const seconds = entries > 0 || more ? Math.max(0, (nowMs - sinceMs) / 1000) : 0
        return { key: key.path, entries, seconds, more }
      }),
    }
  }

  /** Counts changes made by others, and notifies the node at once. */
  recordChanges(key: PivotKey, entries: number): void {
    this.#count(key, entries)
    if (!this.#options.keys.includes(key)) return
    this.#due.add(key)
    this.#notifyNext()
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
   * Handles a poll from the node's host.
   * @returns true if the poll must be refused, because it may come from this node and would delete unsent writes
   */
  async needsCollecting(): Promise<boolean> {
    if (this.#isCollected || this.#stopped) return false
    const answers = this.#check()
    if (this.#hostHasPolled) return answers
    this.#hostHasPolled = true
    return true
  }

  /** Collects a healthy Go node's unsent writes before it fetches the key. */
  async collectBefore(key: PivotKey): Promise<void> {
    if (!this.#isCollected || this.#isSkerry || !this.#healthy || this.#stopped) return
    await this.#options.collect(this.address, key, true)
  }

  /**
   * Counts writes that claim to come from this node. It is notified at the next check, in case the claim is false. A
   * write during a notification causes another one at once, since a Go node ignores changes older than its own newest
   * write.
   */
  recordOwnWrites(key: PivotKey, entries: number, stamp: bigint): void {
    const notifiedAt = this.#notifiedAt.get(key) ?? 0n
    if (this.#due.has(key) || this.#notifying === key || stamp <= notifiedAt + OVERLAP_NS) {
      this.recordChanges(key, entries)
    } else {
      this.#count(key, 0)
    }
  }

  /** Checks the node's health if a check is due, and notifies it of missed changes. */
  check(): void {
    if (this.#options.env.monotonicMs() >= this.#nextCheckMs) void this.#check()
  }

  stop(): void {
    this.#stopped = true
  }

  /** Starts or joins a health check. Resolves as soon as it is known whether the node responds. */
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
      this.#count(key, 0)
      this.#pending.get(key)!.more = true
    }
  }

  #count(key: PivotKey, entries: number): void {
    if (!this.#options.keys.includes(key)) return
    const pending = this.#pending.get(key)
    if (pending !== undefined) pending.entries += entries
    else this.#pending.set(key, { entries, sinceMs: this.#options.env.monotonicMs(), more: false })
  }

  #notifyNext(): void {
    if (this.#notifying !== undefined || this.#isPausing || this.#stopped || !this.#healthy) return
    if (this.#protocol !== PIVOT_PROTOCOL) return
    const [key] = this.#due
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
    const before = this.#pending.get(key) ?? {
      ...NO_BACKLOG,
      sinceMs: this.#options.env.monotonicMs(),
    }
    this.#inFlight = before
    this.#due.delete(key)
    // Changes from now on may miss this fetch, so they start a new backlog.
    this.#pending.delete(key)
    this.#hasPolled = false
    try {
      await this.#get(`${PIVOT_ROUTE}/synchronize/pivot?key=${urlPath(key.path)}`)
      this.#recordResponse(key, this.#isSkerry || this.#hasPolled)
      this.#setHealth(true, '')
    } catch (error) {
      this.#pending.set(key, this.#backlog(key))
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
    else if (!hasPolled) for (const other of this.keys) if (other !== key) this.#count(other, 0)
    if (this.#neverPolls !== neverPolled) this.#options.changed()
  }

  /** The backlog of a key, including the changes of an unanswered notification. */
  #backlog(key: PivotKey): Backlog {
    const later = this.#pending.get(key)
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
      this.#hostHasPolled = false
      this.#markLagUnknown()
    } else if (!isSkerry) await this.#collectUnsent()
    for (const key of this.#pending.keys()) this.#due.add(key)
    this.#setHealth(true, '')
  }

  /** Collects writes whose push failed since the last check. A Go node never retries a push. */
  async #collectUnsent(): Promise<void> {
    for (const key of this.keys) {
      const theirs = await activityOf(this.#options.http, this.address, key)
      if (theirs === this.#lastEntries.get(key)) continue
      this.#lastEntries.set(key, theirs)
      if (theirs <= (await this.#options.lastEntry(key))) continue
      await this.#options.collect(this.address, key, false)
      this.#count(key, 0)
    }
  }

  /** Records the node as a peer before first contact, since it may already have shared data. */
  async #recordPeer(): Promise<void> {
    if (this.#isRecorded) return
    await this.#options.peers.expect(peerName(this.address), this.#options.keys)
    this.#isRecorded = true
  }

  /** Records the contact. A natively linked node is tracked by its acknowledgements instead. */
  async #recordContact(linksNatively: boolean): Promise<void> {
    const { peers, keys } = this.#options
    if (linksNatively) await peers.drop(peerName(this.address))
    else await peers.recordContact(peerName(this.address), keys)
  }

  /** Fetches the node's protocol version as JSON. Old nodes lack the route, which yields an empty object. */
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

/** A response with a status other than 200. */
class Refusal extends Error {}
