import type { CancelTimer, Env } from '../../core/env.ts'
import { NS_PER_MS } from '../../core/env.ts'
import { type NodeReport, type PeerReport, readReport } from '../../core/fleet/report.ts'
import type { Link } from '../link/link.ts'

/** The most nodes whose reports are kept. */
const MAX_REPORTS = 1000

/**
 * Nodes that link to this one are told of all others up to this number of nodes. In a larger fleet they learn of this
 * node only, so that what a leader sends grows with the number of its nodes, not with its square.
 */
export const MAX_TOLD_REPORTS = 100

/** How long news wait for further ones. */
export const NEWS_DELAY_MS = 1000

/** How often figures are looked at, such as lag and space. */
export const FIGURES_INTERVAL_MS = 30_000

/** What all links together may carry of this: a round that took more is followed by a longer pause. */
const CHARACTERS_PER_SECOND = 50_000

/** The least time between two reports over a metered link: from the node that dialed, and to it. */
const METERED_PAUSE_MS = { up: 600_000, down: 3_600_000 }

/** Lag that is made up for sooner is nobody's news. */
const TOLD_LAG_MS = 10_000

/** What a node tells of itself besides its links. */
export type OwnFacts = Omit<NodeReport, 'id' | 'madeMs' | 'peers'>

/** What gossip needs of its node. */
export interface GossipHost {
  readonly env: Env
  readonly nodeId: string
  /** What this node tells of itself; undefined: it tells nothing, and asks for nothing. */
  readonly about: (() => OwnFacts) | undefined
  /** Those that it was linked with, and not told to forget. */
  peers(): readonly PeerReport[]
  /** The links that are let in. */
  links(): Iterable<Link>
  /** When an operator said that the node won't come back, in nanoseconds; undefined of any other. */
  forgotten(nodeId: string): bigint | undefined
}

/** A report as it travels. */
interface Told {
  readonly report: NodeReport
  readonly text: string
}

/**
 * What nodes report of themselves, passed on from link to link: so each knows of those beyond its peers. Only what
 * changed is sent, and only to peers that say they take it.
 */
export class Gossip {
  readonly #host: GossipHost
  readonly #reports = new Map<string, Told>()
  /** By link, when the reports were made that its peer has. */
  readonly #had = new WeakMap<Link, Map<string, number>>()
  #own: { readonly body: string; readonly told: Told } | undefined
  /** By metered link, the end of the pause after its last report. */
  readonly #pausedUntilMs = new WeakMap<Link, number>()
  #madeMs = 0
  #cancel: CancelTimer = () => undefined
  #cancelLook: CancelTimer = () => undefined
  #isDue = false
  /** Before this moment nothing is sent again. */
  #restMs = 0

  constructor(host: GossipHost) {
    this.#host = host
  }

  start(): void {
    if (this.#host.about === undefined) return
    this.#cancelLook = this.#host.env.setTimer(FIGURES_INTERVAL_MS, () => {
      this.changed()
      this.start()
    })
  }

  stop(): void {
    this.#cancel()
    this.#cancelLook()
  }

  /** What is known of all nodes, this one first. */
  get reports(): readonly NodeReport[] {
    const { about } = this.#host
    if (about === undefined) return []
    return [this.#report(about()), ...this.#others().map(({ report }) => report)]
  }

  /** What the node told last, as it came; undefined if it told nothing. */
  textOf(nodeId: string): string | undefined {
    return this.#reports.get(nodeId)?.text
  }

  /** A node has come or gone, or there is other news of this one: peers are told before long. */
  changed(): void {
    const { env, about } = this.#host
    if (about === undefined || this.#isDue) return
    this.#isDue = true
    const delayMs = Math.max(NEWS_DELAY_MS, this.#restMs - env.monotonicMs())
    this.#cancel = env.setTimer(delayMs, () => {
      this.#isDue = false
      this.#tellAll(about())
    })
  }

  /** Takes what a peer tells: of itself, and of others if it has all rights. */
  heard(link: Link, texts: readonly string[]): void {
    const peer = link.peer!.nodeId
    for (const text of texts) {
      const report = readReport(text)
      if (report === undefined || (link.restricted && report.id !== peer)) continue
      this.#hadBy(link).set(report.id, report.madeMs)
      this.keep({ report, text })
    }
  }

  /** Keeps a report, if it is news. */
  keep({ report, text }: Told): void {
    const { id, madeMs } = report
    if (id === this.#host.nodeId) {
      // From before a start with a clock that was ahead: what is told from now on must be newer.
      if (madeMs <= this.#madeMs) return
      this.#own = undefined
      this.#madeMs = madeMs
      return this.changed()
    }
    const known = this.#reports.get(id)
    if (known === undefined ? this.#reports.size >= MAX_REPORTS : known.report.madeMs >= madeMs) {
      return
    }
    this.#reports.set(id, { report, text })
    this.changed()
  }

  /** A node that can't keep what it gets ends its links, so that this is all it can tell: older is what it reported. */
  diskRefuses(nodeId: string, state: 'full' | 'failed'): void {
    const report = this.#reports.get(nodeId)?.report
    if (report === undefined || report.disk?.state === state) return
    const refusingSinceMs = Number(this.#host.env.now() / NS_PER_MS)
    const disk = { ...report.disk, state, refusingSinceMs }
    this.keep(toldOf({ ...report, madeMs: report.madeMs + 1, disk }))
  }

  #others(): Told[] {
    for (const [id, { report }] of this.#reports) {
      const forgotten = this.#host.forgotten(id)
      if (forgotten !== undefined && BigInt(Math.floor(report.madeMs)) * NS_PER_MS <= forgotten) {
        this.#reports.delete(id)
      }
    }
    return [...this.#reports.values()]
  }

  #report(facts: OwnFacts): NodeReport {
    const { env, nodeId } = this.#host
    const madeMs = Number(env.now() / NS_PER_MS)
    return { id: nodeId, madeMs, ...facts, peers: this.#host.peers() }
  }

  #tellAll(facts: OwnFacts): void {
    const own = this.#ownTold(facts)
    const others = this.#others()
    let characters = 0
    for (const link of this.#host.links()) {
      if (link.peer?.reports !== true || link.session?.open !== true) continue
      const isCheap = !link.terms.metered && others.length < MAX_TOLD_REPORTS
      const isWhole = !link.restricted && (link.dialed || isCheap)
      characters += this.#tell(link, isWhole ? [own, ...others] : [withoutPeers(own)])
    }
    this.#restMs = this.#host.env.monotonicMs() + (characters / CHARACTERS_PER_SECOND) * 1000
  }

  /** Sends what the peer does not have; returns how much that was. */
  #tell(link: Link, all: readonly Told[]): number {
    const nowMs = this.#host.env.monotonicMs()
    if (nowMs < (this.#pausedUntilMs.get(link) ?? nowMs)) return 0
    const had = this.#hadBy(link)
    const news = all.filter(({ report }) => report.madeMs > (had.get(report.id) ?? -Infinity))
    for (const { report } of news) had.set(report.id, report.madeMs)
    if (link.terms.metered && news.length > 0) {
      this.#pausedUntilMs.set(link, nowMs + METERED_PAUSE_MS[link.dialed ? 'up' : 'down'])
    }
    return link.tellReports(news.map(({ text }) => text))
  }

  /** This node's report: the one that was told last, as long as it still holds. */
  #ownTold(facts: OwnFacts): Told {
    const report = this.#report(facts)
    const peers = report.peers.map((peer) => coarse(peer, report.madeMs))
    const body = JSON.stringify({ ...report, madeMs: 0, peers })
    if (this.#own?.body === body) return this.#own.told
    this.#madeMs = Math.max(report.madeMs, this.#madeMs + 1)
    const told = toldOf({ ...report, madeMs: this.#madeMs, peers })
    this.#own = { body, told }
    return told
  }

  #hadBy(link: Link): Map<string, number> {
    const had = this.#had.get(link) ?? new Map<string, number>()
    this.#had.set(link, had)
    return had
  }
}

function toldOf(report: NodeReport): Told {
  return { report, text: JSON.stringify(report) }
}

/** For those who are told of this node only. */
function withoutPeers({ report }: Told): Told {
  return toldOf({ ...report, peers: [] })
}

/** Without what changes all the time, and what need not be said. */
function coarse(peer: PeerReport, nowMs: number): PeerReport {
  const { id, linked, sinceMs, durable, leads, replacedBy } = peer
  const { clockOffsetMs = 0, missing = 0, behindSinceMs = nowMs, more } = peer
  const isBehind = missing > 0 && nowMs - behindSinceMs >= TOLD_LAG_MS
  return {
    ...{ id, linked, sinceMs, replacedBy },
    ...(leads === true && { leads }),
    ...(durable === false && { durable }),
    ...(Math.abs(clockOffsetMs) >= 1000 && {
      clockOffsetMs: Math.round(clockOffsetMs / 1000) * 1000,
    }),
    ...(isBehind && { missing, behindSinceMs: Math.round(behindSinceMs / 1000) * 1000, more }),
  }
}
