/**
 * Maps users of this device to storage names. Keys are `t…` for a token, `j…` for a JWT subject, `h…` for a principal
 * named by a node, and `last` for the storage used last.
 */
export type StorageMap = Readonly<Record<string, string>>

export interface StorageUser {
  /** The name of the device's first storage. Release 0.1.0 used it for all users. */
  readonly base: string
  /** The key of the client's token; see `tokenKey`. */
  readonly key: string
}

/** Limit on the remembered tokens of known principals; the oldest are dropped first. */
const MAX_TOKENS = 100

/**
 * Selects the storage of a token, or a new one for an unknown token. Its name goes under `last` in the returned map.
 */
export function selectByToken(storageMap: StorageMap, { base, key }: StorageUser): StorageMap {
  const name = storageMap[key] ?? unused(storageMap, base)
  return { ...storageMap, [key]: name, last: name }
}

/**
 * Selects the local storage of the user that a node has authenticated, and returns the map with the key `last` set to
 * that storage's name.
 * @param holder the user; empty if anonymous
 * @param name the token's storage so far
 * @param busy true if that storage has pending writes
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

/** Drops the oldest tokens from the map. Each one's storage can still be found by the name of its user. */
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

function unused(storageMap: StorageMap, base: string): string {
  const names = Object.values(storageMap)
  let name = base
  for (let n = 2; names.includes(name); n++) name = `${base} ${n}`
  return name
}
