import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { type SkerryError, skerryError } from '../core/errors.ts'
import { isLoopback } from './access/host.ts'
import { answerRaw, failureJson } from './http/failure.ts'
import { asksForWebSocket } from './http/request.ts'

const PREFIX = /^(\/[\w~-][\w.~-]*)+$/

/** The channel on which Node announces each incoming connection of the process. */
const CONNECTIONS = 'net.server.socket'

const LOCALHOST = ['127.0.0.1', '::1']

type Host = Server & { shouldUpgradeCallback: (request: IncomingMessage) => boolean }

/** The node's own HTTP server, and whether it may be offered to other machines. */
export interface Mounted {
  readonly server: Server
  readonly isGuarded: boolean
}

/**
 * Passes the requests and WebSockets below `prefix` from an application's server to a node. They are intercepted before
 * the application's listeners, so no middleware can consume a body, and none seems to guard what a WebSocket would
 * bypass.
 * @throws SKERRY_OPTION_INVALID
 */
export function mount(host: Server, prefix: string, node: Mounted): void {
  if (!PREFIX.test(prefix))
    throw skerryError('OPTION_INVALID', 'prefix', prefix, 'it must be a path such as /api/skerry')
  if (typeof host.closeAllConnections !== 'function') {
    const why =
      "it must be an HTTP server, such as the result of Express's listen(), or Fastify's 'server'"
    throw skerryError('OPTION_INVALID', 'server', '…', why)
  }
  intercept(host, prefix, node)
  // Node announces upgrades only to a server that listens for them.
  host.off('upgrade', refuseUnclaimed).on('upgrade', refuseUnclaimed)
  ignoreOtherOffers(host as Host, prefix)
  watchForTwins(host, (twin) => {
    intercept(twin, prefix, node)
    const { shouldUpgradeCallback } = host as Host
    Object.assign(twin, { shouldUpgradeCallback })
  })
}

function intercept(host: Server, prefix: string, node: Mounted): void {
  const emit = host.emit.bind(host)
  host.emit = (event: string, ...given: unknown[]): boolean => {
    const [request, answer] = given as [IncomingMessage, ServerResponse | Duplex]
    const isCall = event === 'request' || event === 'upgrade'
    const target = isCall ? below(prefix, request.url!) : undefined
    if (target === undefined) return emit(event, ...given)
    request.url = target
    const { localAddress = '127.0.0.1' } = request.socket
    if (!node.server.listening) refuse(answer, skerryError('NOT_READY'))
    else if (node.isGuarded || isLoopback(localAddress)) node.server.emit(event, ...given)
    else refuse(answer, skerryError('HOST_INSECURE', 'listening on', localAddress))
    return true
  }
}

/**
 * Calls `found` with the server that Fastify makes for the second address of `localhost`. Fastify does not expose it,
 * so it is recognised at its first connection.
 * Node does not document `socket.server`, but nothing else leads to that server before it handles a request. Without
 * it, only the first address is served, and mount.test.ts fails.
 */
function watchForTwins(host: Server, found: (twin: Server) => void): void {
  const seen = new WeakSet([host])
  const connected = (message: unknown): void => {
    const { server } = (message as { socket: { server?: Server } }).socket
    if (!server || seen.has(server)) return
    seen.add(server)
    if (isTwin(server, host)) found(server)
  }
  const watch = (): void => {
    unsubscribe(CONNECTIONS, connected)
    if (loopbackPort(host) !== undefined) subscribe(CONNECTIONS, connected)
  }
  host.on('listening', watch).on('close', () => unsubscribe(CONNECTIONS, connected))
  watch()
}

/** True if the server has the host's port and request handler, listens for upgrades, and has no mount of its own. */
function isTwin(server: Server, host: Server): boolean {
  const [port, upgrades] = [loopbackPort(server), server.listeners('upgrade')]
  if (port === undefined || port !== loopbackPort(host)) return false
  if (upgrades.length === 0 || upgrades.includes(refuseUnclaimed)) return false
  return server.listeners('request').some((each) => host.listeners('request').includes(each))
}

function loopbackPort(server: Server): number | undefined {
  const bound = server.address()
  return typeof bound === 'object' && bound && LOCALHOST.includes(bound.address)
    ? bound.port
    : undefined
}

/** All mounts of a server share this listener, so any further one is the application's. */
function refuseUnclaimed(this: Server, _request: IncomingMessage, stream: Duplex): void {
  if (this.listenerCount('upgrade') > 1) return
  refuse(stream, skerryError('UPGRADE_INVALID', 'no WebSocket is served at this path'))
}

/** Serves a request that offers HTTP/2, as those of Java do, as a plain one. */
function ignoreOtherOffers(host: Host, prefix: string): void {
  const shouldUpgrade = host.shouldUpgradeCallback.bind(host)
  host.shouldUpgradeCallback = (request) => {
    const isWebSocket = asksForWebSocket(request)
    if (below(prefix, request.url!) !== undefined) return isWebSocket
    return (isWebSocket || host.listenerCount('upgrade') > 1) && shouldUpgrade(request)
  }
}

function refuse(answer: ServerResponse | Duplex, failure: SkerryError): void {
  if (!('writeHead' in answer))
    return answerRaw(
      answer.on('error', () => answer.destroy()),
      failure,
    )
  answer.writeHead(failure.status, { 'content-type': 'application/json' }).end(failureJson(failure))
}

/** Returns the rest of a request target after `prefix`; undefined if it lies elsewhere. */
function below(prefix: string, target: string): string | undefined {
  if (!target.startsWith(prefix)) return undefined
  const rest = target.slice(prefix.length)
  if (rest.startsWith('/')) return rest
  return rest === '' || rest.startsWith('?') ? `/${rest}` : undefined
}
