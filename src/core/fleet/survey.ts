import type { DiskReport, NodeReport, PeerReport } from './report.ts'

/** A node that is in memory only and away for so long is gone with what it held: it is left out. */
const GONE_MS = 3_600_000

/** Lag that is younger is what any write makes for a moment. */
const CATCHING_UP_MS = 2000

/** How far somebody is behind with a key. */
interface Lag {
  readonly entries: number
  readonly seconds: number
  readonly more?: boolean
}

/** What is read of the status of a node, of whatever version: what may be missing is optional. */
export interface FleetStatus {
  readonly id: string
  readonly version: string
  readonly disk?: DiskReport['state']
  readonly ready?: boolean
  readonly space?: { readonly usedBytes: number; readonly freeBytes: number } | undefined
  readonly lostWrites?: string
  readonly accessErrors?: readonly string[]
  readonly damagedCount?: number
  readonly deferred?: number
  readonly fleet?: readonly NodeReport[]
  readonly sync: {
    readonly withheld: number
    readonly links: readonly {
      readonly peer?: string | undefined
      readonly bounded?: true
      readonly keys?: readonly string[]
      readonly unshared?: readonly string[]
      readonly oversized?: { readonly count: number }
      readonly unsupportedPaths?: { readonly count: number }
      readonly unaccepted?: { readonly count: number }
    }[]
    readonly clones?: readonly {
      readonly peer: string
      readonly holders: readonly { readonly address?: string | undefined }[]
    }[]
    readonly relocation?:
      | {
          readonly url: string
          readonly nodes: readonly { readonly node: string; readonly state: string }[]
        }
      | undefined
    readonly waiting: readonly {
      readonly url: string
      readonly peer?: string | undefined
      readonly failures: number
      readonly lastError?: string | undefined
    }[]
    readonly peers: readonly {
      readonly peer: string
      readonly linked: boolean
      readonly forgotten: boolean
      readonly sinceMs: number
      readonly lag?: readonly Lag[]
      readonly withheld?: number
      readonly recentLosses?: number
      readonly lateMs?: number
    }[]
  }
  readonly pivot: {
    readonly nodes: readonly {
      readonly address: string
      readonly healthy: boolean
      readonly lastCheck: string | null
      readonly lag?: readonly Lag[]
    }[]
    readonly leaders: readonly {
      readonly leader: string
      readonly active: boolean
      readonly healthy?: boolean
      readonly failures: number
      readonly lastCheck?: string | null
      readonly keys: readonly { readonly undeliverable: { readonly count: number } }[]
    }[]
  }
  readonly events?: { readonly underReplicated: number }
  readonly indexes?: readonly {
    readonly pattern: string
    readonly state: string
    readonly error?: string
    readonly duplicateCount: number
    readonly duplicates: readonly { readonly member: string; readonly paths: readonly string[] }[]
  }[]
  readonly unshared?: readonly {
    readonly below: string
    readonly count: number
    readonly path: string
    readonly nearest?: string
  }[]
  readonly refusedWrites?: {
    readonly count: number
    readonly named: readonly {
      readonly client: string
      readonly count: number
      readonly path: string
      readonly code: string
    }[]
  }
}

/** `far`: behind a node that is away, so nobody can tell. */
export type NodeState = 'linked' | 'away' | 'far'

/** A node as the fleet sees it; undefined is what is not known. */
export interface FleetNode {
  readonly id: string
  readonly state: NodeState
  /** Since when it is linked or away, in milliseconds since the epoch. */
  readonly sinceMs: number | undefined
  /** True if that is the latest that it can have been. */
  readonly atLeast: boolean
  /** When its link before this one ended. */
  readonly endedMs: number | undefined
  /** The node that it is linked with on the way to this one; undefined of this one. */
  readonly via: string | undefined
  readonly missing: number | undefined
  /** True if more may be missing. */
  readonly more: boolean
  /** For how long it has lacked something. */
  readonly behindMs: number
  /** Its clock minus that of most nodes. */
  readonly clockOffsetMs: number | undefined
  readonly version: string | undefined
  readonly app?: string | undefined
  readonly disk: DiskReport | undefined
  readonly startedMs: number | undefined
  /** The address of its dashboard. */
  readonly url?: string | undefined
  readonly isLeader: boolean
  readonly replacedBy: string | undefined
  /** Why it can't be reached, as far as this node was told. */
  readonly lastError: string | undefined
  /** True if it never was reached: it has an address for a name. */
  readonly isStranger: boolean
}

/** All nodes, this one first, then by name. */
export interface Survey {
  readonly nodes: readonly FleetNode[]
  /** The pairs that are linked, or were. */
  readonly links: readonly (readonly [a: string, b: string, isUp: boolean])[]
  /** The time of the node that was asked. */
  readonly nowMs: number
}

/** True of a node that is linked and lacks something for longer than a moment. */
export function isBehind({ state, missing, more, behindMs }: FleetNode): boolean {
  return state === 'linked' && ((missing ?? 0) > 0 || more) && behindMs >= CATCHING_UP_MS
}

/**
 * Puts together what nodes say of themselves and of each other.
 * @param nowMs the time, for nodes that don't tell theirs
 */
export function surveyOf(status: FleetStatus, nowMs: number): Survey {
  const reports = new Map(reportsOf(status, nowMs).map((report) => [report.id, report]))
  const self = reports.get(status.id)!
  const routes = new Routes(self.id, reports)
  const reference = referenceOf(self, routes)
  const errors = new Map(status.sync.waiting.map(({ peer, lastError }) => [peer, lastError]))
  const nodes = routes.all.map((route): FleetNode => {
    const { id, by, peer, state, offsetMs } = route
    const report = reports.get(id)
    // A node that was not there to see the end knows that it was before its start.
    const atLeast = state === 'away' && peer?.sinceMs === undefined
    return {
      ...lagIn(peer, self.madeMs),
      ...{ id, state, via: by, atLeast, isLeader: routes.leaders.has(id), isStranger: false },
      sinceMs: atLeast ? reports.get(by!)?.startedMs : peer?.sinceMs,
      endedMs: peer?.endedMs,
      replacedBy: peer?.replacedBy,
      clockOffsetMs: offsetMs === undefined ? undefined : offsetMs - reference,
      version: report?.version || undefined,
      app: report?.app,
      disk: report?.disk,
      startedMs: report?.startedMs,
      url: report?.url,
      lastError: errors.get(id),
      ...(state === 'far' && OUT_OF_SIGHT),
    }
  })
  const shown = [...nodes, ...pivotNodes(status, self), ...strangers(status, self)]
    .filter((node) => !isGone(node, routes, self.madeMs))
    .sort((a, b) => Number(b.id === self.id) - Number(a.id === self.id) || (a.id < b.id ? -1 : 1))
  return { nodes: shown, links: linksOf(shown, reports, routes), nowMs: self.madeMs }
}

/** A node of before reports nothing: then its peers are told by what else it says. */
function reportsOf(
  { id, version, fleet, sync }: FleetStatus,
  nowMs: number,
): readonly NodeReport[] {
  if (fleet !== undefined && fleet.length > 0) return fleet
  const peers = sync.peers.filter(({ forgotten }) => !forgotten)
  return [
    {
      ...{ id, version, madeMs: nowMs },
      peers: peers.map(({ peer, linked, sinceMs, lag = [] }) => ({
        ...{ id: peer, linked, ...(linked && { sinceMs }), ...lagOf(lag, nowMs) },
      })),
    },
  ]
}

function lagOf(lag: readonly Lag[], nowMs: number): Partial<PeerReport> {
  const missing = lag.reduce((sum, { entries }) => sum + entries, 0)
  const seconds = Math.max(0, ...lag.map((one) => one.seconds))
  return { missing, more: lag.some(({ more }) => more), behindSinceMs: nowMs - seconds * 1000 }
}

/** How a node is come to from the one that was asked, and who says so. */
interface Route {
  readonly id: string
  readonly state: NodeState
  /** The node before it; undefined of the one that was asked. */
  readonly by: string | undefined
  readonly peer: PeerReport | undefined
  /** Its clock minus that of the node that was asked. */
  readonly offsetMs: number | undefined
}

/** The way to each node: over links that are up, then to those that are away, then on to those behind them. */
class Routes {
  /** Nodes that lead one that is there. */
  readonly leaders = new Set<string>()
  /** Nodes of which nobody says that they keep their data on a disk. */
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

  /** From all nodes that are known so far, those found on the way included, to their peers. */
  #follow(state: 'linked' | 'far'): void {
    for (const [by, { offsetMs: base }] of this.#routes) {
      const report = this.#reports.get(by)
      for (const peer of report?.peers ?? []) {
        if (state === 'linked' && peer.leads && peer.linked) this.leaders.add(peer.id)
        if (state === 'linked' && !peer.linked) continue
        this.#add({ id: peer.id, state, by, peer, offsetMs: this.#offset(by, base, peer) })
      }
      // A link that only one end tells of: the other is of a version that reports nothing.
      if (state === 'linked' && report === undefined) this.#addOthersOf(by)
    }
  }

  #addOthersOf(by: string): void {
    for (const { id, peers } of this.#reports.values()) {
      const peer = peers.find((one) => one.id === by)
      if (peer?.leads) this.leaders.add(by)
      if (!peer?.linked) continue
      const { sinceMs } = peer
      const itself = { id, linked: true, sinceMs }
      this.#add({ id, state: 'linked', by, peer: itself, offsetMs: undefined })
    }
  }

  /** Those whom somebody misses who is there; who saw them last tells of them. */
  #addAway(): void {
    const there = [...this.#routes.values()]
    const missed = there.flatMap(({ id: by, offsetMs: base }) => {
      const peers = this.#reports.get(by)?.peers.filter(({ linked }) => !linked) ?? []
      return peers.map((peer) => ({ by, base, peer }))
    })
    missed.sort((a, b) => (b.peer.sinceMs ?? 0) - (a.peer.sinceMs ?? 0))
    for (const { by, base, peer } of missed) {
      const offsetMs = peer.clockOffsetMs === undefined ? undefined : this.#offset(by, base, peer)
      const { replacedBy } =
        missed.find((one) => one.peer.id === peer.id && one.peer.replacedBy)?.peer ?? {}
      this.#add({ id: peer.id, state: 'away', by, peer: { ...peer, replacedBy }, offsetMs })
    }
  }

  #offset(by: string, base: number | undefined, { clockOffsetMs }: PeerReport): number | undefined {
    // What is told of by others only has no offset that is under a second.
    const its = by === this.#self ? clockOffsetMs : (clockOffsetMs ?? 0)
    return base === undefined || its === undefined ? undefined : base + its
  }
}

/**
 * The clock that others are held against, as its distance from that of the node that was asked: the one in the middle;
 * of two, that of the leader, else its own.
 */
function referenceOf(self: NodeReport, routes: Routes): number {
  const offsets = routes.all.flatMap(({ state, offsetMs }) => {
    return state === 'linked' && offsetMs !== undefined ? [offsetMs] : []
  })
  const sorted = offsets.sort((a, b) => a - b)
  if (sorted.length > 2) return sorted[Math.floor((sorted.length - 1) / 2)]!
  return self.peers.find(({ leads, linked }) => leads && linked)?.clockOffsetMs ?? 0
}

function lagIn(peer: PeerReport | undefined, nowMs: number) {
  const { missing = 0, more = false, behindSinceMs = nowMs } = peer ?? {}
  // Changes that were not counted yet are not shown as none.
  return {
    missing: missing === 0 && more ? undefined : missing,
    more,
    behindMs: missing === 0 ? 0 : Math.max(0, nowMs - behindSinceMs),
  }
}

function isGone({ id, state, sinceMs = 0 }: FleetNode, routes: Routes, nowMs: number): boolean {
  return state !== 'linked' && routes.inMemory.has(id) && nowMs - sinceMs > GONE_MS
}

/** The last report about a node that is out of sight says nothing about its present. */
const OUT_OF_SIGHT = { missing: undefined, more: false, behindMs: 0, clockOffsetMs: undefined }

const UNKNOWN = {
  ...{ endedMs: undefined, clockOffsetMs: undefined, version: undefined, disk: undefined },
  ...{ startedMs: undefined, replacedBy: undefined, lastError: undefined, sinceMs: undefined },
  ...{ atLeast: false, isStranger: false, isLeader: false },
}

/** Nodes and leaders of the pivot protocol. */
function pivotNodes({ pivot }: FleetStatus, self: NodeReport): FleetNode[] {
  const stateOf = (healthy: boolean): NodeState => (healthy ? 'linked' : 'away')
  return [
    ...pivot.nodes.map(({ address, healthy, lag = [] }) => ({
      ...UNKNOWN,
      ...lagIn({ id: address, linked: healthy, ...lagOf(lag, self.madeMs) }, self.madeMs),
      ...{ id: address, state: stateOf(healthy), via: self.id },
    })),
    ...pivot.leaders
      .filter(({ active }) => active)
      .map(({ leader, failures }) => ({
        ...{ ...UNKNOWN, isLeader: true, id: leader, via: self.id },
        ...{ state: stateOf(failures === 0), missing: undefined, more: false, behindMs: 0 },
      })),
  ]
}

/** Addresses at which nobody was ever found. */
function strangers({ sync }: FleetStatus, self: NodeReport): FleetNode[] {
  return sync.waiting
    .filter(({ peer, failures }) => peer === undefined && failures > 0)
    .map(({ url, lastError }) => ({
      ...{ ...UNKNOWN, lastError, isStranger: true, id: url, via: self.id },
      ...{ state: 'away', missing: undefined, more: false, behindMs: 0, sinceMs: self.startedMs },
    }))
}

/** Each pair once. */
function linksOf(
  nodes: readonly FleetNode[],
  reports: ReadonlyMap<string, NodeReport>,
  routes: Routes,
): Survey['links'] {
  const pairs = new Map<string, readonly [string, string, boolean]>()
  const shown = new Set(nodes.map(({ id }) => id))
  const add = (a: string, b: string, isUp: boolean): void => {
    const pair = a < b ? ([a, b] as const) : ([b, a] as const)
    const before = pairs.get(pair.join(' '))
    if (shown.has(a) && shown.has(b))
      pairs.set(pair.join(' '), [...pair, isUp || before?.[2] === true])
  }
  for (const { id, peers } of reports.values()) {
    // What one said last that is away itself is no news of a link.
    for (const peer of peers)
      add(id, peer.id, peer.linked && routes.isUp(id) && routes.isUp(peer.id))
  }
  for (const { id, via, state } of nodes) if (via !== undefined) add(via, id, state === 'linked')
  return [...pairs.values()]
}
