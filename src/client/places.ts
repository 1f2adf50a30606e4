/**
 * Which storage on this device is whose. Keys are `t…` for a token, `j…` for the subject of a JWT, `h…` for the holder
 * whom a node named, and `last` for the one used last; values are names of storages.
 */
export type Places = Readonly<Record<string, string>>

/** The client that asks for its place. */
export interface Resident {
  /** The name of the first storage, which release 0.1.0 used for everybody. */
  readonly base: string
  /** The key of its token, see `token-key.ts`. */
  readonly key: string
}

/** The most tokens that are known of holders whom a node named; the oldest go first. */
const MAX_TOKENS = 100

/** Gives a token its storage, under `last`: of an unknown one a storage that is nobody's. */
export function placed(places: Places, { base, key }: Resident): Places {
  const name = places[key] ?? unused(places, base)
  return { ...places, [key]: name, last: name }
}

/**
 * Gives the holder whom a node has named their storage, under `last`.
 * @param holder empty for whom the node does not know
 * @param name the storage that their token had so far
 * @param busy true if writes wait in it
 */
export function settled(
  places: Places,
  { base, key }: Resident,
  { holder, name, busy }: { holder: string; name: string; busy: boolean },
): Places {
  const own = places[`h${holder}`]
  const owned = isOwned(places, name)
  const next = owned || (own !== undefined && !busy) ? (own ?? unused(places, base)) : name
  // A node may take who comes with an expired token for nobody: the token remains its holder's.
  const remembered = holder === '' && owned ? {} : { [key]: next }
  return pruned({ ...places, ...remembered, [`h${holder}`]: own ?? next, last: next })
}

/** Leaves out the oldest tokens; their holders are known all the same. */
function pruned(places: Places): Places {
  const tokens = Object.keys(places).filter((key) => key[0] === 't' && isOwned(places, places[key]))
  const old = new Set(tokens.slice(0, -MAX_TOKENS))
  return Object.fromEntries(Object.entries(places).filter(([key]) => !old.has(key)))
}

/** True if a node has named whose storage that is. */
function isOwned(places: Places, name: string | undefined): boolean {
  return Object.entries(places).some(([key, value]) => key[0] === 'h' && value === name)
}

function unused(places: Places, base: string): string {
  const names = Object.values(places)
  let name = base
  for (let n = 2; names.includes(name); n++) name = `${base} ${n}`
  return name
}
