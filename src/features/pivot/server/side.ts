import { httpUrl } from '../../../core/address.ts'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { intersect } from '../../../core/path.ts'
import { addressList } from '../../../server/access/addresses.ts'
import type { BuiltInFeature, NodeContext, PeerProtocol } from '../../../server/feature.ts'
import { hostAndPort, isWildcard } from '../../../server/http/address.ts'
import { invalid } from '../../../server/options/kinds.ts'
import type { Channel, Transport } from '../../../sync/protocol/transport.ts'
import { diagnosePivot } from '../findings.ts'
import { Remote } from '../following/remote.ts'
import { Pivot } from '../pivot.ts'
import type { HttpClient } from '../protocol/http.ts'
import { isExpressible, isPlain, type PivotKey, pivotKey } from '../protocol/keys.ts'
import { PivotPeers } from '../protocol/peers.ts'
import { PIVOT_PROTOCOL } from '../protocol/wire.ts'
import { peerClient } from './client.ts'
import { PivotGate } from './gate.ts'
import { pivotLags, pivotMetrics } from './metrics.ts'
import { operations } from './operations.ts'
import { pivotOperatorRoutes } from './operator.ts'
import { resolvePivot } from './options.ts'
import { pivotRoutes } from './routes.ts'
import { pivotStatus, standingOf, StatusBoard } from './status.ts'
import { UpgradeError } from '../../../core/upgrade.ts'
import { namedPlugin } from '../../../server/http/plugin.ts'
import { warnOperator } from '../../../server/log.ts'
import { OwnStoreCheck, type OwnStoreHost } from '../own-stores.ts'

const ONLY_PIVOT = 'it takes no native links, and is followed by the pivot protocol'

const CLIENT_BYPASSED =
  "The native link is a WebSocket, and does not use your 'httpClient'. If only that client can reach the leader, set " +
  "nativeLink: false; patches and counters of different nodes then overwrite each other, since pivot's protocol merges neither"

interface Side {
  readonly pivot: Pivot
  readonly board: StatusBoard
  readonly peers: PivotPeers
  readonly leaderHttp: HttpClient
  readonly keys: readonly PivotKey[]
  /** The URLs of the leaders of all shared patterns, including patterns that this protocol can't express. */
  readonly leaders: readonly string[]
  readonly migrated: readonly string[]
}

export async function openPivot(context: NodeContext): Promise<BuiltInFeature> {
  const { store, options, accessControl } = context
  const { host, nativeLink } = options
  let listensAt: string | undefined
  const side = await openSide(context, () => listensAt)
  const { pivot } = side
  const checks = await checkOwnStores(side.keys, context)
  const status = () => pivotStatus(pivot.status)
  return {
    name: 'pivot',
    members: { pivot },
    operations,
    protocol: protocolOf(side, context),
    status,
    diagnose() {
      const { findings = [], onlyHere } = diagnosePivot(store.nodeId, pivot.status)
      return {
        findings: [...findings, ...checks.flatMap((check) => check.findings(store.nodeId))],
        onlyHere,
      }
    },
    stop: () => checks.forEach((check) => check.close()),
    setup: ({ metrics }) => pivotMetrics(metrics, status),
    routes(app, node) {
      const { authenticator, secrets } = accessControl
      const unsigned = addressList(options.allowUnsigned)
      const gate = new PivotGate(
        { authenticator, signed: secrets !== undefined, unsigned },
        node.state.text,
      )
      const { quota } = node.state.text.parts
      const protocol = pivotRoutes({ pivot, gate, quota, nodeId: node.id, offersLink: nativeLink })
      void app.register(namedPlugin('pivot protocol', protocol))
      void app.register(
        namedPlugin('pivot operator', (routes) => pivotOperatorRoutes(routes, pivot)),
      )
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
  const leaderHttp = resolved.httpClient ?? peerClient({ headersFor, tls, mayProxy: true })
  const all = resolved.keys
  // A migration needs the timestamps of single fields. A Go leader is recognised too late to refuse the start.
  const migrated = Object.keys(context.options.migrations)
  const isCarried = (path: string) =>
    isExpressible(path, all) && !migrated.some((pattern) => intersect(pattern, path))
  const keys = all
    .filter(({ path }) => isCarried(path))
    .map((key) => ({
      ...pivotKey(key.path, key.store ?? store, key.leader, key.direction),
      hasOwnStore: (key.store ?? store) !== store,
    }))
  const nodeHttp =
    resolved.httpClient ?? peerClient({ networks, headersFor: secrets && headersFor, tls })
  // The board needs the `Pivot`, so it is created afterwards.
  let board: StatusBoard | undefined = undefined
  const pivot = new Pivot({
    env,
    peers,
    leaderHttp,
    nodeHttp: resolved.nodeHttps ? byHttps(nodeHttp) : nodeHttp,
    keys,
    inexpressible: all.filter(({ path }) => !isCarried(path)),
    nodesKey: nodesKey === undefined ? undefined : { path: nodesKey, store },
    extraNodes: resolved.extraNodeUrls,
    sharedWith: (peer) => board?.keysWith(peer) ?? [],
    own: () => resolved.advertise ?? listensAt(),
    checkIntervalMs: resolved.nodeCheckIntervalMs,
    pollIntervalMs: resolved.leaderPollIntervalMs,
    syncAtStart: resolved.autoSyncOnStart,
    keepRemovedMs: resolved.tombstoneTtlMs,
    changed: () => board?.changed(),
    pulledAll: (url) => context.firstSync.end(url),
    merge: context.options.merge,
    warn: (error) => context.options.logger?.warn({ err: error }, 'pivot'),
  })
  await pivot.open()
  board = await StatusBoard.open(env, () => pivot.status, standingOf(all, resolved.nativeLink))
  const leaders = all.flatMap(({ leader }) => leader ?? [])
  return { pivot, board, peers, leaderHttp, keys, leaders, migrated }
}

async function checkOwnStores(keys: readonly PivotKey[], { store, options }: NodeContext) {
  const { logger } = options
  const host: OwnStoreHost = {
    main: store,
    warn: (message) => warnOperator(logger, {}, message),
    failed: (error) =>
      warnOperator(
        logger,
        { err: error },
        "a store could not be searched for entries that don't replicate",
      ),
  }
  const checks = keys.filter((key) => key.hasOwnStore).map((key) => new OwnStoreCheck(key, host))
  for (const check of checks) await check.open()
  return checks
}

/** Adds to each failed dial of a leader that the application's HTTP client had no part in it. */
function withClientAdvice({ leaders }: Side, links: Transport): Transport {
  return {
    dial: (address) =>
      links.dial(address).catch((error: unknown) => {
        if (!(error instanceof SkerryError) || !leaders.includes(httpUrl(address)!)) throw error
        const { code, status, message, cause } = error
        throw new SkerryError(code, status, `${message}. ${CLIENT_BYPASSED}`, cause)
      }),
  }
}

function byHttps(client: HttpClient): HttpClient {
  return {
    request: (asked) => client.request({ ...asked, url: asked.url.replace(/^http:/, 'https:') }),
    close: () => client.close(),
  }
}

function protocolOf(side: Side, context: NodeContext): PeerProtocol {
  const { pivot, board, peers } = side
  const { store } = context
  const { nativeLink, httpClient, logger } = context.options
  return {
    board: board.state,
    adapt(options, sync) {
      board.followLinks(sync)
      const links = httpClient ? withClientAdvice(side, options.transport) : options.transport
      return {
        ...options,
        ...(!nativeLink && { leader: undefined, leaderKeys: undefined, branches: undefined }),
        transport: withPivotFallback(side, links),
        unlinkedPeers: peers,
        unlinkedReplicas: pivot.replicas,
        onEvent: (event) => {
          if (event.type === 'unreached' && event.reason === ONLY_PIVOT) {
            logger?.info({ url: event.url }, 'following the leader by the pivot protocol')
          } else options.onEvent?.(event)
          board.changed()
        },
      }
    },
    beforeRead: (pattern) => pivot.beforeRead(store, pattern),
    inquire: () => pivot.inquire(),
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
function withPivotFallback(
  { pivot, leaderHttp, keys, leaders, migrated }: Side,
  links: Transport,
): Transport {
  const versionAt = (url: string) => new Remote(leaderHttp, url, () => undefined).version()
  /** Follows a leader by this protocol, and then throws, so that it is dialed again later. */
  async function fallBack(url: string): Promise<never> {
    if (!pivot.leaders.includes(url)) {
      if (migrated.length === 0) throw skerryError('PIVOT_KEYS_MISSING', url)
      invalid(
        'migrations',
        migrated.join(),
        `${url} has only the pivot protocol, which can't carry migrated entries`,
      )
    }
    await pivot.follow(url, true)
    throw new Error(ONLY_PIVOT)
  }
  return {
    dial: async (address: string): Promise<Channel> => {
      const url = httpUrl(address)
      if (url === undefined || !leaders.includes(url)) return links.dial(address)
      // Ask for the leader's version before dialing only if a pattern is one that any Go server supports. Otherwise the
      // leader is probably a Skerry node, whose proxy may forward only links.
      const asksFirst = keys.some((key) => key.leader === url && isPlain(key))
      if (asksFirst && !(await versionAt(url)).offersLink) return fallBack(url)
      const channel = await links.dial(address).catch(async (error: unknown) => {
        if (asksFirst || !((error as Error).cause instanceof UpgradeError)) throw error
        // If the leader does not speak this protocol either, the error of the dial says more.
        const version = await versionAt(url).catch(() => undefined)
        if (version?.protocol !== PIVOT_PROTOCOL || version.offersLink) throw error
        return fallBack(url)
      })
      await pivot.follow(url, false)
      return channel
    },
  }
}
