import { LAST_USER, MAX_TOKENS, NO_TOKEN, subjectIn, type UserScope } from '../../identity.ts'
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

export function userOf(
  { name, roams, usesTokens }: OfflineHost,
  { key, hasFirstToken }: UserScope,
): StorageUser {
  return { base: name, key, lacksFirstToken: roams && usesTokens && !hasFirstToken }
}

/** Finds or assigns the offline database for an access token. Returns the map with `last` set to its name. */
export function selectByToken(
  stored: StorageMap,
  { base, key, lacksFirstToken }: StorageUser,
): StorageMap {
  const storageMap = lacksFirstToken ? withEmptyTokenFreed(stored, key) : stored
  // If no storage was used yet, `last` names nobody. A storage with only that key would be lost with the first token.
  const known = key === LAST_USER && storageMap[key] === undefined ? NO_TOKEN : key
  const name = storageOfKey(storageMap, known) ?? unused(storageMap, base)
  return { ...storageMap, [known]: name, last: name }
}

/** Returns the storage that a key opens. Release 0.6.0 leaves a token at a reserved one while it delivers from there. */
function storageOfKey(storageMap: StorageMap, key: string): string | undefined {
  const name = storageMap[key]
  return name && (targetOf(storageMap, name) ?? name)
}

/** Lists the storages of a key's user, their own last. A count in this order misses no work that is being moved. */
export function storagesOfKey(storageMap: StorageMap, key: string): string[] {
  const own = storageOfKey(storageMap, key)
  return own === undefined ? [] : [...reservedFor(storageMap, own), own]
}

/** Returns the key by which a storage's user is found in later maps: that of their name, or else of their token. */
export function keyOfStorage(storageMap: StorageMap, name: string): string | undefined {
  const keys = Object.keys(storageMap).filter((key) => storageMap[key] === name)
  return keys.find((key) => key[0] === 'h') ?? keys.find((key) => /^[tj]/.test(key))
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
  const user = (key === LAST_USER ? authorOf : ownerOf)(storageMap, name)
  return user ?? (key === NO_TOKEN || name === storageMap['h'] ? '' : undefined)
}

/** True for the storage of a token from the token file. With `device`, that token decides on the work of all users. */
export function isOfDevice(storageMap: StorageMap, name: string): boolean {
  const hasJwt = Object.entries(storageMap).some(([key, value]) => key[0] === 'j' && value === name)
  return ownerOf(storageMap, name) !== undefined && !hasJwt
}

/** True if this is the storage of an opaque token that may belong to the user of another storage. */
export function mayBeKnownUser(storageMap: StorageMap, name: string): boolean {
  return (
    !authorOf(storageMap, name) &&
    !storagesOfNobody(storageMap).includes(name) &&
    Object.values(storageMap).some((other) => ownerOf(storageMap, other))
  )
}

/** Lists the storages that were used without a token or as an anonymous visitor, and belong to no named user. */
export function storagesOfNobody(storageMap: StorageMap): string[] {
  const { h: anonymous, ...named } = storageMap
  return [
    storageMap[NO_TOKEN],
    anonymous,
    ...(anonymous ? reservedFor(storageMap, anonymous) : []),
  ].filter((name): name is string => name !== undefined && !isOwned(named, name))
}

/**
 * Chooses the storage of a user whom a node has named. Their first one is that of their token. The storage of a later
 * token is reserved for them, since it may have their work, and other tabs may still write there.
 * @param holder the user's name; empty if anonymous
 * @returns a copy of `storageMap` whose key `last` names the chosen storage
 */
export function selectByPrincipal(
  storageMap: StorageMap,
  { base, key }: StorageUser,
  holder: string,
): StorageMap {
  const temporary = temporaryOf(storageMap, key)
  const own = storageMap[`h${holder}`] ?? temporary ?? unused(storageMap, base)
  // A node may treat an expired token as anonymous; keep it mapped to its principal. The user of a cookie has gone.
  const isExpired = holder === '' && key !== NO_TOKEN && key in storageMap && !temporary
  const keepsKey = key[0] === 'h' || isExpired
  return pruned({
    ...storageMap,
    ...(!keepsKey && { [key]: own }),
    ...(temporary && temporary !== own && { [reservationPrefix(holder) + temporary]: temporary }),
    [`h${holder}`]: own,
    last: own,
  })
}

/** Returns the storage of a token, if no node has named its user. */
export function temporaryOf(storageMap: StorageMap, key: string): string | undefined {
  const name = storageMap[key]
  if (name === undefined || isOwned(storageMap, name)) return undefined
  return reserverOf(storageMap, name) === undefined ? name : undefined
}

function reservationPrefix(holder: string): string {
  return `d${JSON.stringify(holder)}`
}

/** Returns the user for whom a temporary storage is reserved. */
export function reserverOf(storageMap: StorageMap, name: string): string | undefined {
  const key = Object.keys(storageMap).find((key) => key[0] === 'd' && storageMap[key] === name)
  return key && (JSON.parse(/"(\\.|[^"\\])*"/s.exec(key)![0]) as string)
}

/** Returns the storage in which the work of a reserved one belongs. */
function targetOf(storageMap: StorageMap, name: string): string | undefined {
  const reserver = isOwned(storageMap, name) ? undefined : reserverOf(storageMap, name)
  return reserver === undefined ? undefined : storageMap[`h${reserver}`]
}

/** Lists the temporary storages whose work belongs in the storage `own`. */
export function reservedFor(storageMap: StorageMap, own: string): string[] {
  return [...new Set(Object.values(storageMap))].filter(
    (name) => targetOf(storageMap, name) === own,
  )
}

export function withoutReservation(storageMap: StorageMap, name: string): StorageMap {
  return Object.fromEntries(
    Object.entries(storageMap).filter(([key, value]) => key[0] !== 'd' || value !== name),
  )
}

/** True if a storage has the same user in a later map. The empty token does not tell, since all users of cookies have it. */
export function hasSameUser(earlier: StorageMap, later: StorageMap, name: string): boolean {
  const keys = Object.keys(earlier).filter(
    (key) => key !== 'last' && earlier[key] === name && later[key] === name,
  )
  return keys.some((key) => key !== NO_TOKEN || ownerOf(earlier, name) === ownerOf(later, name))
}

/** True if no token or user opens this storage any more. */
export function isAbandoned(storageMap: StorageMap, name: string): boolean {
  return !Object.values(withoutReservation(storageMap, name)).includes(name)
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
