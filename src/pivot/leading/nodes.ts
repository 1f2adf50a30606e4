import { urlPath } from '../../core/path.ts'
import type { Env } from '../../core/env.ts'
import { messageOf } from '../../core/errors.ts'
import type { HttpClient } from '../protocol/http.ts'
import { MAX_ANSWER_BYTES, TRIGGER_LIMIT_MS } from '../protocol/http.ts'
import type { PivotKey } from '../protocol/keys.ts'
import { peerName } from '../protocol/address.ts'
import { activityOf } from '../protocol/collect.ts'
import type { KeyLag } from '../../sync/peers/lag.ts'
import type { PivotPeers } from '../protocol/peers.ts'
import { parseVersion, PIVOT_PROTOCOL, PIVOT_ROUTE } from '../protocol/wire.ts'

/** A node as its leader sees it. */
export interface NodeHealth {
  readonly address: string
  readonly healthy: boolean
  /** Nanoseconds of wall time; 0 before the first check. */
  readonly lastCheck: bigint
  /** The protocol that it names, or `unknown`. */
  readonly protocol: string
  readonly compatible: boolean
  /** Why it is not healthy, or not compatible. */
  readonly reason: string
  /**
   * How far it is behind with each key: changes that it has not been told of, or has not fetched; a path counts with
   * each of its changes, and `seconds` is for how long the first has waited. With `more`, nothing is known of what it
   * has, because it has not been told of the key since it was last away, or since this node started.
   */
  readonly lag: readonly KeyLag[]
  /** Keys that it is not told of, and that nothing is taken over of: who registered it may not write them. */
  readonly barredKeys: readonly string[]
}

/** What a node needs of the leader it belongs to. */
export interface NodeHost {
  readonly env: Env
  readonly http: HttpClient
  /** The keys that the node is to be told of. */
  readonly keys: readonly PivotKey[]
  /** See {@link NodeHealth.barredKeys}. */
  readonly barredKeys: readonly string[]
  readonly peers: PivotPeers
  readonly checkIntervalMs: number
  /** Called when something in its health has changed. */
  changed(): void
  /** The `lastEntry` that Go nodes are told. */
  lastEntry(key: PivotKey): Promise<bigint>
  /**
   * Takes over what only this Go node has of the key.
   * @param isFetching it is about to fetch the key; otherwise it is seen to that it finds what it lacks
   */
  collect(address: string, key: PivotKey, isFetching: boolean): Promise<void>
}

/** A Go node is told of a key no more often than this: each call may have it fetch the whole list. */
const CALL_PAUSE_MS = 200

/** A node that links natively, or that never fetches, is checked with one interval of so many, and after this at most. */
const REST_INTERVALS = 10
const MAX_REST_MS = 30_000

const DEAF =
  'it answers the call and never asks for news: it may lack the rights to read here, follow another leader, or have ' +
  'no way to this address'

/** How far the clocks of a node and its leader may be apart for {@link NodePeer.own} to see an overlap. */
const OVERLAP_NS = 1_000_000_000n

interface Pending {
  entries: number
  sinceMs: number
  more: boolean
}

const NOTHING: Pending = { entries: 0, sinceMs: 0, more: false }

/**
 * One node of this leader: told of each key that changed, one request at a time, however many changes come
 * meanwhile. While it is unhealthy it is only checked; when it is back it is told of every key.
 */
export class NodePeer {
  readonly address: string
  readonly #host: NodeHost
  /** What it has yet to fetch, by key. */
  readonly #pending = new Map<PivotKey, Pending>()
  /** The keys to tell it of, in order. */
  readonly #due = new Set<PivotKey>()
  #healthy = false
  #protocol = UNKNOWN
  #isSkerry = false
  #isLinking = false
  /** Whether it answers at all, as the check that is under way finds out. */
  #contact: Promise<boolean> | undefined
  #restsUntilMs = 0
  /** What only it has is here, as far as it was written before it came back. */
  #isRead = false
  /** Somebody from its host has asked for news since it was read last. */
  #isSuspected = false
  /** Keys that it was told of without asking for them since it asked last. */
  readonly #unasked = new Set<PivotKey>()
  /** True if it may have asked for news during the call that is under way. */
  #hasAsked = false
  /** Its own `lastEntry` of each key at the last check. */
  readonly #lastEntries = new Map<PivotKey, bigint>()
  #isPausing = false
  #introduced = false
  #lastCheck = 0n
  #reason = 'it has not been checked yet'
  /** The key that it is being told of, and what it owed of it as that began. */
  #telling: PivotKey | undefined
  #told: Pending = NOTHING
  /** When it was last told of a key: wall time. */
  readonly #toldAt = new Map<PivotKey, bigint>()
  #stopped = false

  constructor(host: NodeHost, address: string) {
    this.#host = host
    this.address = address
    this.#oweAll()
  }

  /** The keys that it is told of. */
  get keys(): readonly PivotKey[] {
    return this.#host.keys
  }

  get health(): NodeHealth {
    const compatible = this.#protocol === PIVOT_PROTOCOL
    const nowMs = this.#host.env.monotonicMs()
    return {
      address: this.address,
      healthy: this.#healthy && !this.#isDeaf,
      lastCheck: this.#lastCheck,
      protocol: this.#protocol,
      compatible,
      reason: this.#healthy && this.#isDeaf ? DEAF : this.#reason,
      barredKeys: this.#host.barredKeys,
      lag: this.#host.keys.map((key) => {
        const { entries, sinceMs, more } = this.#owed(key)
        const seconds = entries > 0 || more ? Math.max(0, (nowMs - sinceMs) / 1000) : 0
        return { key: key.path, entries, seconds, more }
      }),
    }
  }

  /** Others have changed the key: it is told at once. */
  owe(key: PivotKey, entries: number): void {
    this.#count(key, entries)
    if (!this.#host.keys.includes(key)) return
    this.#due.add(key)
    this.#pump()
  }

  /** Notes a request for the news of a key that may be its own. */
  asked(key: PivotKey): void {
    if (this.#telling === key) this.#hasAsked = true
  }

  /** True if it is registered by a name rather than by an IP address. */
  get hasHostName(): boolean {
    return !/^(\[|[\d.]+:)/.test(this.address)
  }

  /** True if requests from the IP address may be its own. */
  isAt(address: string): boolean {
    const host = this.address.slice(0, this.address.lastIndexOf(':')).replace(/^\[|\]$/g, '')
    return host === address
  }

  /**
   * Somebody from its host asks for news. A Go node that gets some deletes what this leader lacks, so it has to be read
   * before.
   * @returns true if it may be the one that asks, and has not been read yet
   */
  async hasToBeRead(): Promise<boolean> {
    if (this.#isRead || this.#stopped) return false
    const answers = this.#check()
    if (this.#isSuspected) return answers
    this.#isSuspected = true
    return true
  }

  /** Takes over what it has of a key that it is about to fetch, if it may be the one that asks for the list. */
  async readBefore(key: PivotKey): Promise<void> {
    if (!this.#isRead || this.#isSkerry || !this.#healthy || this.#stopped) return
    await this.#host.collect(this.address, key, true)
  }

  /**
   * A write of its own, so it says. It is told with the next check, in case that is not true. A Go node looks
   * for news only above its own newest time: if it wrote while it was being told of others' changes, it
   * may have passed them over, and is told again.
   */
  own(key: PivotKey, entries: number, stamp: bigint): void {
    const toldAt = this.#toldAt.get(key) ?? 0n
    if (this.#due.has(key) || this.#telling === key || stamp <= toldAt + OVERLAP_NS) {
      this.owe(key, entries)
    } else {
      this.#count(key, 0)
    }
  }

  /** Looks how it is, unless that was done a moment ago, and tells it what it has missed. */
  check(): void {
    if (this.#host.env.monotonicMs() >= this.#restsUntilMs) void this.#check()
  }

  stop(): void {
    this.#stopped = true
  }

  /** Resolves as soon as it is known whether it answers. */
  #check(): Promise<boolean> {
    if (this.#stopped) return Promise.resolve(false)
    this.#contact ??= new Promise((answers) => void this.#look(answers))
    return this.#contact
  }

  async #look(answers: (isThere: boolean) => void): Promise<void> {
    try {
      await this.#ping(() => answers(true))
    } catch (error) {
      this.#set(false, messageOf(error))
    }
    this.#contact = undefined
    answers(false)
    const isResting = this.#healthy && (this.#isLinking || this.#isDeaf)
    const { env, checkIntervalMs } = this.#host
    const restMs = isResting ? Math.min(REST_INTERVALS * checkIntervalMs, MAX_REST_MS) : 0
    this.#restsUntilMs = env.monotonicMs() + restMs
    this.#pump()
  }

  /** True if it answers each call without ever asking for news. */
  get #isDeaf(): boolean {
    return this.#unasked.size > 0 && this.#unasked.size === this.#host.keys.length
  }

  #oweAll(): void {
    for (const key of this.#host.keys) {
      this.#count(key, 0)
      this.#pending.get(key)!.more = true
    }
  }

  #count(key: PivotKey, entries: number): void {
    if (!this.#host.keys.includes(key)) return
    const pending = this.#pending.get(key)
    if (pending !== undefined) pending.entries += entries
    else this.#pending.set(key, { entries, sinceMs: this.#host.env.monotonicMs(), more: false })
  }

  #pump(): void {
    if (this.#telling !== undefined || this.#isPausing || this.#stopped || !this.#healthy) return
    if (this.#protocol !== PIVOT_PROTOCOL) return
    const [key] = this.#due
    if (key === undefined) return
    this.#telling = key
    this.#tell(key)
      .catch((error: unknown) => this.#set(false, messageOf(error)))
      .finally(() => {
        this.#toldAt.set(key, this.#host.env.now())
        this.#telling = undefined
        this.#pause()
        this.#pump()
      })
  }

  #pause(): void {
    if (this.#isSkerry) return
    this.#isPausing = true
    this.#host.env.setTimer(CALL_PAUSE_MS, () => {
      this.#isPausing = false
      this.#pump()
    })
  }

  async #tell(key: PivotKey): Promise<void> {
    const before = this.#pending.get(key) ?? { ...NOTHING, sinceMs: this.#host.env.monotonicMs() }
    this.#told = before
    this.#due.delete(key)
    // What comes from here on may be missing in what it fetches.
    this.#pending.delete(key)
    this.#hasAsked = false
    try {
      await this.#get(`${PIVOT_ROUTE}/synchronize/pivot?key=${urlPath(key.path)}`)
      this.#heardOf(key, this.#isSkerry || this.#hasAsked)
      this.#set(true, '')
    } catch (error) {
      this.#pending.set(key, this.#owed(key))
      throw error
    } finally {
      this.#told = NOTHING
    }
  }

  /** Notes whether it asked for news when it was told that there are some. */
  #heardOf(key: PivotKey, hasAsked: boolean): void {
    const wasDeaf = this.#isDeaf
    if (hasAsked) this.#unasked.clear()
    else this.#unasked.add(key)
    if (this.#isDeaf) this.#oweAll()
    // It may just not share this key: the next check tries the others.
    else if (!hasAsked) for (const other of this.keys) if (other !== key) this.#count(other, 0)
    if (this.#isDeaf !== wasDeaf) this.#host.changed()
  }

  /** What it owes of a key; what it is just being told of is owed until it has answered. */
  #owed(key: PivotKey): Pending {
    const later = this.#pending.get(key)
    if (this.#telling !== key || this.#told === NOTHING) return later ?? NOTHING
    const { entries, sinceMs, more } = this.#told
    return { entries: entries + (later?.entries ?? 0), sinceMs, more: more || later?.more === true }
  }

  async #ping(answers: () => void): Promise<void> {
    await this.#introduce()
    await this.#get('/')
    answers()
    const { protocol, isSkerry, offersLink } = parseVersion(await this.#version())
    this.#isSkerry = isSkerry
    this.#isLinking = offersLink
    await this.#met(offersLink)
    const wasInStep = this.#healthy && this.#isRead
    this.#protocol = protocol === '' ? UNKNOWN : protocol
    if (protocol !== PIVOT_PROTOCOL) {
      this.#set(
        true,
        `it speaks protocol '${this.#protocol.slice(0, 20)}', not '${PIVOT_PROTOCOL}'`,
      )
      this.#isRead = true
      return
    }
    if (!wasInStep) {
      // First what only it has: as soon as it is told, it deletes that.
      for (const key of isSkerry ? [] : this.#host.keys) {
        await this.#host.collect(this.address, key, false)
      }
      this.#isRead = true
      this.#isSuspected = false
      this.#oweAll()
    } else if (!isSkerry) await this.#collectUnsent()
    for (const key of this.#pending.keys()) this.#due.add(key)
    this.#set(true, '')
  }

  /** Finds writes whose push failed between two checks. A Go node never repeats it, and ignores older news. */
  async #collectUnsent(): Promise<void> {
    for (const key of this.keys) {
      const theirs = await activityOf(this.#host.http, this.address, key)
      if (theirs === this.#lastEntries.get(key)) continue
      this.#lastEntries.set(key, theirs)
      if (theirs <= (await this.#host.lastEntry(key))) continue
      await this.#host.collect(this.address, key, false)
      this.#count(key, 0)
    }
  }

  /** It may hold what is shared, though nobody has reached it yet. */
  async #introduce(): Promise<void> {
    if (this.#introduced) return
    await this.#host.peers.expect(peerName(this.address), this.#host.keys)
    this.#introduced = true
  }

  /** One that links natively acknowledges what it has, and counts by that. */
  async #met(linksNatively: boolean): Promise<void> {
    const { peers, keys } = this.#host
    if (linksNatively) await peers.drop(peerName(this.address))
    else await peers.heard(peerName(this.address), keys)
  }

  /** What `/version` says; nothing if it answers anything but 200, as peers of old do. */
  async #version(): Promise<string> {
    try {
      return await this.#get(`${PIVOT_ROUTE}/version`)
    } catch (error) {
      if (error instanceof Refusal) return '{}'
      throw error
    }
  }

  #set(healthy: boolean, reason: string): void {
    this.#lastCheck = this.#host.env.now()
    const changed = healthy !== this.#healthy || reason !== this.#reason
    if (!healthy) this.#isRead = false
    this.#healthy = healthy
    this.#reason = reason
    if (changed && !this.#stopped) this.#host.changed()
  }

  async #get(route: string): Promise<string> {
    const { status, body } = await this.#host.http.request({
      method: 'GET',
      url: `http://${this.address}${route}`,
      timeoutMs: TRIGGER_LIMIT_MS,
      maxBytes: MAX_ANSWER_BYTES,
    })
    if (status !== 200) throw new Refusal(`it answers ${status} to GET ${route}`)
    return body
  }
}

/** The protocol of a node that names none. */
export const UNKNOWN = 'unknown'

/** An answer other than 200. */
class Refusal extends Error {}
