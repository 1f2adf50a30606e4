import { httpUrl } from '../../core/address.ts'
import { intersect } from '../../core/path.ts'
import type { Store } from '../../store/store.ts'
import type { Direction, Directions } from '../../sync/protocol/sharing.ts'
import { keyLeaderUrl } from './addresses.ts'
import { invalid, object, oneOf, orText, pattern, toggle, value } from './kinds.ts'

/** A path or glob to replicate, with its replication options. */
export interface KeyOptions {
  /** A path, a glob, or `**` for everything. */
  readonly path: string
  /**
   * A separate store for the entries under `path`. Default: the node's own store. A separate store is not served to
   * clients, and replicates only over the HTTP protocol of the Go library pivot. The application must close it.
   */
  readonly store?: Store
  /** The URL of the leader for these paths. Default: the node option `leader`, which must be set in any case. */
  readonly clusterUrl?: string
  /** True makes this node the leader for these paths, even if the node option `leader` is set. Default false. */
  readonly local?: boolean
  /**
   * Makes replication of this path or glob one-way. Default: both ways.
   * - `pull`: this node only receives the leader's changes. The entries are read-only on this node.
   * - `push`: this node only sends its changes. Entries deleted on the leader remain on this node.
   */
  readonly direction?: Direction
}

export interface ResolvedKey {
  readonly path: string
  /** A separate store for the entries under this path or glob; undefined if they are in the node's main store. */
  readonly store: Store | undefined
  /** The base URL of the leader for these paths; undefined if this node is their leader. */
  readonly leader: string | undefined
  readonly direction: Direction | undefined
}

const fields = {
  path: pattern,
  store: value<Store>('a store', (given) => typeof given?.watch === 'function'),
  clusterUrl: keyLeaderUrl,
  local: toggle,
  direction: oneOf('<direction>', ['pull', 'push']),
}

export const key = orText(object<KeyOptions>(fields, ['path']), 'path', pattern)

/**
 * Determines the leader of each path or glob in the option `keys`.
 * @throws SKERRY_OPTION_INVALID if the settings of those paths and globs contradict each other
 */
export function resolveKeys(
  keys: readonly KeyOptions[],
  leader: string | undefined,
): readonly ResolvedKey[] {
  const all = keys.map((one) => Object.freeze(resolveKey(one, leader)))
  assertOverlapsAgree(all)
  return Object.freeze(all)
}

function resolveKey(
  { path, store, clusterUrl, local = false, direction }: KeyOptions,
  leader: string | undefined,
): ResolvedKey {
  if (local && clusterUrl !== undefined) {
    invalid('keys', path, "it can't be 'local' and have a 'clusterUrl'; leave one of them out")
  }
  if (clusterUrl !== undefined && leader === undefined) {
    invalid(
      'keys',
      path,
      "its 'clusterUrl' needs a 'leader' for the node; set one, or leave it out",
    )
  }
  const address = local ? undefined : (clusterUrl ?? leader)
  if (direction !== undefined && (address === undefined || store !== undefined)) {
    invalid(
      'keys',
      path,
      `a pattern to ${direction} needs a leader, and can have no store of its own`,
    )
  }
  return { path, store, leader: address === undefined ? undefined : httpUrl(address), direction }
}

/** Throws if two overlapping paths or globs differ in their store, leader or replication direction. */
function assertOverlapsAgree(keys: readonly ResolvedKey[]): void {
  for (const [i, a] of keys.entries()) {
    for (const b of keys.slice(i + 1)) {
      if (intersect(a.path, b.path) === undefined) continue
      if (a.store !== b.store) {
        invalid('keys', b.path, `'${a.path}' overlaps with it and has another store`)
      }
      if (a.leader !== b.leader) {
        invalid('keys', b.path, `'${a.path}' overlaps with it and has another leader`)
      }
      if (a.direction !== b.direction) {
        invalid('keys', b.path, `'${a.path}' overlaps with it and goes another way`)
      }
    }
  }
}

/** Lists the paths and globs kept in the node's main store. Only these replicate over WebSocket links. */
export function nativeKeys(keys: readonly ResolvedKey[]): string[] {
  return keys.filter(({ store }) => store === undefined).map(({ path }) => path)
}

export function directionsOf(keys: readonly ResolvedKey[]): Directions {
  return new Map(keys.flatMap(({ path, direction }) => (direction ? [[path, direction]] : [])))
}

export function pulledKeys(keys: readonly ResolvedKey[]): string[] {
  return keys.filter(({ direction }) => direction === 'pull').map(({ path }) => path)
}
