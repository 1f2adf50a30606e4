import { httpUrl } from '../../../core/address.ts'
import { skerryError } from '../../../core/errors.ts'
import { addressList } from '../../../server/access/addresses.ts'
import type { BuiltInFeature, NodeContext, PeerProtocol } from '../../../server/feature.ts'
import { hostAndPort, isWildcard } from '../../../server/http/address.ts'
import type { Store } from '../../../store/store.ts'
import type { Channel, Transport } from '../../../sync/protocol/transport.ts'
import { diagnosePivot } from '../findings.ts'
import { Remote } from '../following/remote.ts'
import { Pivot } from '../pivot.ts'
import type { HttpClient } from '../protocol/http.ts'
import { pivotKey } from '../protocol/keys.ts'
import { PivotPeers } from '../protocol/peers.ts'
import { peerClient } from './client.ts'
import { PivotGate } from './gate.ts'
import { pivotLags, pivotMetrics } from './metrics.ts'
import { operations } from './operations.ts'
import { pivotOperatorRoutes } from './operator.ts'
import { isPivotKey, resolvePivot } from './options.ts'
import { pivotRoutes } from './routes.ts'
import { pivotStatus, StatusBoard } from './status.ts'

const ONLY_PIVOT = 'it takes no native links, and is followed by the pivot protocol'

interface Side {
  readonly pivot: Pivot
  readonly board: StatusBoard
  readonly peers: PivotPeers
  readonly leaderHttp: HttpClient
}

export async function openPivot(context: NodeContext): Promise<BuiltInFeature> {
  const { store, options, accessControl } = context
  const { host, nativeLink } = options
  let listensAt: string | undefined
  const side = await openSide(context, () => listensAt)
  const { pivot } = side
  const status = () => pivotStatus(pivot.status)
  return {
    name: 'pivot',
    members: { pivot },
    operations,
    protocol: protocolOf(side, store, nativeLink),
    status,
    diagnose: () => diagnosePivot(store.nodeId, pivot.status),
    setup: ({ metrics }) => pivotMetrics(metrics, status),
    routes(app, node) {
      const { authenticator, secrets } = accessControl
      const unsigned = addressList(options.allowUnsigned)
      const gate = new PivotGate(
        { authenticator, signed: secrets !== undefined, unsigned },
        node.state.text,
      )
      void app.register(pivotRoutes({ pivot, gate, nodeId: node.id, offersLink: nativeLink }))
      void app.register((routes) => pivotOperatorRoutes(routes, pivot))
      // Leaders check a follower's health at `GET /`. The dashboard answers there, unless that feature is deleted.
      if (!app.hasRoute({ method: 'GET', url: '/' }))
        app.get('/', { config: { access: 'nothing' } }, () => '')
    },
    async start({ url }) {
      if (!isWildcard(host)) listensAt = hostAndPort(host, Number(url.split(':').at(-1)))
      await pivot.start()
      if (nativeLink) return
      for (const leader of pivot.leaders) await pivot.follow(leader, true)
    },
  }
}

/**
 * Creates and opens the components for replication over HTTP (the pivot protocol).
 * @param listensAt returns the node's `host:port`; undefined before the node listens, or on a wildcard address
 */
async function openSide(context: NodeContext, listensAt: () => string | undefined): Promise<Side> {
  const { store, env, headers: headersFor, accessControl } = context
  const resolved = resolvePivot(context.options)
  const { nodesKey, allowedPeerNetworks: networks } = resolved
  const { secrets, peerTls: tls } = accessControl
  const peers = new PivotPeers(store)
  const leaderHttp = resolved.httpClient ?? peerClient({ headersFor, tls })
  // The board needs the `Pivot`, so it is created afterwards.
  let board: StatusBoard | undefined = undefined
  const pivot = new Pivot({
    env,
    peers,
    leaderHttp,
    nodeHttp: resolved.httpClient ?? peerClient({ networks, headersFor: secrets && headersFor }),
    keys: resolved.keys
      .filter(isPivotKey)
      .map((key) => pivotKey(key.path, key.store ?? store, key.leader)),
    nodesKey: nodesKey === undefined ? undefined : { path: nodesKey, store },
    extraNodes: resolved.extraNodeUrls,
    sharedWith: (peer) => board?.keysWith(peer) ?? [],
    own: () => resolved.advertise ?? listensAt(),
    checkIntervalMs: resolved.nodeCheckIntervalMs,
    pollIntervalMs: resolved.leaderPollIntervalMs,
    syncAtStart: resolved.autoSyncOnStart,
    keepRemovedMs: resolved.tombstoneTtlMs,
    changed: () => board?.changed(),
    merge: context.options.merge,
    warn: (error) => context.options.logger?.warn({ err: error }, 'pivot'),
  })
  await pivot.open()
  board = await StatusBoard.open(env, () => pivot.status)
  return { pivot, board, peers, leaderHttp }
}

function protocolOf(side: Side, store: Store, nativeLink: boolean): PeerProtocol {
  const { pivot, board, peers } = side
  return {
    board: board.state,
    adapt(options, linked) {
      board.followLinks(linked)
      return {
        ...options,
        ...(!nativeLink && { leader: undefined, leaderKeys: undefined, branches: undefined }),
        transport: withPivotFallback(side, options.transport),
        unlinkedPeers: peers,
        onEvent: (event) => {
          options.onEvent?.(event)
          board.changed()
        },
      }
    },
    beforeRead: (pattern) => pivot.beforeRead(store, pattern),
    measureLag: () => pivot.measureLag().then(() => board.changed()),
    lags: () => pivotLags(pivotStatus(pivot.status)),
    async close() {
      await pivot.stop()
      await board.close()
    },
  }
}

/**
 * Wraps a replication transport with a fallback to the pivot HTTP protocol, for leaders without WebSocket replication.
 * Each connection attempt checks the leader's support again, so a Skerry node can replace a Go server.
 */
function withPivotFallback({ pivot, leaderHttp }: Side, links: Transport): Transport {
  return {
    dial: async (address: string): Promise<Channel> => {
      const url = httpUrl(address)
      if (url === undefined || !pivot.leaders.includes(url)) return links.dial(address)
      const { offersLink } = await new Remote(leaderHttp, url, () => undefined).version()
      if (!offersLink) {
        await pivot.follow(url, true)
        throw skerryError('PEER_UNREACHABLE', url, ONLY_PIVOT)
      }
      const channel = await links.dial(address)
      await pivot.follow(url, false)
      return channel
    },
  }
}
