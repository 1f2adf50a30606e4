import { NS_PER_MS } from '../core/env.ts'
import { offsetMs } from './clock/clocks.ts'
import type { CloneStatus } from './fleet/clones.ts'
import type { RelocationStatus } from './leader/announcement.ts'
import type { LeaderStatus } from './leader/leadership.ts'
import type { Dialer } from './link/dialer.ts'
import type { Link } from './link/link.ts'
import type { KnownPeer } from './peers/known.ts'
import type { KeyLag } from './peers/lag.ts'
import type { PeerTraffic } from './peers/traffic.ts'
import type { OversizedEntry } from './protocol/carrier.ts'
import type { RefusedEntry } from './stream/refused.ts'
import type { RepairProgress } from './repair/repairs.ts'
import type { WithheldFromPeer } from './tombstones/withheld-counts.ts'

/** What goes on with one peer. */
export interface LinkStatus {
  /** The peer's id; undefined before it has introduced itself. */
  readonly peer: string | undefined
  /** The address, if this node opened the link. */
  readonly url: string | undefined
  readonly leads: boolean
  /** Both sides have agreed what they share, and changes flow. */
  readonly open: boolean
  readonly keys: readonly string[]
  /** Shared keys of which this node only takes what changes at the peer. */
  readonly pulled: readonly string[]
  /** Shared keys of which it only sends what changes here. */
  readonly pushed: readonly string[]
  /** Keys that this node offers and that the peer takes in part, as far as `keys` names it, or not at all. */
  readonly unshared: readonly string[]
  /** True if the rights of this node at the peer limit what is shared. */
  readonly bounded?: true
  /** How many numbers of this node's feed the peer has yet to acknowledge, of whatever key; at 0 it has all. */
  readonly unacknowledged: number
  /** Shared keys that the repair has not finished. */
  readonly unrepaired: readonly string[]
  readonly repairing: RepairProgress | undefined
  /**
   * Shared keys under which the peer holds back what this node has from before, if it may undo deletes: from the start
   * of a link under a new epoch until the first repair is done and the peer has all that was merged here by then.
   */
  readonly doubted: readonly string[]
  /** The peer's clock minus this node's, in milliseconds, measured every 10 s; undefined before that was done once. */
  readonly clockOffsetMs: number | undefined
  /** True while this node compresses its frames. */
  readonly compressed: boolean
  /** True if either side pays for the link by the byte. */
  readonly metered: boolean
  /** Keys that go before all others, named by either side. */
  readonly first: readonly string[]
  readonly bytesSent: number
  readonly bytesReceived: number
  readonly refused: { readonly count: number; readonly named: readonly RefusedEntry[] }
  /**
   * What the peer withholds of this node's versions, as they may undo deletes forgotten there, until somebody decides
   * there; with the first paths.
   */
  readonly unaccepted: WithheldFromPeer
  /** Entries that wait because the peer is of a version that can't take them: they fit no frame. */
  readonly oversized: { readonly count: number; readonly named: readonly OversizedEntry[] }
  /** Paths that wait because the peer is of a version that takes only letters and digits of ASCII, `_`, `.` and `-`. */
  readonly unsupportedPaths: { readonly count: number; readonly named: readonly string[] }
}

/** The progress of a link's repair. */
export type RepairStatus = Pick<LinkStatus, 'peer' | 'open' | 'unrepaired' | 'repairing'>

/** An address that no link reaches now. */
export interface WaitingStatus {
  readonly url: string
  /** The node that was found there last; undefined if none ever was. */
  readonly peer: string | undefined
  readonly leads: boolean
  readonly failures: number
  readonly lastError: string | undefined
}

/** A node that this one has been linked with. */
export interface PeerStatus {
  readonly peer: string
  readonly linked: boolean
  /** False if it keeps its data in memory only: nothing waits for it. */
  readonly durable: boolean
  /** True if an operator has said that it won't come back. */
  readonly forgotten: boolean
  /** When it was linked last, or forgotten: milliseconds since the epoch. */
  readonly sinceMs: number
  /** When the last link with it ended, in milliseconds since the epoch; undefined if this node has seen no end. */
  readonly endedMs: number | undefined
  readonly keys: readonly string[]
  /**
   * What it lacks of each key, as it was counted last; empty if nothing waits for it: it is forgotten, or it is away
   * and keeps its data in memory only.
   */
  readonly lag: readonly KeyLag[]
  /** How many of its versions are withheld here, until somebody decides. */
  readonly withheld: number
  /** Losses of its link in the last 15 minutes; at most 100. */
  readonly recentLosses: number
  /** Time for which it has been linked and has lacked changes older than 30 s. */
  readonly lateMs: number
}

/** What goes on between this node and all others. */
export interface SyncStatus {
  readonly nodeId: string
  readonly epoch: string
  readonly run: string
  readonly seq: number
  readonly keys: readonly string[]
  readonly links: readonly LinkStatus[]
  readonly waiting: readonly WaitingStatus[]
  readonly peers: readonly PeerStatus[]
  /** The cost of the links with each peer. */
  readonly traffic: readonly PeerTraffic[]
  /** Where this node looks for its leader; undefined if it has none. */
  readonly leader: LeaderStatus | undefined
  /** Where this node moves, which may lead others; undefined if it stays. */
  readonly relocation: RelocationStatus | undefined
  /** Tombstones that went since the node started, and why the last round ended early, if it did. */
  readonly collection: { readonly collected: number; readonly lastError: string | undefined }
  /** Versions that may undo a delete, which wait for an operator to decide. */
  readonly withheld: number
  /** Nodes of which several processes run, as from a copied data directory: one is linked, the others are refused. */
  readonly clones: readonly CloneStatus[]
  /** Versions overruled, since the node started, by others whose writers can't have known of them. */
  readonly conflicts: number
  /** Writes that wait until enough nodes have them. */
  readonly waitingCommits: number
}

/** What is reckoned of a peer besides what is known of it. */
type PeerFigures = Pick<
  PeerStatus,
  'linked' | 'endedMs' | 'lag' | 'withheld' | 'recentLosses' | 'lateMs'
>

export function peerStatus(known: KnownPeer, figures: PeerFigures): PeerStatus {
  const { nodeId, durable, forgotten, since } = known
  const keys = [...known.keys, ...known.taken]
  const sinceMs = Number(since / NS_PER_MS)
  return { peer: nodeId, durable, forgotten, sinceMs, keys, ...figures }
}

export function waitingStatus(dialer: Dialer, peer: string | undefined): WaitingStatus {
  const { url, leads, failures, lastError } = dialer
  return { url, peer, leads, failures, lastError }
}

export function repairStatus({ peer, session }: Link): RepairStatus {
  return {
    peer: peer?.nodeId,
    open: session?.open === true,
    unrepaired: session?.unrepaired ?? [],
    repairing: session?.repairing,
  }
}

export function linkStatus(link: Link, dialer: Dialer | undefined): LinkStatus {
  const { session, peer, clockOffsetNs, bytesSent, bytesReceived } = link
  const { keys = [], sent = [], taken = [], unsent = [] } = session?.sharing ?? {}
  return {
    peer: peer?.nodeId,
    url: dialer?.url,
    leads: dialer?.leads === true,
    open: session?.open === true,
    keys,
    pulled: keys.filter((key) => !sent.includes(key)),
    pushed: keys.filter((key) => !taken.includes(key)),
    unshared: unsent,
    ...(peer?.bounded === true && { bounded: true }),
    unacknowledged: session?.unacknowledged ?? 0,
    unrepaired: session?.unrepaired ?? [],
    repairing: session?.repairing,
    doubted: session?.doubted ?? [],
    clockOffsetMs: clockOffsetNs === undefined ? undefined : offsetMs(clockOffsetNs),
    compressed: link.compresses,
    metered: link.terms.metered,
    first: link.terms.first,
    bytesSent,
    bytesReceived,
    refused: session?.refused ?? { count: 0, named: [] },
    unaccepted: session?.unaccepted ?? { count: 0, named: [] },
    oversized: session?.waiting.oversized ?? { count: 0, named: [] },
    unsupportedPaths: session?.waiting.unsupportedPaths ?? { count: 0, named: [] },
  }
}
