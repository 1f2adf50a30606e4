/**
 * Maps users of this device to storage names. Keys are `t…` for a token, `j…` for a JWT subject, `h…` for a principal
 * named by a node, and `last` for the storage used last.
 */
export type StorageMap = Readonly<Record<string, string>>

export interface StorageUser {
  /** The name of the first storage, which release 0.1.0 used for all users. */
  readonly base: string
  /** The key of the client's token; see `tokenKey`. */
  readonly key: string
}

/** Limit on the remembered tokens of known principals; the oldest are dropped first. */
const MAX_TOKENS = 100

/** Sets `last` to the token's storage, or to an unused one for an unknown token. */
export function selectByToken(places: StorageMap, { base, key }: StorageUser): StorageMap {
  const name = places[key] ?? unused(places, base)
  return { ...places, [key]: name, last: name }
}

/**
 * Sets `last` to the storage of the principal named by a node.
 * @param holder the principal; empty if anonymous
 * @param name the token's storage so far
 * @param busy true if that storage has pending writes
 */
export function selectByPrincipal(
  places: StorageMap,
  { base, key }: StorageUser,
  { holder, name, busy }: { holder: string; name: string; busy: boolean },
): StorageMap {
  const own = places[`h${holder}`]
  const owned = isOwned(places, name)
  const next = owned || (own !== undefined && !busy) ? (own ?? unused(places, base)) : name
  // A node may treat an expired token as anonymous; keep it mapped to its principal.
  const remembered = holder === '' && owned ? {} : { [key]: next }
  return pruned({ ...places, ...remembered, [`h${holder}`]: own ?? next, last: next })
}

/** Drops the oldest tokens. Their principals keep their storages. */
function pruned(places: StorageMap): StorageMap {
  const tokens = Object.keys(places).filter((key) => key[0] === 't' && isOwned(places, places[key]))
  const old = new Set(tokens.slice(0, -MAX_TOKENS))
  return Object.fromEntries(Object.entries(places).filter(([key]) => !old.has(key)))
}

function isOwned(places: StorageMap, name: string | undefined): boolean {
  return Object.entries(places).some(([key, value]) => key[0] === 'h' && value === name)
}

function unused(places: StorageMap, base: string): string {
  const names = Object.values(places)
  let name = base
  for (let n = 2; names.includes(name); n++) name = `${base} ${n}`
  return name
}
