import type { IncomingMessage } from 'node:http'
import type { FastifyContextConfig, FastifyInstance, FastifyRequest } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import { covers, EVERYTHING, isGlob } from '../../core/path.ts'
import type { ConditionalPermission } from '../../core/query/permission.ts'
import type { Store } from '../../store/store.ts'
import type { ErrorReason } from '../../core/error-reasons.ts'

/**
 * A kind of permission. `read`, `write` and `delete` apply to a path or glob. `history` lets a reader see earlier
 * versions, as a writer does. `monitor` allows seeing the node's status and metrics. `admin` allows operating the
 * node, and includes `monitor`.
 */
export type Verb = 'read' | 'write' | 'delete' | 'history' | 'monitor' | 'admin'

/**
 * The WebSocket subprotocol by which browsers send a token, since they can't set headers on a WebSocket. The client
 * offers the subprotocols `bearer` and the token, in that order; the server selects `bearer`.
 */
export const BEARER_PROTOCOL = 'bearer'

/** The room for a token and the other headers. Node's 16 KiB are too few for a JWT with 256 groups. */
export const MAX_HEADER_BYTES = 32 * 1024

export const VERBS: readonly Verb[] = ['read', 'write', 'delete', 'history', 'monitor', 'admin']

/** The identity and permissions of a caller. */
export interface Principal {
  /** The name used in logs and limits. */
  readonly name: string
  /** The name with which a user signs in. `name` is then their id. */
  readonly userName?: string | undefined
  /** The names of the caller's roles, such as `editor:red`. For display: only permissions are enforced. */
  readonly roles?: readonly string[] | undefined
  /** True if identified by a token. */
  readonly authenticated: boolean
  /** True for a token or a user of a token file, whom an operator has chosen. Accounts and JWTs lack it. */
  readonly isInTokenFile?: boolean | undefined
  /** True for a caller without a token on a node that accepts tokens. A missing permission then gives 401, not 403. */
  readonly anonymous: boolean
  /** The token's expiry in ms since the Unix epoch; undefined if it never expires. */
  readonly expiresMs?: number | undefined
  /** The node ids under which this caller may open a replication link. Undefined allows any id. */
  readonly nodes?: readonly string[] | undefined
  /** The place of the node that links with this token, such as `north/depot`. It gets the users of that place. */
  readonly place?: string | undefined
  /** The most WebSockets that the caller may have open, if the node allows that many. */
  readonly maxSockets?: number | undefined
  /** True once the token or user is gone, or its permissions have changed. Default: never. */
  readonly isWithdrawn?: (() => boolean) | undefined
  /** True if the caller has the permission `publish`. It allows posting events, as `admin` on everything does. */
  readonly mayPublish?: boolean | undefined
  /** True if the verb is allowed on every path that the pattern can match. Conditional permissions don't count. */
  may(verb: Verb, pattern: string): boolean
  /** Lists the paths and globs on which `verb` is allowed. Present only on principals that come from a token. */
  paths?(verb: Verb): readonly string[]
  /** Lists the permissions with `where`, `fields` or `hide` that overlap the pattern. `may` and `paths` ignore them. */
  conditions?(verb: Verb, pattern: string): readonly ConditionalPermission[]
}

/** The identity of every caller on a node without authentication. It has all permissions. */
export const EVERYONE: Principal = Object.freeze({
  name: 'everyone',
  authenticated: false,
  anonymous: false,
  may: () => true,
})

/**
 * The identity of every caller on a node that has no tokens and serves only allow-listed paths (option `static`). It
 * may not administer or monitor the node. Its reads and writes are limited by the allow-list, which is checked later.
 */
const VISITOR: Principal = Object.freeze({
  name: 'a visitor',
  authenticated: false,
  anonymous: false,
  may: (verb: Verb) => verb === 'read' || verb === 'write' || verb === 'delete',
})

/** The parts of a request that are available before its body. */
export type Asked = Pick<IncomingMessage, 'headers' | 'method' | 'url'>

/** Identifies the sender of a request. */
export interface Authenticator {
  /** @throws SKERRY_UNAUTHENTICATED if the token is missing or invalid */
  principalOf(asked: Asked): Principal | Promise<Principal>
}

/** An open connection or HTTP response that must end when its caller's token becomes invalid. */
export interface Open {
  principal: Principal
  readonly end: (message: string, reason: ErrorReason) => void
}

/** A client's WebSocket or a peer's replication connection, authenticated by a token. */
export interface Session {
  /**
   * Replaces the session's token.
   * @throws SKERRY_UNAUTHENTICATED if the new one has another user or fewer permissions
   */
  renew(token: string): Promise<void>
  close(): void
}

/** Identifies callers by tokens, and ends their sockets and responses when a token expires or is revoked. */
export interface TokenAuthenticator extends Authenticator {
  /** The error of the last attempt to reload the tokens or JWT signing keys, if it failed. */
  readonly fault: string | undefined
  /** Keeps the identity provider's last keys in the store, for a start while the provider is out of reach. */
  keepKeysIn(store: Store): Promise<void>
  /** Returns the id of the user with this name, if the two differ, as after a rename. */
  differingIdOf(name: string): string | undefined
  /** True if the caller with this name is known to have no access any more, as after a suspension or a removal. */
  hasLostAccess(name: string): boolean
  /** Lists the fields at a path that any permission hides, whoever holds it. */
  listHiddenByAny(path: string): readonly string[]
  follow(open: Open): Session
  /** Aborts an unfinished HTTP response when its token becomes invalid. `answers` lists the unfinished responses. */
  followAnswers(answers: () => Iterable<Open>): void
  close(): void
}

/** The authenticator of a node without authentication. */
export const openAccess: Authenticator = { principalOf: () => EVERYONE }

/** The authenticator of a node that has no tokens and serves only allow-listed paths (option `static`). */
export const staticAccess: Authenticator = { principalOf: () => VISITOR }

/**
 * Checks a permission of the principal.
 * @throws SKERRY_FORBIDDEN, or SKERRY_UNAUTHENTICATED for a caller without a token
 * @example
 * assertMay(request.principal, 'read', 'users/*')
 * assertMay(request.principal, 'admin', '**')
 */
export function assertMay(principal: Principal, verb: Verb, pattern: string): void {
  if (principal.may(verb, pattern)) return
  if (principal.anonymous) throw skerryError('UNAUTHENTICATED', 'no token was sent')
  throw skerryError('FORBIDDEN', principal.name, verb, pattern)
}

/**
 * True if only a conditional permission covers the pattern. Use it only on a way to the data that enforces the
 * conditions: a read with `anyOf`, or a write with the principal as its `by`.
 */
export function mayConditionally(principal: Principal, verb: Verb, pattern: string): boolean {
  const permissions = principal.conditions?.(verb, pattern)
  if (!permissions?.length || principal.may(verb, pattern)) return false
  if (verb === 'delete' && isGlob(pattern)) return false
  return permissions.some(({ paths }) => paths.some((path) => covers(path, pattern)))
}

/** Like {@link assertMay}, but also accepts a conditional permission; see {@link mayConditionally}. */
export function assertMayTry(principal: Principal, verb: Verb, pattern: string): void {
  if (!mayConditionally(principal, verb, pattern)) assertMay(principal, verb, pattern)
}

/**
 * Sets `request.principal`. A route with `config: { open: true }` needs no token, and its principal has no permissions.
 */
export function authenticate(app: FastifyInstance, authenticator: Authenticator): void {
  app.decorateRequest('principal')
  const open = new OpenRoutes(app)
  app.addHook('onRequest', (request, _reply, done) => {
    request.raw[ROUTED] = request
    const admit = (principal: Principal): void => {
      request.principal = principal
      done()
    }
    if (open.has(request)) return admit(ANYBODY)
    const found = authenticator.principalOf(request.raw)
    if (found instanceof Promise) found.then(admit, done)
    else admit(found)
  })
}

// Avoid a WeakMap here: its entries outlive the collections of young garbage, and each holds a whole request.
const ROUTED = Symbol('routed')

declare module 'node:http' {
  interface IncomingMessage {
    /** Fastify's request, which holds the principal. */
    [ROUTED]?: FastifyRequest
  }
}

/** The principal of a raw request; undefined before authentication. */
export function principalOfRequest(request: IncomingMessage): Principal | undefined {
  return request[ROUTED]?.principal
}

/** Recognises requests for routes that need no authentication. For speed, it checks the URL's first segment first. */
class OpenRoutes {
  /** The first URL segment of each route that needs no token. */
  readonly #heads = new Set<string>()
  /** True if any public route (one that needs no token) starts with a URL parameter or a wildcard. */
  #anyHead = false

  constructor(app: FastifyInstance) {
    app.addHook('onRoute', ({ url, config }) => {
      if (!isOpen(config)) return
      const head = headOf(url)
      this.#heads.add(head)
      this.#anyHead ||= /[:*]/.test(head)
    })
  }

  /** True if the request needs no authentication. A first URL segment that is percent-encoded does not match. */
  has(request: FastifyRequest): boolean {
    if (!this.#anyHead && !this.#heads.has(headOf(request.raw.url!))) return false
    return isOpen(request.routeOptions.config)
  }
}

function isOpen(config: FastifyContextConfig | undefined): boolean {
  return config?.open === true || config?.access === 'nothing'
}

/** Returns the first path segment of a request URL: `/users/42?v` gives `users`. */
function headOf(target: string): string {
  let end = 1
  while (end < target.length && target[end] !== '/' && target[end] !== '?') end++
  return target.slice(1, end)
}

/** The identity of every caller on a route that needs no token. It has no permissions. */
const ANYBODY: Principal = Object.freeze({
  name: 'anybody',
  authenticated: false,
  anonymous: true,
  may: () => false,
})

/** The verbs that clients are told of. No call of theirs depends on `history`. */
const TOLD_VERBS = VERBS.filter((verb) => verb !== 'history')

type Grants = Readonly<Record<(typeof TOLD_VERBS)[number], readonly string[]>>

/** Lists, for each kind of permission, the paths and globs on which the caller has it. */
export function grantedTo(principal: Principal): Grants {
  const pathsFor = (verb: Verb): readonly string[] =>
    principal.paths?.(verb) ?? (principal.may(verb, EVERYTHING) ? [EVERYTHING] : [])
  return Object.fromEntries(TOLD_VERBS.map((verb) => [verb, pathsFor(verb)])) as Grants
}

declare module 'fastify' {
  interface FastifyRequest {
    /** The caller; set before any other hook of a route runs. */
    principal: Principal
  }
  interface FastifyContextConfig {
    /** True for a route without authentication. Default false. */
    open?: boolean
  }
}
