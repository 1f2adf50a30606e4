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

/** The interval for noting that links last: after a power cut, their end is known to within that. */
const NOTE_LINKED_MS = 600_000

/** A peer that leaves a question unanswered for so long counts as away for people. */
export const UNANSWERED_MS = 4000

/** The state of a peer's disk, by the code with which it ends a link. */
const DISK_STATES: ReadonlyMap<string, 'full' | 'failed'> = new Map([
  ['SKERRY_STORE_FULL', 'full'],
  ['SKERRY_REDIS_FULL', 'full'],
  ['SKERRY_STORE_FAILED', 'failed'],
])

/** What the fleet needs of its node. */
export interface FleetHost {
  readonly store: Store
  readonly env: Env
  readonly about: (() => OwnFacts) | undefined
  readonly known: KnownPeers
  /** The links that are let in, by the id of the peer. */
  readonly admitted: ReadonlyMap<string, Link>
  lag(peer: KnownPeer): readonly KeyLag[]
}

/** All nodes, as far as this one knows: how they are, who is linked with whom, and what was known last of those away. */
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

  /** Reads what was kept; once that has worked, does nothing. */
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

  /** What nodes report of themselves, this one first; none if it is not told what to report. */
  get reports(): readonly NodeReport[] {
    const [own, ...others] = this.#gossip.reports
    if (own === undefined) return []
    return [{ ...own, peers: own.peers.map((peer) => this.#answering(peer)) }, ...others]
  }

  /** Somebody wants to know how the nodes are: the peers are asked for a sign of life. */
  look(): void {
    for (const link of this.#host.admitted.values()) link.look()
  }

  /** People are told that a node does not answer long before its link is given up. */
  #answering(peer: PeerReport): PeerReport {
    const link = this.#host.admitted.get(peer.id)
    if (link === undefined || link.unansweredMs < UNANSWERED_MS) return peer
    const nowMs = Number(this.#host.env.now() / NS_PER_MS)
    return { ...peer, linked: false, sinceMs: Math.round(nowMs - link.silentMs) }
  }

  /** True of a node that reported itself to anybody. */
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

  /** There is news of this node. */
  changed(): void {
    this.#gossip.changed()
  }

  /** A peer tells how nodes are. */
  heard(link: Link, reports: readonly string[]): void {
    this.#gossip.heard(link, reports)
  }

  get #peers(): readonly PeerReport[] {
    return this.#host.known.all.filter(({ forgotten }) => !forgotten).map((peer) => this.#of(peer))
  }

  /** When the last link with the node ended, in milliseconds since the epoch; undefined if that is not known. */
  endedMs(nodeId: string): number | undefined {
    return msOf(this.#departures.get(nodeId).ended)
  }

  /** The link that was the one with its peer is over. @param error why, as the peer said it if it did */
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
    // A disk that fails says so by itself; as long as the node runs, it is known all the same.
    noted.catch(() => undefined)
  }

  /** Another node was found at the address of one. */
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
    // A disk that fails says so by itself.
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
