import type { NodeTokens } from '../../connection.ts'
import type { OfflineHost } from '../host.ts'
import type { StorageMap } from '../storage/schema.ts'

export interface StorageUser {
  /** The name of the device's first offline database. Further users' databases get this name with a number. */
  readonly base: string
  /** The lookup key derived from the client's access token by `tokenKey`. It does not reveal the token. */
  readonly key: string
  /** True if the app supplies tokens for several nodes, but now has none for the first. */
  readonly lacksFirstToken?: boolean
}

/** The maximum number of access tokens remembered for known users. The oldest tokens are dropped first. */
const MAX_TOKENS = 100

/** The key of the empty token, with which a page starts before anybody has signed in. */
const NO_TOKEN = 't0'

/** Identifies the current user by the first token that is set. */
export function userOf({ name, roams, usesTokens }: OfflineHost, tokens: NodeTokens): StorageUser {
  const lacksFirstToken = roams && usesTokens && !tokens[0]
  return { base: name, key: tokenKey(tokens.find(Boolean) ?? ''), lacksFirstToken }
}

/** Finds or assigns the offline database for an access token. Returns the map with `last` set to its name. */
export function selectByToken(
  stored: StorageMap,
  { base, key, lacksFirstToken }: StorageUser,
): StorageMap {
  const storageMap = lacksFirstToken ? withEmptyTokenFreed(stored, key) : stored
  // If no storage was used yet, `last` names nobody. A storage with only that key would be lost with the first token.
  const known = key === 'last' && storageMap[key] === undefined ? NO_TOKEN : key
  const name = storageMap[known] ?? unused(storageMap, base)
  return { ...storageMap, [known]: name, last: name }
}

/**
 * Clients of 0.3.0 file a user under the empty token if the first node has none, so a guest would see their data. That
 * storage passes to `key` if this may be its user's. Otherwise the user's next connection finds it by their name.
 */
function withEmptyTokenFreed(storageMap: StorageMap, key: string): StorageMap {
  const { [NO_TOKEN]: name = '', ...rest } = storageMap
  const owner = ownerOf(storageMap, name)
  if (owner === undefined) return storageMap
  const mayBeOwner = key[0] === 'j' ? subjectIn(key) === owner : key !== NO_TOKEN
  return mayBeOwner ? { [key]: name, ...rest } : rest
}

/** Returns the name of the user whose storage this is; undefined if no node has named one. */
export function ownerOf(storageMap: StorageMap, name: string): string | undefined {
  const isOwner = (key: string) => key[0] === 'h' && key !== 'h' && storageMap[key] === name
  return Object.keys(storageMap).find(isOwner)?.slice(1)
}

/** Returns the user who writes to this storage. Before their first connection, only their JWT identifies them. */
export function authorOf(storageMap: StorageMap, name: string): string | undefined {
  if (isOwned(storageMap, name)) return ownerOf(storageMap, name)
  const key = Object.keys(storageMap).find((key) => key[0] === 'j' && storageMap[key] === name)
  return key && subjectIn(key)
}

/** Names the user of a token key: empty for nobody, and undefined if only a node can tell. */
export function principalOf(storageMap: StorageMap, key: string): string | undefined {
  const name = storageMap[key] ?? ''
  const author = authorOf(storageMap, name)
  if (key[0] === 'j') return author ?? subjectIn(key)
  return author ?? (key === NO_TOKEN || name === storageMap['h'] ? '' : undefined)
}

/** True if a call that began under the token key `from` may go on under `to`. */
export function passesTo(storageMap: StorageMap, from: string, to: string): boolean {
  if (from === to) return true
  const caller = principalOf(storageMap, from)
  // An app may replace a token before any node has seen it. Nothing would ever deliver from that token's storage.
  if (caller === undefined) return to[0] === 't' && to !== NO_TOKEN
  return caller === '' || caller === principalOf(storageMap, to)
}

/** Decodes the key of a JWT, which has a character for each UTF-8 byte of the subject. */
function subjectIn(key: string): string {
  const escaped = (byte: string) => `%${byte.charCodeAt(0).toString(16)}`
  try {
    return decodeURIComponent(key.slice(1).replace(/[%\x80-\xff]/g, escaped))
  } catch {
    // The JWT had JSON escapes, which are decoded already.
    return key.slice(1)
  }
}

/** True if the storage's user has a JWT with a subject, such as one from a sign-in or an identity provider. */
export function isPersonal(storageMap: StorageMap, name: string): boolean {
  return Object.entries(storageMap).some(([key, value]) => key[0] === 'j' && value === name)
}

/** Lists the storages that were used without a token or as an anonymous visitor, and belong to no named user. */
export function storagesOfNobody(storageMap: StorageMap): string[] {
  const { h: anonymous, ...named } = storageMap
  return [storageMap[NO_TOKEN], anonymous].filter(
    (name): name is string => name !== undefined && !isOwned(named, name),
  )
}

/**
 * Chooses the offline database for a newly authenticated user.
 * @param holder the user's name; empty if anonymous
 * @param name the database that was in use before the server identified the user
 * @param busy true if that database has pending writes
 * @returns a copy of `storageMap` whose key `last` names the chosen database
 */
export function selectByPrincipal(
  storageMap: StorageMap,
  { base, key }: StorageUser,
  { holder, name, busy }: { holder: string; name: string; busy: boolean },
): StorageMap {
  const own = storageMap[`h${holder}`]
  const owned = isOwned(storageMap, name)
  const next = owned || (own !== undefined && !busy) ? (own ?? unused(storageMap, base)) : name
  // A node may treat an expired token as anonymous; keep it mapped to its principal.
  const remembered = holder === '' && owned ? {} : { [key]: next }
  return pruned({ ...storageMap, ...remembered, [`h${holder}`]: own ?? next, last: next })
}

/** Forgets all but the newest 100 access tokens. Only tokens whose database is also listed by user name are removed. */
function pruned(storageMap: StorageMap): StorageMap {
  const tokens = Object.keys(storageMap).filter(
    (key) => key[0] === 't' && isOwned(storageMap, storageMap[key]),
  )
  const old = new Set(tokens.slice(0, -MAX_TOKENS))
  return Object.fromEntries(Object.entries(storageMap).filter(([key]) => !old.has(key)))
}

function isOwned(storageMap: StorageMap, name: string | undefined): boolean {
  return Object.entries(storageMap).some(([key, value]) => key[0] === 'h' && value === name)
}

export function unused(storageMap: StorageMap, base: string): string {
  const names = Object.values(storageMap)
  let name = base
  for (let n = 2; names.includes(name); n++) name = `${base} ${n}`
  return name
}

/**
 * Derives a lookup key from an access token, so that the token itself is not stored. JWTs of one subject share a key.
 */
function tokenKey(token: string): string {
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
