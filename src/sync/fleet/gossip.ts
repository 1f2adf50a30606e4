import { type CancelTimer, NS_PER_MS, wallMs } from '../../core/env.ts'
import { type Diagnosis, summarized } from '../../core/fleet/findings.ts'
import {
  allLinkedSinceMs,
  type BackupReport,
  MAX_REPORTED_FINDINGS,
  type NodeReport,
  type PeerReport,
  readReport,
} from '../../core/fleet/report.ts'
import { intersect } from '../../core/path.ts'
import type { SyncContext } from '../link/context.ts'
import type { Link } from '../link/link.ts'

const MAX_REPORTS = 1000

/**
 * The number of nodes from which gossip is restricted. From this size on, a node sends only its own health report over
 * incoming connections. This keeps a leader's traffic linear in the number of followers.
 */
export const MAX_RELAYED_REPORTS = 100

/** Delay before changed health reports are gossiped, so that several changes share one message. */
export const BATCH_DELAY_MS = 1000

/** Interval at which a node refreshes the metrics that it gossips, such as replication lag and disk space. */
export const FIGURES_INTERVAL_MS = 30_000

/** Rate limit of gossip to all peers together. The more a gossip round sends, the later the next one starts. */
const CHARACTERS_PER_SECOND = 50_000

/** Minimum gossip interval on a connection billed by the byte: `up` for the dialing node, `down` for its peer. */
const METERED_PAUSE_MS = { up: 600_000, down: 3_600_000 }

/** Replication lag below this is left out of gossiped reports, so that they rarely change. */
export const MIN_REPORTED_LAG_MS = 10_000

/** The facts that a node reports on itself, such as version and disk space. */
export type OwnFacts = Omit<NodeReport, 'id' | 'madeMs' | 'peers'>

/** Answers for a node and all nodes behind it. `own` has no leader among its peers. */
export type RegionDiagnosis = (own: NodeReport, others: readonly NodeReport[]) => Diagnosis

/** This node's report, and the one that stands for its whole region if a leader needs that. Both have one date. */
interface OwnReport extends EncodedReport {
  readonly ofRegion: EncodedReport | undefined
}

interface EncodedReport {
  readonly report: NodeReport
  readonly text: string
}

/**
 * Spreads the health reports of nodes by gossip, so that each node also knows nodes that it has no link with. Only
 * changed reports are sent, and only to peers that accept them.
 */
export class Gossip {
  readonly #context: SyncContext
  readonly #ownFacts: (() => OwnFacts) | undefined
  readonly #peers: () => readonly PeerReport[]
  readonly #diagnoseRegion: RegionDiagnosis | undefined
  readonly #reports = new Map<string, EncodedReport>()
  /** Tracks which health reports each connected peer already has, as the newest report time per reporting node. */
  readonly #sentMs = new WeakMap<Link, Map<string, number>>()
  /** The last report that each link's peer has sent on itself. */
  readonly #firstHand = new WeakMap<Link, EncodedReport>()
  /** The report that was known of each link's peer when the link opened. */
  readonly #atOpening = new WeakMap<Link, EncodedReport | undefined>()
  #lastOwnReport: { readonly body: string; readonly encoded: OwnReport } | undefined
  /** The earliest time of the next gossip message, for each connection that is billed by the byte. */
  readonly #pausedUntilMs = new WeakMap<Link, number>()
  #madeMs = 0
  #cancelRound: CancelTimer = () => undefined
  #cancelRefresh: CancelTimer = () => undefined
  #isRoundScheduled = false
  #nextRoundMs = 0

  /**
   * @param about supplies this node's health report; undefined turns gossip off
   * @param peers supplies this node's reports on its peers, except peers that an operator has declared gone
   */
  constructor(
    context: SyncContext,
    about: (() => OwnFacts) | undefined,
    peers: () => readonly PeerReport[],
    diagnoseRegion?: RegionDiagnosis,
  ) {
    this.#diagnoseRegion = diagnoseRegion
    this.#context = context
    this.#ownFacts = about
    this.#peers = peers
  }

  start(): void {
    if (this.#ownFacts === undefined) return
    this.#cancelRefresh = this.#context.env.setTimer(FIGURES_INTERVAL_MS, () => {
      this.changed()
      this.start()
    })
  }

  stop(): void {
    this.#cancelRound()
    this.#cancelRefresh()
  }

  /** The reports of all nodes, this node's first. */
  get reports(): readonly NodeReport[] {
    const about = this.#ownFacts
    if (about === undefined) return []
    return [this.#makeOwnReport(about()), ...this.#others().map(({ report }) => report)]
  }

  /** The report of each linked peer, with the patterns whose changes this node receives from it. */
  get linkedPeers(): { report: NodeReport; received: readonly string[] }[] {
    return [...this.#context.admitted.values()].flatMap(({ peer, session }) => {
      const report = this.#reports.get(peer!.nodeId)?.report
      return report && session ? { report, received: session.sharing.taken } : []
    })
  }

  reportOf(nodeId: string): NodeReport | undefined {
    return this.#reports.get(nodeId)?.report
  }

  /** Returns a node's latest report as the JSON text that was received. */
  textOf(nodeId: string): string | undefined {
    return this.#reports.get(nodeId)?.text
  }

  changed(): void {
    const { env } = this.#context
    const about = this.#ownFacts
    if (about === undefined || this.#isRoundScheduled) return
    this.#isRoundScheduled = true
    const delayMs = Math.max(BATCH_DELAY_MS, this.#nextRoundMs - env.monotonicMs())
    this.#cancelRound = env.setTimer(delayMs, () => {
      this.#isRoundScheduled = false
      this.#broadcast(about())
    })
  }

  /** Sends a peer the reports that it lacks at once, since it has asked. */
  flush(link: Link): void {
    if (this.#ownFacts === undefined) return
    this.#pausedUntilMs.delete(link)
    this.#sendDue(link, this.#encodeOwnReport(this.#ownFacts()), this.#others())
  }

  /** Stores the health reports gossiped by a peer. A peer with limited permissions may report only on itself. */
  receive(link: Link, texts: readonly string[]): void {
    const peer = link.peer!.nodeId
    for (const text of texts) {
      const report = readReport(text)
      if (report === undefined || (link.restricted && report.id !== peer)) continue
      this.#sentMsOf(link).set(report.id, report.madeMs)
      if (report.id === peer) this.#firstHand.set(link, { report, text })
      this.keep({ report, text })
      this.#preferFirstHand(report.id, report.id === peer)
    }
  }

  /**
   * Replaces a report from an earlier run of a linked peer, whose clock may have been fast. The peer's current report is
   * dated after that one, so that the nodes behind this one take it too.
   * @param isNew true if the peer has just sent its report
   */
  #preferFirstHand(nodeId: string, isNew: boolean): void {
    const link = this.#context.admitted.get(nodeId)
    const [own, known] = [link && this.#firstHand.get(link), this.#reports.get(nodeId)]
    if (own === undefined || known === undefined || known.text === own.text) return
    const isOfOtherRun = known.report.startedMs !== own.report.startedMs
    if (!isOfOtherRun && !(isNew && 'redated' in (JSON.parse(known.text) as object))) return
    const madeMs = known.report.madeMs + 1
    const text = JSON.stringify({ ...(JSON.parse(own.text) as object), madeMs, redated: true })
    this.keep({ report: { ...own.report, madeMs }, text })
  }

  opened(link: Link): void {
    this.#atOpening.set(link, this.#reports.get(link.peer!.nodeId))
    this.changed()
  }

  /** The ids of the linked peers whose known report is from before their link. */
  get unreported(): string[] {
    return [...this.#context.admitted].flatMap(([id, link]) => {
      const known = this.#reports.get(id)
      const isOld = known !== undefined && (!link.open || known === this.#atOpening.get(link))
      return isOld && !this.#firstHand.has(link) ? id : []
    })
  }

  /** Stores a node's health report, unless one of the same age or newer is known. */
  keep({ report, text }: EncodedReport): void {
    const { id, madeMs } = report
    if (id === this.#context.store.nodeId) {
      // A peer has this node's report from a run with a fast clock. The next report must be dated after it.
      if (madeMs <= this.#madeMs) return
      this.#lastOwnReport = undefined
      this.#madeMs = madeMs
      return this.changed()
    }
    const known = this.#reports.get(id)
    // A peer's own report always has room. A node whose report has none shows as not known.
    const hasRoom = this.#reports.size < MAX_REPORTS || this.#context.admitted.has(id)
    if (known === undefined ? !hasRoom : known.report.madeMs >= madeMs) return
    this.#reports.set(id, { report, text })
    this.changed()
  }

  /**
   * Marks a peer's disk as full or failed in this node's copy of the peer's health report. The peer can't send that
   * update itself, because it closes its connections when its disk is unusable.
   */
  markDisk(nodeId: string, cause: 'full' | 'failed' | 'locked'): void {
    const locked = cause === 'locked'
    const state = locked ? 'failed' : cause
    const report = this.#reports.get(nodeId)?.report
    if (report === undefined || report.disk?.state === state) return
    const refusingSinceMs = wallMs(this.#context.env)
    const disk = { ...report.disk, state, locked: locked || undefined, refusingSinceMs }
    this.keep(encode({ ...report, madeMs: report.madeMs + 1, disk }))
  }

  #others(): EncodedReport[] {
    for (const [id, { report }] of this.#reports) {
      const peer = this.#context.known.get(id)
      if (peer?.forgotten === true && BigInt(Math.floor(report.madeMs)) * NS_PER_MS <= peer.since) {
        this.#reports.delete(id)
      }
    }
    return [...this.#reports.values()]
  }

  #makeOwnReport(facts: OwnFacts): NodeReport {
    const { env, store } = this.#context
    const madeMs = wallMs(env)
    return { id: store.nodeId, madeMs, ...facts, peers: this.#peers() }
  }

  #broadcast(facts: OwnFacts): void {
    const own = this.#encodeOwnReport(facts)
    const others = this.#others()
    let characters = 0
    for (const link of this.#context.admitted.values())
      characters += this.#sendDue(link, own, others)
    this.#nextRoundMs =
      this.#context.env.monotonicMs() + (characters / CHARACTERS_PER_SECOND) * 1000
  }

  #sendDue(link: Link, own: OwnReport, others: readonly EncodedReport[]): number {
    if (link.peer?.reports !== true || !link.open) return 0
    if (own.ofRegion && this.#getsRegion(link)) return this.#send(link, [own.ofRegion])
    // Count the links too: after a takeover they are all back before their reports.
    const nodes = Math.max(others.length, this.#context.admitted.size)
    const isCheap = !link.wire.terms.metered && nodes < MAX_RELAYED_REPORTS
    const getsAll = !link.restricted && (link.dialed || isCheap)
    return this.#send(link, getsAll ? [own, ...others] : [encode(aboutItself(own.report, link))])
  }

  /**
   * True for a leader that gets one combined report for this node and its followers. A leader that restricts this
   * node's token accepts no reports on other nodes, and one with twenty large regions has no room for them.
   */
  #getsRegion({ leads, peer }: Link): boolean {
    return leads && (peer?.bounded === true || this.#followers >= MAX_RELAYED_REPORTS)
  }

  get #followers(): number {
    return this.#context.known.all.filter(({ follows, forgotten }) => follows && !forgotten).length
  }

  /** Folds the nodes behind this one into its report. Undefined if there are none, or no leader needs that. */
  #regionReport(own: NodeReport): NodeReport | undefined {
    const links = [...this.#context.admitted.values()].filter(({ leads }) => leads)
    if (!this.#diagnoseRegion || !links.some((link) => this.#getsRegion(link))) return undefined
    const isLeader = ({ id }: { id: string }) => links.some(({ peer }) => peer!.nodeId === id)
    if (own.peers.every(isLeader)) return undefined
    const [region, ...others] = [own, ...this.#others().map(({ report }) => report)]
      .filter((report) => !isLeader(report))
      .map((report) => ({ ...report, peers: report.peers.filter((peer) => !isLeader(peer)) }))
    const othersLinkedMs = allLinkedSinceMs([region!, ...others])
    const peers = own.peers.filter(isLeader)
    return { ...own, ...this.#diagnoseRegion(region!, others), peers, othersLinkedMs }
  }

  /** Sends a peer the health reports that it does not have yet. Returns their length in characters. */
  #send(link: Link, all: readonly EncodedReport[]): number {
    const nowMs = this.#context.env.monotonicMs()
    if (nowMs < (this.#pausedUntilMs.get(link) ?? nowMs)) return 0
    const sentMs = this.#sentMsOf(link)
    const unsent = all.filter(({ report }) => report.madeMs > (sentMs.get(report.id) ?? -Infinity))
    for (const { report } of unsent) sentMs.set(report.id, report.madeMs)
    if (link.wire.terms.metered && unsent.length > 0) {
      this.#pausedUntilMs.set(link, nowMs + METERED_PAUSE_MS[link.dialed ? 'up' : 'down'])
    }
    const reports = unsent.map(({ text }) => text)
    if (reports.length > 0) link.wire.send({ kind: 'reports', reports })
    return reports.reduce((sum, { length }) => sum + length, 0)
  }

  /** Encodes this node's health report for gossip. Returns the previous encoding if nothing has changed. */
  #encodeOwnReport(facts: OwnFacts): OwnReport {
    const report = this.#makeOwnReport(facts)
    const peers = report.peers.map((peer) => rounded(peer, report.madeMs))
    const findings = report.findings?.slice(0, MAX_REPORTED_FINDINGS)
    const own = { ...report, peers, findings, backup: report.backup && roundBackup(report.backup) }
    const region = this.#regionReport(own)
    const body = JSON.stringify([
      { ...own, madeMs: 0 },
      region?.findings,
      region?.onlyHere,
      region?.othersLinkedMs,
    ])
    if (this.#lastOwnReport?.body === body) return this.#lastOwnReport.encoded
    this.#madeMs = Math.max(report.madeMs, this.#madeMs + 1)
    const dated = (one: NodeReport) => encode({ ...one, madeMs: this.#madeMs })
    const encoded = { ...dated(own), ofRegion: region && dated(region) }
    this.#lastOwnReport = { body, encoded }
    return encoded
  }

  #sentMsOf(link: Link): Map<string, number> {
    return this.#sentMs.getOrInsert(link, new Map())
  }
}

/** Leaves the other nodes out of a report. A peer with limited permissions also gets no details of the findings. */
function aboutItself(report: NodeReport, { restricted, peer, session }: Link): NodeReport {
  const othersLinkedMs = allLinkedSinceMs([report], peer!.nodeId) || undefined
  if (!restricted) return { ...report, peers: [], othersLinkedMs }
  const ofEachKind = new Map(report.findings?.toReversed().map((one) => [one.kind, one]))
  const findings =
    report.findings && [...ofEachKind.values()].map((one) => summarized(one, report.id))
  const migrations = report.migrations?.filter(({ pattern }) =>
    session?.keys.some((shared) => intersect(shared, pattern)),
  )
  const hidden = { peers: [], onlyHere: undefined, filesToFetch: undefined, backup: undefined }
  return { ...report, ...hidden, othersLinkedMs, findings, migrations }
}

function encode(report: NodeReport): EncodedReport {
  return { report, text: JSON.stringify(report) }
}

/** Rounds volatile figures and omits defaults, so that a report rarely changes. */
function rounded(peer: PeerReport, nowMs: number): PeerReport {
  const { id, linked, sinceMs, durable, leads, replacedBy } = peer
  const { clockOffsetMs = 0, missing = 0, behindSinceMs = nowMs, more } = peer
  const isBehind = missing > 0 && nowMs - behindSinceMs >= MIN_REPORTED_LAG_MS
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

/** A continuous backup is a moment behind after each write, which must not change the report. */
function roundBackup(backup: BackupReport): BackupReport {
  const { behindMs } = backup
  return behindMs ? { ...backup, behindMs: behindMs - (behindMs % MIN_REPORTED_LAG_MS) } : backup
}
