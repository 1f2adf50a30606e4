import type { Finding, OnlyHere } from '../../core/fleet/findings.ts'
import type { BackupReport, DiskReport, NodeReport, PeerReport } from '../../core/fleet/report.ts'

/** The time after which an unreachable node without a disk is left out of the status. Its data is presumed lost. */
const GONE_MS = 3_600_000

/** Replication lag below this age is normal, so the node does not count as behind. */
const CATCHING_UP_MS = 2000

interface Lag {
  readonly entries: number
  readonly seconds: number
  readonly more?: boolean
}

/** The fields of a node's status that are used to judge its fleet. */
export interface FleetStatus {
  readonly id: string
  readonly disk?: DiskReport['state']
  /** Has at least the node's own report. */
  readonly fleet: readonly NodeReport[]
  readonly unconfirmed?: readonly string[]
  readonly sync: {
    readonly waiting: readonly {
      readonly url: string
      readonly peer?: string | undefined
      readonly failures: number
      readonly lastError?: string | undefined
      readonly lastErrorCode?: string | undefined
    }[]
  }
  readonly pivot?: {
    readonly nodes: readonly {
      readonly address: string
      readonly healthy: boolean
      readonly linksNatively?: boolean
      readonly lastCheck: string | null
      readonly lag?: readonly Lag[]
    }[]
    readonly leaders: readonly {
      readonly leader: string
      readonly active: boolean
      readonly linksNatively?: boolean
      readonly healthy?: boolean
      readonly failures: number
      readonly lastCheck?: string | null
    }[]
  }
}

/**
 * A node's reachability: connected (`linked`), disconnected (`away`), or unknown (`far`). It is unknown if the only
 * route to the node leads through a disconnected one.
 */
export type NodeState = 'linked' | 'away' | 'far'

/** A node's state, combined from the reports of all nodes. Unknown values are undefined. */
export interface FleetNode {
  readonly id: string
  readonly state: NodeState
  /** The time at which the node connected or disconnected, in milliseconds since the epoch. */
  readonly sinceMs: number | undefined
  /** True if `sinceMs` is inexact: the node may have entered its current state before that time. */
  readonly atLeast: boolean
  /** The time at which the node's previous replication connection ended, in milliseconds since the epoch. */
  readonly endedMs: number | undefined
  /** The id of the peer through which the queried node reaches this one. Undefined for the queried node itself. */
  readonly via: string | undefined
  readonly missing: number | undefined
  /** True if the node may lack more changes than the field `missing` counts. */
  readonly more: boolean
  /** The age of the oldest change that the node lacks. */
  readonly behindMs: number
  /** The offset of the node's clock from the reference: the median of all clocks, or with two nodes the leader's. */
  readonly clockOffsetMs: number | undefined
  readonly version: string | undefined
  readonly app?: string | undefined
  readonly disk: DiskReport | undefined
  readonly backup?: BackupReport | undefined
  readonly startedMs: number | undefined
  readonly url?: string | undefined
  readonly isLeader: boolean
  readonly replacedBy: string | undefined
  readonly lastError: string | undefined
  /** The code of `lastError`, for a node that was never reached. */
  readonly lastErrorCode?: string | undefined
  /** True if no connection to the node has ever succeeded. Its id is then unknown, so `id` holds its address. */
  readonly isStranger: boolean
  /** The problems that the node reports. Undefined if no report has them, and the node then never counts as well. */
  readonly findings?: readonly Finding[] | undefined
  /** The data that the node reports as not yet replicated. */
  readonly onlyHere?: readonly OnlyHere[] | undefined
  /** The number of files that it has yet to get from equal peers. */
  readonly filesToFetch?: number | undefined
  /** True if the node was asked just now, and did not confirm that it is in sync. */
  readonly isUnconfirmed?: boolean | undefined
}

/**
 * All nodes and connections that the queried node knows of. The queried node is listed first, then the others by id.
 */
export interface FleetOverview {
  readonly nodes: readonly FleetNode[]
  /** The pairs of nodes that are or were linked. */
  readonly links: readonly (readonly [a: string, b: string, isUp: boolean])[]
  /** The time at the queried node. */
  readonly nowMs: number
}

/** True if a connected node lacks changes, and the oldest of them is at least `CATCHING_UP_MS` old. */
export function isBehind({ state, missing, more, behindMs }: FleetNode): boolean {
  return state === 'linked' && ((missing ?? 0) > 0 || more) && behindMs >= CATCHING_UP_MS
}

/** Combines the health reports of all nodes into one view of the cluster. */
export function overviewOf(status: FleetStatus): FleetOverview {
  const reports = new Map(status.fleet.map((report) => [report.id, report]))
  const self = reports.get(status.id)!
  const routes = new Routes(self.id, reports)
  const reference = referenceOffset(self, routes)
  const errors = new Map(status.sync.waiting.map(({ peer, lastError }) => [peer, lastError]))
  const nodes = routes.all.map((route): FleetNode => {
    const { id, by, peer, state, offsetMs } = route
    const report = reports.get(id)
    // A link without a recorded end ended before the start of the reporting node.
    const atLeast = state === 'away' && peer?.sinceMs === undefined
    return {
      id,
      ...lagIn(peer, self.madeMs),
      ...{ state, via: by, atLeast, isLeader: routes.leaders.has(id), isStranger: false },
      sinceMs: atLeast ? reports.get(by!)?.startedMs : peer?.sinceMs,
      endedMs: peer?.endedMs,
      replacedBy: peer?.replacedBy,
      clockOffsetMs: offsetMs === undefined ? undefined : offsetMs - reference,
      version: report?.version || undefined,
      app: report?.app,
      disk: report?.disk,
      backup: report?.backup,
      startedMs: report?.startedMs,
      url: report?.url,
      lastError: errors.get(id),
      findings: report?.findings,
      onlyHere: report?.onlyHere,
      filesToFetch: report?.filesToFetch,
      isUnconfirmed:
        (routes.leaders.has(id) && hasUnconfirmedStore(status)) || status.unconfirmed?.includes(id),
      ...(state === 'far' && OUT_OF_SIGHT),
    }
  })
  const shown = [...nodes, ...pivotNodes(status, self), ...neverReached(status, self)]
    .filter((node) => !isGone(node, routes, self.madeMs))
    .sort((a, b) => Number(b.id === self.id) - Number(a.id === self.id) || (a.id < b.id ? -1 : 1))
  return { nodes: shown, links: linksOf(shown, reports, routes), nowMs: self.madeMs }
}

function lagOf(lag: readonly Lag[], nowMs: number): Partial<PeerReport> {
  const missing = lag.reduce((sum, { entries }) => sum + entries, 0)
  const seconds = Math.max(0, ...lag.map((one) => one.seconds))
  return { missing, more: lag.some(({ more }) => more), behindSinceMs: nowMs - seconds * 1000 }
}

interface Route {
  readonly id: string
  readonly state: NodeState
  /** The id of the node just before `id` on this route. Undefined if `id` is the route's starting node. */
  readonly by: string | undefined
  readonly peer: PeerReport | undefined
  /** The offset of this route's destination clock from the local node's clock, in milliseconds. */
  readonly offsetMs: number | undefined
}

/**
 * Finds a route from the queried node to each other node. Routes over working links are preferred
 * to routes over lost ones.
 */
class Routes {
  /** The ids of the nodes that some reachable node follows as its leader. */
  readonly leaders = new Set<string>()
  /** Nodes that every report describes as having no disk. */
  readonly inMemory = new Set<string>()
  readonly #self: string
  readonly #reports: ReadonlyMap<string, NodeReport>
  readonly #routes = new Map<string, Route>()

  constructor(self: string, reports: ReadonlyMap<string, NodeReport>) {
    this.#self = self
    this.#reports = reports
    this.#add({ id: self, state: 'linked', by: undefined, peer: undefined, offsetMs: 0 })
    this.#follow('linked')
    this.#addAway()
    this.#follow('far')
    const peers = [...reports.values()].flatMap((report) => report.peers)
    for (const { id, durable } of peers) if (durable === false) this.inMemory.add(id)
    for (const { id, durable } of peers) if (durable !== false) this.inMemory.delete(id)
  }

  get all(): readonly Route[] {
    return [...this.#routes.values()]
  }

  isUp(id: string): boolean {
    return this.#routes.get(id)?.state === 'linked'
  }

  #add(route: Route): void {
    if (!this.#routes.has(route.id)) this.#routes.set(route.id, route)
  }

  /** Discovers nodes breadth first from the peer lists in health reports. With `linked`, follows only live links. */
  #follow(state: 'linked' | 'far'): void {
    for (const [by, { offsetMs: base }] of this.#routes) {
      const report = this.#reports.get(by)
      for (const peer of report?.peers ?? []) {
        if (state === 'linked' && peer.leads && peer.linked) this.leaders.add(peer.id)
        if (state === 'linked' && !peer.linked) continue
        this.#add({ id: peer.id, state, by, peer, offsetMs: this.#offset(by, base, peer) })
      }
      // The links of a node without a report come from the reports of its peers.
      if (state === 'linked' && report === undefined) this.#addReportersOf(by)
    }
  }

  #addReportersOf(by: string): void {
    for (const { id, peers } of this.#reports.values()) {
      const peer = peers.find((one) => one.id === by)
      if (peer?.leads) this.leaders.add(by)
      if (!peer?.linked) continue
      const { sinceMs } = peer
      const itself = { id, linked: true, sinceMs }
      this.#add({ id, state: 'linked', by, peer: itself, offsetMs: undefined })
    }
  }

  /** Adds the nodes that a reachable node reports as disconnected. Of several reports, the latest is used. */
  #addAway(): void {
    const reachable = [...this.#routes.values()]
    const missed = reachable.flatMap(({ id: by, offsetMs: base }) => {
      const peers = this.#reports.get(by)?.peers.filter(({ linked }) => !linked) ?? []
      return peers.map((peer) => ({ by, base, peer }))
    })
    missed.sort((a, b) => (b.peer.sinceMs ?? 0) - (a.peer.sinceMs ?? 0))
    const successors = new Map<string, string>()
    for (const { peer } of missed)
      if (peer.replacedBy && !successors.has(peer.id)) successors.set(peer.id, peer.replacedBy)
    for (const { by, base, peer } of missed) {
      const offsetMs = peer.clockOffsetMs === undefined ? undefined : this.#offset(by, base, peer)
      const told = Object.assign({}, peer, { replacedBy: successors.get(peer.id) })
      this.#add({ id: peer.id, state: 'away', by, peer: told, offsetMs })
    }
  }

  #offset(by: string, base: number | undefined, { clockOffsetMs }: PeerReport): number | undefined {
    // Reports of other nodes leave out offsets below a second.
    const its = by === this.#self ? clockOffsetMs : (clockOffsetMs ?? 0)
    return base === undefined || its === undefined ? undefined : base + its
  }
}

/**
 * Returns the offset of the cluster's reference clock from this node's clock. The reference is the median clock if at
 * least three nodes are connected. Otherwise it is the leader's clock. Without a connected leader, the offset is 0.
 */
function referenceOffset(self: NodeReport, routes: Routes): number {
  const offsets = routes.all.flatMap(({ state, offsetMs }) => {
    return state === 'linked' && offsetMs !== undefined ? [offsetMs] : []
  })
  const sorted = offsets.sort((a, b) => a - b)
  if (sorted.length > 2) return sorted[Math.floor((sorted.length - 1) / 2)]!
  return self.peers.find(({ leads, linked }) => leads && linked)?.clockOffsetMs ?? 0
}

function lagIn(peer: PeerReport | undefined, nowMs: number) {
  const { missing = 0, more = false, behindSinceMs = nowMs } = peer ?? {}
  // Uncounted lag is unknown, not zero.
  return {
    missing: missing === 0 && more ? undefined : missing,
    more,
    behindMs: missing === 0 ? 0 : Math.max(0, nowMs - behindSinceMs),
  }
}

function isGone({ id, state, sinceMs = 0 }: FleetNode, routes: Routes, nowMs: number): boolean {
  return state !== 'linked' && routes.inMemory.has(id) && nowMs - sinceMs > GONE_MS
}

/** The values shown for a node whose only route leads through a disconnected node: its lag and clock are unknown. */
const OUT_OF_SIGHT = { missing: undefined, more: false, behindMs: 0, clockOffsetMs: undefined }

const UNKNOWN = {
  ...{ endedMs: undefined, clockOffsetMs: undefined, version: undefined, disk: undefined },
  ...{ startedMs: undefined, replacedBy: undefined, lastError: undefined, sinceMs: undefined },
  ...{ atLeast: false, isStranger: false, isLeader: false },
  // A Go peer sends no report. This node's pivot feature reports that peer's problems.
  findings: [],
}

/** True if a natively linked leader has not answered for the patterns that have a store of their own. */
function hasUnconfirmedStore({ pivot, unconfirmed = [] }: FleetStatus): boolean {
  return (pivot?.leaders ?? []).some(
    ({ leader, linksNatively }) => linksNatively && unconfirmed.includes(leader),
  )
}

function pivotNodes({ pivot, fleet, unconfirmed }: FleetStatus, self: NodeReport): FleetNode[] {
  if (pivot === undefined) return []
  const stateOf = (healthy: boolean): NodeState => (healthy ? 'linked' : 'away')
  // A registered Skerry node is counted by its id.
  const reported = new Set(fleet.map(({ url }) => url?.split('/')[2]))
  const nodes = pivot.nodes.filter((node) => !node.linksNatively && !reported.has(node.address))
  return [
    ...nodes.map(({ address, healthy, lag = [] }) => ({
      ...UNKNOWN,
      ...lagIn({ id: address, linked: healthy, ...lagOf(lag, self.madeMs) }, self.madeMs),
      ...{ id: address, state: stateOf(healthy), via: self.id },
    })),
    ...pivot.leaders
      .filter(({ active, linksNatively }) => active && !linksNatively)
      .map(({ leader, failures }) => ({
        ...{ ...UNKNOWN, isLeader: true, id: leader, via: self.id },
        ...{ state: stateOf(failures === 0), missing: undefined, more: false, behindMs: 0 },
        isUnconfirmed: unconfirmed?.includes(leader),
      })),
  ]
}

/** Lists the addresses at which no node ever answered. */
function neverReached({ sync }: FleetStatus, self: NodeReport): FleetNode[] {
  return sync.waiting
    .filter(({ peer, failures }) => peer === undefined && failures > 0)
    .map(({ url, lastError, lastErrorCode }) => ({
      ...{ ...UNKNOWN, lastError, lastErrorCode, isStranger: true, id: url, via: self.id },
      ...{ state: 'away', missing: undefined, more: false, behindMs: 0, sinceMs: self.startedMs },
    }))
}

/** Lists each pair of nodes that is or was connected, once, with the state of its connection. */
function linksOf(
  nodes: readonly FleetNode[],
  reports: ReadonlyMap<string, NodeReport>,
  routes: Routes,
): FleetOverview['links'] {
  const pairs = new Map<string, readonly [string, string, boolean]>()
  const shown = new Set(nodes.map(({ id }) => id))
  const add = (a: string, b: string, isUp: boolean): void => {
    const pair = a < b ? ([a, b] as const) : ([b, a] as const)
    const before = pairs.get(pair.join(' '))
    if (shown.has(a) && shown.has(b))
      pairs.set(pair.join(' '), [...pair, isUp || before?.[2] === true])
  }
  for (const { id, peers } of reports.values()) {
    // The last report of an unreachable node does not prove that a link is up.
    for (const peer of peers)
      add(id, peer.id, peer.linked && routes.isUp(id) && routes.isUp(peer.id))
  }
  for (const { id, via, state } of nodes) if (via !== undefined) add(via, id, state === 'linked')
  return [...pairs.values()]
}
