import type { FastifyInstance } from 'fastify'
import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { Store } from '../../store/store.ts'
import { httpUrl } from '../../core/address.ts'
import { pivotKey, type PivotKey } from '../../pivot/protocol/keys.ts'
import { PivotPeers } from '../../pivot/protocol/peers.ts'
import { Pivot } from '../../pivot/pivot.ts'
import { Remote } from '../../pivot/following/remote.ts'
import type { HttpClient } from '../../pivot/protocol/http.ts'
import type { SyncOptions } from '../../sync/options.ts'
import type { Channel, Transport } from '../../sync/protocol/transport.ts'
import { peerClient } from './client.ts'
import type { Authenticator } from '../access/access.ts'
import { addressList } from '../access/addresses.ts'
import type { PeerHeaders } from '../trust/credentials.ts'
import type { PeerTls } from '../access/tls.ts'
import { type Filtering, PivotGate, type PivotGateOptions } from './gate.ts'
import { isPivotKey, type ResolvedPivot, resolvePivot } from './options.ts'
import type { ResolvedOptions } from '../options/resolve.ts'
import { pivotOperatorRoutes } from './operator.ts'
import { StatusBoard } from './status.ts'
import { pivotRoutes } from './routes.ts'
import type { RestParts } from '../rest/rest.ts'

/** How the pivot protocol is secured. */
export interface PivotTrust {
  readonly headersFor: PeerHeaders
  /** What leaders are shown over TLS; registered addresses are called without. */
  readonly tls: PeerTls | undefined
  /** True if there is a cluster secret: requests are signed, and must be. */
  readonly signed: boolean
  readonly authenticator: Authenticator
  /** Addresses, as CIDR blocks, of nodes that need neither signature nor token. */
  readonly unsigned: readonly string[]
}

interface PivotSideParts {
  readonly options: ResolvedPivot
  readonly leaderHttp: HttpClient
  readonly gate: PivotGateOptions
  readonly peers: PivotPeers
}

/** What a node has of the pivot protocol, and how it chooses between that and native links. */
export class PivotSide {
  readonly pivot: Pivot
  readonly board: StatusBoard
  /** Whom this node has shared keys with by this protocol. */
  readonly peers: PivotPeers
  readonly #options: ResolvedPivot
  readonly #leaderHttp: HttpClient
  readonly #gate: PivotGateOptions
  #own: string | undefined

  /** Reads what was kept; the store must be open. */
  static async open(
    store: Store,
    options: ResolvedOptions,
    env: Env,
    trust: PivotTrust,
  ): Promise<PivotSide> {
    const peers = new PivotPeers(store)
    // What calls back is made before what it calls.
    const later: { side?: PivotSide } = {}
    const resolved = resolvePivot(options)
    const { headersFor, signed, tls } = trust
    const networks = resolved.allowedPeerNetworks
    const leaderHttp = resolved.httpClient ?? peerClient({ headersFor, tls })
    const { nodesKey } = resolved
    const pivot = new Pivot({
      ...{ env, peers },
      leaderHttp,
      nodeHttp:
        resolved.httpClient ??
        peerClient({ networks, headersFor: signed ? headersFor : undefined }),
      keys: keysOf(store, resolved),
      nodesKey: nodesKey === undefined ? undefined : { path: nodesKey, store },
      extraNodes: resolved.extraNodeUrls,
      sharedWith: (peer) => later.side?.board.keysWith(peer) ?? [],
      own: () => resolved.advertise ?? later.side?.own,
      checkIntervalMs: resolved.nodeCheckIntervalMs,
      pollIntervalMs: resolved.leaderPollIntervalMs,
      syncAtStart: resolved.autoSyncOnStart,
      keepRemovedMs: options.tombstoneTtlMs,
      changed: () => later.side?.board.changed(),
    })
    await pivot.open()
    const board = await StatusBoard.open(env, () => pivot.status)
    const gate = { ...trust, unsigned: addressList(trust.unsigned) }
    later.side = new PivotSide(pivot, board, { options: resolved, leaderHttp, gate, peers })
    return later.side
  }

  /** Use {@link open}. */
  constructor(pivot: Pivot, board: StatusBoard, parts: PivotSideParts) {
    const { options, leaderHttp, gate, peers } = parts
    this.peers = peers
    this.pivot = pivot
    this.board = board
    this.#options = options
    this.#leaderHttp = leaderHttp
    this.#gate = gate
  }

  /** This node's `host:port`, once it is known. */
  get own(): string | undefined {
    return this.#own
  }

  /** Begins, now that the node serves at `own`, a `host:port` if others can use it. */
  async start(own: string | undefined): Promise<void> {
    this.#own = own
    await this.pivot.start()
    if (this.#options.nativeLink) return
    for (const url of this.pivot.leaders) await this.pivot.follow(url, true)
  }

  /** Which leaders to link with, and what to share with each. */
  links(leader: string | undefined): Pick<SyncOptions, 'leader' | 'leaderKeys' | 'branches'> {
    if (!this.#options.nativeLink || leader === undefined) return {}
    const mine = httpUrl(leader)!
    const keysUnder = (url: string): string[] =>
      this.#options.keys
        .filter((key) => key.leader === url && key.store === undefined)
        .map(({ path }) => path)
    const others = new Set(this.#options.keys.map((key) => key.leader))
    others.delete(mine)
    return {
      leader,
      leaderKeys: keysUnder(mine),
      branches: [...others].flatMap((url) =>
        url === undefined || keysUnder(url).length === 0 ? [] : [{ url, keys: keysUnder(url) }],
      ),
    }
  }

  /**
   * Dials as `links` does, but asks a leader first whether it takes native links. If it only knows the pivot
   * protocol, that is used; each further dial asks again, so that a leader may be replaced by a Skerry node.
   */
  choosing(links: Transport): Transport {
    return {
      dial: async (address: string): Promise<Channel> => {
        const url = httpUrl(address)
        if (url === undefined || !this.pivot.leaders.includes(url)) return links.dial(address)
        const { offersLink } = await new Remote(this.#leaderHttp, url, () => undefined).version()
        if (!offersLink) {
          await this.pivot.follow(url, true)
          throw skerryError('PEER_UNREACHABLE', url, ONLY_PIVOT)
        }
        const channel = await links.dial(address)
        await this.pivot.follow(url, false)
        return channel
      },
    }
  }

  /** Adds the routes of the protocol. @param filters hold for all callers but nodes */
  routes(app: FastifyInstance, nodeId: string, filters: Filtering): void {
    const { nativeLink: offersLink } = this.#options
    const gate = new PivotGate(this.#gate, filters)
    void app.register(pivotRoutes({ pivot: this.pivot, gate, nodeId, offersLink }))
    void app.register((routes) => pivotOperatorRoutes(routes, this.pivot))
  }

  /** What the routes of paths and globs have of it. */
  restParts(store: Store): RestParts {
    return {
      status: this.board.state,
      beforeRead: (pattern) => this.pivot.beforeRead(store, pattern),
    }
  }

  async close(): Promise<void> {
    await this.pivot.stop()
    await this.board.close()
  }
}

const ONLY_PIVOT = 'it takes no native links, and is followed by the pivot protocol'

function keysOf(store: Store, { keys }: ResolvedPivot): PivotKey[] {
  return keys.filter(isPivotKey).map((key) => pivotKey(key.path, key.store ?? store, key.leader))
}
