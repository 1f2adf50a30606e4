import { covers, intersect, isSubtree, matches, sharedKeys } from '../../core/path.ts'

/** The paths and globs that a node offers to replicate with a peer, listed separately for each direction. */
export interface Offer {
  /** The paths and globs whose changes the node offers to send to the peer. */
  readonly sends: readonly string[]
  /** The paths and globs whose changes the node accepts from the peer. */
  readonly takes: readonly string[]
  /** The paths and globs that the node only pulls: the peer's version always overrides its own. */
  readonly follows: readonly string[]
}

/** The permissions of a peer on the entries of this node, as paths and globs. */
export interface PeerPermissions {
  readonly read: readonly string[]
  /** The paths that the peer may write or delete. */
  readonly write: readonly string[]
}

/** The direction of one-way replication: from the leader to this node (`pull`), or the reverse (`push`). */
export type Direction = 'pull' | 'push'

export type Directions = ReadonlyMap<string, Direction>

const NONE: Directions = new Map()

/** Makes a replication offer in which all given paths and globs are both sent and accepted. */
export function bothWays(keys: readonly string[]): Offer {
  return { sends: keys, takes: keys, follows: [] }
}

/** Lists the paths that this node offers to send to and accept from its leader, respecting one-way paths. */
export function offerToLeader(keys: readonly string[], directions = NONE): Offer {
  if (directions.size === 0) return bothWays(keys)
  const follows = keys.filter((key) => directions.get(key) === 'pull')
  const sends = keys.filter((key) => directions.get(key) !== 'pull')
  return { sends, takes: keys.filter((key) => directions.get(key) !== 'push'), follows }
}

/**
 * Makes this node's replication offer to a peer that is not its leader. Paths that this node only pulls from its leader
 * are passed on to the peer, but not accepted from it.
 */
export function offerToOthers(keys: readonly string[], directions = NONE): Offer {
  if (directions.size === 0) return bothWays(keys)
  const takes = keys.filter((key) => directions.get(key) !== 'pull')
  return { sends: keys, takes, follows: [] }
}

/** Narrows the paths offered for replication to those that the peer also offers and has the permissions for. */
export function offerWithin(own: Offer, theirs: Offer, { read, write }: PeerPermissions): Offer {
  return {
    sends: sharedKeys(sharedKeys(own.sends, theirs.takes), read),
    takes: sharedKeys(sharedKeys(own.takes, theirs.sends), write),
    follows: [],
  }
}

/** Lists the patterns for the handshake's field `keys`: those replicated both ways, except `/**` globs. */
export function plainKeys({ sends, takes }: Offer): string[] {
  const both = sends === takes ? sends : sharedKeys(sends, takes)
  return both.filter((key) => !isSubtree(key))
}

/** Returns the paths that a peer's handshake offers to replicate. */
export function offerOf({
  keys,
  offer,
}: {
  keys: readonly string[]
  offer?: Offer | undefined
}): Offer {
  return offer ?? bothWays(keys)
}

/** The paths and globs that a link replicates, with the direction of each as seen from this node. */
export class Sharing {
  /** The paths and globs replicated over this link. Messages refer to them by their index in this array. */
  readonly keys: readonly string[]
  /** The paths and globs whose changes this node sends to the peer. */
  readonly sent: readonly string[]
  /** The paths and globs whose changes this node accepts from the peer. */
  readonly taken: readonly string[]
  /** The paths and globs that this node offers to send, but the peer accepts only in part or not at all. */
  readonly unsent: readonly string[]
  /** The patterns that this node offers to receive, but under which the peer sends nothing. */
  readonly untaken: readonly string[]
  readonly #peerWinsKeys: readonly string[]
  readonly #ownWinsKeys: readonly string[]

  /** Computes which paths and globs this node and a peer replicate in each direction. */
  constructor(own: Offer, theirs: Offer) {
    const sent = sharedKeys(own.sends, theirs.takes)
    const isAlike = own.sends === own.takes && theirs.sends === theirs.takes
    const taken = isAlike ? sent : sharedKeys(own.takes, theirs.sends)
    const isWider = (other: string, key: string): boolean =>
      other !== key &&
      covers(other, key) &&
      (!isIn(sent, key) || isIn(sent, other)) &&
      (!isIn(taken, key) || isIn(taken, other))
    const all = [...new Set([...sent, ...taken])].sort()
    this.keys = all.filter((key) => !all.some((other) => isWider(other, key)))
    this.sent = this.keys.filter((key) => isIn(sent, key))
    this.taken = this.keys.filter((key) => isIn(taken, key))
    this.unsent = own.sends.filter((key) => !isIn(sent, key))
    this.untaken = own.takes.filter((key) => !taken.some((each) => intersect(each, key)))
    this.#peerWinsKeys = own.follows
    this.#ownWinsKeys = theirs.follows
  }

  sends(path: string): boolean {
    return this.sent.some((key) => matches(key, path))
  }

  takes(path: string): boolean {
    return this.taken.some((key) => matches(key, path))
  }

  /** True if, for this replicated path or glob, the peer's versions always override this node's. */
  follows(key: string): boolean {
    return isIn(this.#peerWinsKeys, key)
  }

  /** True if this node offers to pull any pattern from the peer, whether or not the peer sends it. */
  get followsAny(): boolean {
    return this.#peerWinsKeys.length > 0
  }

  /** True if the peer's versions always win at the path. */
  followsAt(path: string): boolean {
    return this.#peerWinsKeys.some((key) => matches(key, path))
  }

  /** True if, for this replicated path or glob, this node's versions always override the peer's. */
  leads(key: string): boolean {
    return isIn(this.#ownWinsKeys, key)
  }
}

function isIn(keys: readonly string[], key: string): boolean {
  return keys.some((each) => covers(each, key))
}
