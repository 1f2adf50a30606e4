import { clientError } from './error.ts'

/** The token for each node, in the order of the addresses. */
export type NodeTokens = readonly (string | undefined)[]

/** The key of the empty token, with which a page starts before anybody has signed in. */
export const NO_TOKEN = 't0'

/** The key of a client that has started without a token, as by `SAME_USER`. It stands for the device's last user. */
export const LAST_USER = 'last'

/** The maximum number of opaque tokens whose users are remembered. The oldest tokens are dropped first. */
export const MAX_TOKENS = 100

/**
 * - `pending`: the token has yet to be read
 * - `current`: the user is there
 * - `undecided`: another token has come, and only a node or the storage map can tell whose it is
 * - `ended`: the user has gone
 */
type ScopeState = 'pending' | 'current' | 'undecided' | 'ended'

/** The user to whom a call belongs. Each call takes its scope before its first `await`. */
export interface UserScope {
  /** The {@link tokenKey} of the first token that is set. */
  readonly key: string
  readonly hasFirstToken: boolean
  /** The user's name by a greeting or the storage map; empty if anonymous. */
  readonly principal: string | undefined
  readonly isGreeted: boolean
  /** The later scope that this one has joined, and whose state it shares. */
  readonly joined: UserScope | undefined
  /** The last of the scopes that this one has joined, or else itself. */
  readonly newest: UserScope
  readonly state: ScopeState
  /** True if the token was removed, and no node has greeted the client since. The next user must not get its writes. */
  readonly isSignedOut: boolean
  /** Defined while the scope is pending. Rejects if the client closes first, or the first token can't be read. */
  readonly identified: Promise<void> | undefined
}

/** A live view of the user for whom `client.currentUser()` was called. */
export interface UserHandle {
  /**
   * - `current`: the client's calls, watches and sync state are this user's
   * - `undecided`: they may be another user's, as after a new opaque token that no node has seen
   * - `ended`: the user has gone; a later sign-in needs a new handle
   * - `closed`: the client is closed
   */
  readonly state: 'current' | 'undecided' | 'ended' | 'closed'
  /** The user's id or the token's name; undefined until it is known. */
  readonly principal: string | undefined
}

class Scope implements UserScope {
  readonly key: string
  /** The key of the first JWT, which need not be the first token. */
  readonly subject: string | undefined
  readonly hasFirstToken: boolean
  principal: string | undefined
  isGreeted = false
  isSignedOut = false
  /** True once the storage map has been searched for the key. */
  isLookedUp = false
  joined: Scope | undefined
  ownState: ScopeState = 'current'
  identified: Promise<void> | undefined

  constructor(keys: readonly string[]) {
    this.key = keys.find((key) => key !== NO_TOKEN) ?? NO_TOKEN
    this.subject = keys.find(isJwt)
    this.hasFirstToken = keys[0] !== NO_TOKEN
  }

  get newest(): Scope {
    let last = this.joined
    while (last?.joined) last = last.joined
    return last ?? this
  }

  get state(): ScopeState {
    return this.newest.ownState
  }
}

/**
 * - `ended`: an earlier scope has ended
 * - `renamed`: none has, but what was read so far was read under another name
 */
export type UserChange = 'ended' | 'renamed' | undefined

export interface IdentityHost {
  /** Called first when a scope ends. Calls that the app makes meanwhile still belong to that scope. */
  ending(): void
  /** Called when the state of any scope may have changed. */
  changed(change: UserChange): void
}

/** Decides who the user is. It sees every token and every greeting before anything is sent, and has no IO or timers. */
export class Identity {
  /** Resolves once there is a current scope. Rejects if none will come. */
  readonly known: Promise<void>
  #settleKnown!: { resolve(): void; reject(error: Error): void }
  readonly #host: IdentityHost
  readonly #hasStorage: boolean
  /** The users that nodes have named for opaque tokens, by key. */
  readonly #principals = new Map<string, string>()
  readonly #pending: { scope: Scope; resolve(): void; reject(error: Error): void }[] = []
  #undecided: Scope[] = []
  #current: Scope | undefined
  #ending: Scope | undefined
  /** A pending scope without a token, whose user only a node can tell by a cookie. */
  #awaitsGreeting: UserScope | undefined
  #keys = [LAST_USER]
  #lastGreeting: { node: string; keys: string; principal: string } | undefined

  /** @param hasStorage true if {@link Identity.lookUp} will follow each new token */
  constructor(host: IdentityHost, hasStorage: boolean) {
    this.#host = host
    this.#hasStorage = hasStorage
    this.known = new Promise((resolve, reject) => (this.#settleKnown = { resolve, reject }))
    this.known.catch(() => undefined)
    this.expectToken()
  }

  /** The scope of a call that begins now. */
  get scope(): UserScope {
    return this.#ending ?? this.#pending.at(-1)?.scope ?? this.#current!
  }

  /** The scope of the newest token, and so of the connection. Undefined until the token function has answered. */
  get current(): UserScope | undefined {
    return this.#current
  }

  get hasUndecided(): boolean {
    return this.#undecided.length > 0
  }

  /** Opens a pending scope, so that further calls wait for the next read of the token. */
  expectToken(): UserScope {
    const scope = new Scope([])
    scope.ownState = 'pending'
    scope.identified = new Promise((resolve, reject) =>
      this.#pending.push({ scope, resolve, reject }),
    )
    // The rejection must not count as unhandled if no call waits for it.
    scope.identified.catch(() => undefined)
    return scope
  }

  /** True if these tokens are certain to continue the current scope. */
  continues(tokens: NodeTokens): boolean {
    const { key, subject } = new Scope(tokens.map(tokenKey))
    return key === this.#current?.key && subject === this.#current.subject
  }

  /**
   * Takes the app's tokens.
   * @param tokens undefined if they are unavailable, which stands for the same user
   * @param asker the scope at the time when the app was asked for them
   */
  read(tokens: NodeTokens | undefined, asker: UserScope): void {
    const before = this.#current
    if (tokens) this.#keys = tokens.map(tokenKey)
    if (!before || (tokens && !this.continues(tokens))) {
      const { subject } = this.#begin()
      this.#decide(asker, before?.subject && !subject ? 'renamed' : undefined)
    } else if (asker.state === 'pending') {
      if (tokens?.every((token) => token === undefined)) this.#awaitsGreeting = asker
      else this.#decide(asker)
    }
  }

  /** Fails the calls that wait for the first token, and further ones until it is read. */
  failed(error: Error, asker: UserScope): void {
    const count = this.#pending.findIndex(({ scope }) => scope === asker) + 1
    for (const pending of this.#pending.slice(0, count)) {
      pending.reject(error)
      pending.scope.identified = Promise.reject(error)
      pending.scope.identified.catch(() => undefined)
    }
  }

  /** Takes a node's greeting. */
  greeted(node: string, principal: string): void {
    let scope = this.#current!
    const [last, keys] = [this.#lastGreeting, this.#keys.join()]
    const isOther = principal !== (scope.principal ?? principal)
    // Each node may have its own name for the holder of the same tokens. But each name has a storage of its own.
    const isFailover =
      !this.#hasStorage && scope.key !== NO_TOKEN && last?.keys === keys && last.node !== node
    if (isOther && !isFailover) scope = this.#begin()
    scope.principal = principal
    scope.isGreeted = true
    scope.isSignedOut = false
    this.#lastGreeting = { node, keys, principal }
    if (principal && isOpaque(scope.key)) this.#principals.set(scope.key, principal)
    if (this.#principals.size > MAX_TOKENS)
      this.#principals.delete([...this.#principals.keys()][0]!)
    this.#decide(
      this.#awaitsGreeting,
      principal !== (last?.principal ?? principal) ? 'renamed' : undefined,
    )
  }

  /** Notes that no node has answered. A cookie then stands for the same user. */
  unreached(): void {
    if (this.#awaitsGreeting?.state === 'pending') this.#decide(this.#awaitsGreeting)
  }

  /** Takes the users that the device's storage map has for the keys of tokens. */
  lookUp(principalOf: (key: string) => string | undefined): void {
    for (const scope of [...this.#undecided, this.#current!]) {
      scope.principal ??= principalOf(scope.key)
      scope.isLookedUp = true
    }
    this.#decide()
  }

  /** Fails the calls that wait for a token. */
  close(error: Error = clientError('CLIENT_CLOSED')): void {
    this.#settleKnown.reject(error)
    for (const pending of this.#pending) pending.reject(error)
  }

  #begin(): Scope {
    const before = this.#current
    if (before) {
      before.ownState = 'undecided'
      this.#undecided.push(before)
    }
    this.#settleKnown.resolve()
    const scope = (this.#current = new Scope(this.#keys))
    scope.isSignedOut = scope.key === NO_TOKEN && before !== undefined && hasToken(before)
    scope.principal = this.#principals.get(scope.key)
    scope.isLookedUp = !this.#hasStorage
    return scope
  }

  /** Joins the pending scopes up to `asker` to the current one, and joins or ends the undecided ones if it can. */
  #decide(asker?: UserScope, change?: UserChange): void {
    const current = this.#current!
    const count = this.#pending.findIndex(({ scope }) => scope === asker) + 1
    for (const pending of this.#pending.splice(0, count)) {
      pending.scope.joined = current
      pending.scope.identified = undefined
      pending.resolve()
    }
    for (const scope of this.#undecided) {
      const isJoining = joins(scope, current)
      if (isJoining) scope.joined = current
      else if (isJoining === false) (this.#ending = scope).ownState = change = 'ended'
    }
    this.#undecided = this.#undecided.filter(({ state }) => state === 'undecided')
    if (this.#ending) this.#host.ending()
    this.#ending = undefined
    this.#host.changed(change)
  }
}

/** True if the calls of `earlier` go on under `next`, false if its user has gone, and undefined if that is open. */
function joins(earlier: Scope, next: Scope): boolean | undefined {
  const isSameKey = earlier.key === next.key
  if (earlier.subject && earlier.subject !== next.subject && (next.subject || isSameKey))
    return false
  if (isSameKey)
    return !earlier.principal || earlier.principal === (next.principal ?? earlier.principal)
  if (next.key === NO_TOKEN && earlier.key !== LAST_USER) return false
  const [name, nextName] = [nameOf(earlier), nameOf(next)]
  if (name === undefined) {
    // Another tab may have learnt its user since, which the next look at the storage map shows.
    if (isOpaque(earlier.key) && isOpaque(next.key) && !next.isLookedUp) return undefined
    // An app may replace a token before any node has seen it. Nothing would ever deliver from that token's storage.
    return earlier.isLookedUp ? !isOpaque(earlier.key) || isOpaque(next.key) : undefined
  }
  if (name === '' || name === nextName) return true
  return nextName === undefined && !next.isGreeted ? undefined : false
}

function nameOf({ key, principal }: Scope): string | undefined {
  return isJwt(key) ? principal || subjectIn(key) : principal
}

function hasToken({ key }: Scope): boolean {
  return key !== NO_TOKEN && key !== LAST_USER
}

function isJwt(key: string): boolean {
  return key[0] === 'j'
}

export function isOpaque(key: string): boolean {
  return key[0] === 't' && key !== NO_TOKEN
}

/** Decodes the key of a JWT, which has a character for each UTF-8 byte of the subject. */
export function subjectIn(key: string): string {
  const escaped = (byte: string) => `%${byte.charCodeAt(0).toString(16)}`
  try {
    return decodeURIComponent(key.slice(1).replace(/[%\x80-\xff]/g, escaped))
  } catch {
    // The JWT had JSON escapes, which are decoded already.
    return key.slice(1)
  }
}

/**
 * Derives a lookup key from an access token, so that the token itself is not stored. JWTs of one subject share a key.
 */
function tokenKey(token: string | undefined): string {
  if (!token) return NO_TOKEN
  try {
    const claims = atob(token.split('.')[1]!.replaceAll('-', '+').replaceAll('_', '/'))
    const { sub } = JSON.parse(claims) as { sub?: string }
    if (sub) return `j${sub}`
  } catch {
    // The token is not a JWT.
  }
  let hash = 0
  for (const char of token) hash = Math.imul(hash ^ char.codePointAt(0)!, 16_777_619)
  return `t${hash}`
}
