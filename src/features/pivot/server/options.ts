import { httpUrl } from '../../../core/address.ts'
import { EVERYTHING } from '../../../core/path.ts'
import { isExpressible, isPivotPath } from '../protocol/keys.ts'
import type { KeyOptions } from '../../../server/options/keys.ts'
import { invalid } from '../../../server/options/kinds.ts'
import type { AllOptions, ResolvedOptions } from '../../../server/options/resolve.ts'

/** Default interval between a leader's health checks of its followers, the same as in the Go library pivot. */
const DEFAULT_CHECK_INTERVAL_MS = 3000
const DEFAULT_POLL_INTERVAL_MS = 30_000

export type ResolvedPivot = ReturnType<typeof resolvePivot>

export function resolvePivot(options: ResolvedOptions) {
  const { advertise, nodeCheckIntervalMs } = options
  return {
    ...options,
    keys: options.allKeys,
    extraNodeUrls: options.extraNodeUrls.map(hostAndPort),
    nodeCheckIntervalMs: nodeCheckIntervalMs ?? DEFAULT_CHECK_INTERVAL_MS,
    leaderPollIntervalMs: nodeCheckIntervalMs ?? DEFAULT_POLL_INTERVAL_MS,
    advertise: advertise === undefined ? undefined : hostAndPort(advertise),
  }
}

/**
 * Adds `nodesKey` to the replicated paths. It is the glob under which followers register their addresses.
 * @throws SKERRY_OPTION_INVALID if a path or glob must replicate by the pivot HTTP protocol, but that protocol can't
 * express it
 */
export function withNodesKey(options: AllOptions): AllOptions {
  const { keys, nodesKey, nativeLink } = options
  for (const { path, store } of keys) {
    if (store === undefined) continue
    if (!isPivotPath(path))
      invalid('keys', path, 'a key with a store of its own is one path, or ends in its only *')
    if (path === nodesKey)
      invalid('nodesKey', path, 'nodes register in the store of the node; give the key no store')
  }
  if (!nativeLink) for (const key of keys) assertNamed(key, keys)
  const isShared = keys.some(({ path }) => path === nodesKey || path === EVERYTHING)
  return nodesKey === undefined || isShared
    ? options
    : { ...options, keys: [...keys, { path: nodesKey }] }
}

/**
 * Throws if a path or glob can't be replicated over HTTP with the pivot protocol. Without this check, a node with
 * WebSocket replication turned off would silently keep those entries local.
 */
function assertNamed(key: KeyOptions, all: readonly KeyOptions[]): void {
  if (isExpressible(key.path, all)) return
  const why =
    'without native links a key is one path, or begins with a name of its own and ends in /*; name it, or leave nativeLink on'
  invalid('keys', key.path, why)
}

function hostAndPort(address: string): string {
  return httpUrl(address)!.replace('http://', '')
}
