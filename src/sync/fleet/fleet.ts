import { untilDone } from '../../core/once.ts'
import { type CancelTimer, type Env, NS_PER_MS } from '../../core/env.ts'
import type { SkerryError } from '../../core/errors.ts'
import { type NodeReport, type PeerReport, readReport } from '../../core/fleet/report.ts'
import type { Store } from '../../store/store.ts'
import { offsetMs } from '../clock/clocks.ts'
import { type Departure, Departures } from '../peers/departures.ts'
import { Gossip, type OwnFacts } from './gossip.ts'
import { LinkQuality } from './link-quality.ts'
import type { KnownPeer, KnownPeers } from '../peers/known.ts'
import type { KeyLag } from '../peers/lag.ts'
import { Traffic } from '../peers/traffic.ts'
import type { Link } from '../link/link.ts'

/** Interval of saving that links are up, which dates their end after a power cut. */
const NOTE_LINKED_MS = 600_000

/** A peer is shown as away when a ping is unanswered for this long. */
export const UNANSWERED_MS = 4000

/** The state of a peer's disk, by the code with which it ends a link. */
const DISK_STATES: ReadonlyMap<string, 'full' | 'failed'> = new Map([
  ['SKERRY_STORE_FULL', 'full'],
  ['SKERRY_REDIS_FULL', 'full'],
  ['SKERRY_STORE_FAILED', 'failed'],
])

export interface FleetHost {
  readonly store: Store
  readonly env: Env
  readonly about: (() => OwnFacts) | undefined
  readonly known: KnownPeers
  /** Admitted links by peer id. */
  readonly admitted: ReadonlyMap<string, Link>
  lag(peer: KnownPeer): readonly KeyLag[]
}

/** This node's view of all nodes: their health, their links, and the last known state of those away. */
export class Fleet {
  readonly quality: LinkQuality
  readonly traffic: Traffic
  readonly #host: FleetHost
  readonly #departures: Departures
  readonly #gossip: Gossip
  #cancel: CancelTimer = () => undefined

  constructor(host: FleetHost) {
    this.#host = host
    this.quality = new LinkQuality(host.env)
    this.traffic = new Traffic(host.store, host.env)
    this.#departures = new Departures(host.store)
    const { env, store, about, known, admitted } = host
    this.#gossip = new Gossip({
      ...{ env, nodeId: store.nodeId, about },
      peers: () => this.#peers,
      links: () => admitted.values(),
      forgotten: (nodeId) => {
        const peer = known.get(nodeId)
        return peer?.forgotten === true ? peer.since : undefined
      },
    })
  }

  /** Loads the saved state; does nothing after the first success. */
  readonly load = untilDone(() => this.#load())

  start(): void {
    this.#gossip.start()
    this.#noteLinkedLater()
  }

  async stop(): Promise<void> {
    this.#gossip.stop()
    this.#cancel()
    await this.#noteLinked()
  }

  /** The nodes' reports, this node's first; empty if reporting is off. */
  get reports(): readonly NodeReport[] {
    const [own, ...others] = this.#gossip.reports
    if (own === undefined) return []
    return [{ ...own, peers: own.peers.map((peer) => this.#answering(peer)) }, ...others]
  }

  /** Pings quiet peers, to freshen the status. */
  look(): void {
    for (const link of this.#host.admitted.values()) link.look()
  }

  /** Shows an unresponsive peer as unlinked, long before its link times out. */
  #answering(peer: PeerReport): PeerReport {
    const sinceMs = this.silentSinceMs(peer.id)
    return sinceMs === undefined ? peer : { ...peer, linked: false, sinceMs }
  }

  /** The last sign of life of a linked peer with an overdue pong, in Unix milliseconds; undefined for other nodes. */
  silentSinceMs(nodeId: string): number | undefined {
    const link = this.#host.admitted.get(nodeId)
    if (link === undefined || link.unansweredMs < UNANSWERED_MS) return undefined
    return Math.round(Number(this.#host.env.now() / NS_PER_MS) - link.silentMs)
  }

  /** True if a report of the node is known. */
  has(nodeId: string): boolean {
    return this.#gossip.textOf(nodeId) !== undefined
  }

  /** Notes which linked peers are late, now that the lag was counted. */
  noteLag(): void {
    const { known, admitted } = this.#host
    for (const peer of known.all) {
      if (admitted.has(peer.nodeId)) this.quality.noteLag(peer.nodeId, this.#host.lag(peer))
    }
  }

  /** Schedules gossip after a change of this node's state. */
  changed(): void {
    this.#gossip.changed()
  }

  /** Receives node reports from a peer. */
  heard(link: Link, reports: readonly string[]): void {
    this.#gossip.heard(link, reports)
  }

  get #peers(): readonly PeerReport[] {
    return this.#host.known.all.filter(({ forgotten }) => !forgotten).map((peer) => this.#of(peer))
  }

  /** The end of the last link with a node, in Unix milliseconds; undefined if unknown. */
  endedMs(nodeId: string): number | undefined {
    return msOf(this.#departures.get(nodeId).ended)
  }

  /**
   * Records the end of an admitted link.
   * @param error the reason, with the peer's own as its cause
   */
  ended({ peer, clockOffsetNs }: Link, error: SkerryError): void {
    this.quality.noteEnd(peer!.nodeId, error)
    if (this.#host.about === undefined) return
    const disk = DISK_STATES.get((error.cause as Partial<SkerryError> | undefined)?.code ?? '')
    if (disk !== undefined) this.#gossip.diskRefuses(peer!.nodeId, disk)
    this.changed()
    const report = this.#gossip.textOf(peer!.nodeId)
    const noted = this.#departures.note(peer!.nodeId, {
      ended: this.#host.env.now(),
      replacedBy: undefined,
      ...(clockOffsetNs !== undefined && { clockOffset: clockOffsetNs }),
      ...(report !== undefined && { report }),
    })
    // A disk failure is reported elsewhere, and the record stays in memory.
    noted.catch(() => undefined)
  }

  /** Records that another node took over a node's address. */
  async replaced(nodeId: string, replacedBy: string): Promise<void> {
    const { store, about } = this.#host
    if (about !== undefined && nodeId !== store.nodeId)
      await this.#departures.note(nodeId, { replacedBy })
  }

  #noteLinkedLater(): void {
    if (this.#host.about === undefined) return
    this.#cancel = this.#host.env.setTimer(NOTE_LINKED_MS, () => {
      void this.#noteLinked()
      this.#noteLinkedLater()
    })
  }

  async #noteLinked(): Promise<void> {
    const { about, admitted, env } = this.#host
    if (about === undefined) return
    const noted = admitted.size > 0 ? [this.#departures.noteLinked(env.now())] : []
    // A disk failure is reported elsewhere.
    await Promise.allSettled([...noted, this.traffic.save()])
  }

  async #load(): Promise<void> {
    const { known } = this.#host
    await known.load()
    if (this.#host.about !== undefined) await this.traffic.load()
    await this.#departures.load((nodeId) => known.get(nodeId)?.forgotten === false)
    const peers = known.all.filter(({ forgotten }) => !forgotten)
    await this.#departures.endAll(peers.map(({ nodeId, since }) => [nodeId, since]))
    for (const [, { report: text }] of this.#departures.all) {
      const report = text === undefined ? undefined : readReport(text)
      if (report !== undefined) this.#gossip.keep({ report, text: text! })
    }
  }

  #of(peer: KnownPeer): PeerReport {
    const { nodeId: id, durable } = peer
    const link = this.#host.admitted.get(id)
    const departure = this.#departures.get(id)
    return {
      ...{ id, durable, linked: link !== undefined },
      ...(link === undefined ? awayOf(departure) : linkedOf(link, peer, departure)),
      ...this.#behind(this.#host.lag(peer)),
    }
  }

  #behind(lag: readonly KeyLag[]): Partial<PeerReport> {
    const missing = lag.reduce((sum, { entries }) => sum + entries, 0)
    const more = lag.some((one) => one.more)
    if (missing === 0) return more ? { missing, more } : { missing }
    const seconds = Math.max(...lag.map((one) => one.seconds))
    const behindSinceMs = Math.round(Number(this.#host.env.now() / NS_PER_MS) - seconds * 1000)
    return { missing, behindSinceMs, ...(more && { more }) }
  }
}

function awayOf({ ended, clockOffset, replacedBy }: Departure): Partial<PeerReport> {
  return { sinceMs: msOf(ended), clockOffsetMs: offsetOf(clockOffset), replacedBy }
}

function linkedOf(link: Link, { since }: KnownPeer, { ended }: Departure): Partial<PeerReport> {
  const { clockOffsetNs, leads } = link
  return {
    ...{ sinceMs: msOf(since), endedMs: msOf(ended), leads },
    clockOffsetMs: offsetOf(clockOffsetNs),
  }
}

function msOf(stamp: bigint | undefined): number | undefined {
  return stamp === undefined ? undefined : Number(stamp / NS_PER_MS)
}

function offsetOf(offset: bigint | undefined): number | undefined {
  return offset === undefined ? undefined : offsetMs(offset)
}
