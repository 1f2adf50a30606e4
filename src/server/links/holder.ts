import { EVERYTHING, sharedKeys } from '../../core/path.ts'
import type { TokenHolder } from '../../sync/link/link.ts'
import type { PeerRights } from '../../sync/protocol/sharing.ts'
import type { Principal, Verb } from '../access/access.ts'

/** The rights and node ids of a token; undefined without one. */
export function holderOf(principal: Principal): TokenHolder | undefined {
  if (!principal.authenticated) return undefined
  return { rights: peerRights(principal), nodes: principal.nodes }
}

/** The keys that a peer may read and write; undefined (no limit) with the right `admin` on everything. */
function peerRights(principal: Principal): PeerRights | undefined {
  if (principal.may('admin', EVERYTHING)) return undefined
  const [read, write, remove] = SHARING.map((verb) => principal.paths?.(verb) ?? [])
  return { read: read!, write: sharedKeys(write!, remove!) }
}

const SHARING: readonly Verb[] = ['read', 'write', 'delete']
