import { entryFault } from '../../core/codec.ts'
import { type Entry, stampOf } from '../../core/entry.ts'
import type { HashedEntry, Merged, Write } from '../../store/store.ts'
import type { Peering } from '../protocol/peering.ts'

// Under a pull-only key, the leader's version wins even over a newer local one, such as one from before the key was
// one-way. The local version is overwritten; a history keeps it.

/** Overwrites local versions that have won a merge against the leader's, under keys that this node only pulls. */
export async function adoptBeaten(
  { store, peer, sharing }: Peering,
  merged: Merged | undefined,
): Promise<void> {
  const writes = (merged?.beaten ?? [])
    .filter(({ entry, by }) => by.from !== peer.nodeId && sharing.followsAt(entry.path))
    .map(({ entry, by }) => replacing(by.entry, entry.data))
  await writeEach(store, writes)
}

/**
 * Overwrites newer local versions with the leader's older versions, received in an anti-entropy repair. Used for paths
 * that replicate only from the leader. `Mirror` handles those that the leader lacks.
 */
export async function adoptOlder(
  { store }: Peering,
  local: readonly HashedEntry[],
  received: readonly Entry[],
): Promise<void> {
  const theirs = new Map(received.map((entry) => [entry.path, entry]))
  const writes = local.flatMap(({ entry: held }) => {
    const entry = theirs.get(held.path)
    if (entry === undefined || stampOf(entry) > stampOf(held)) return []
    // The merge refuses an invalid entry, but this write bypasses the merge.
    return entryFault(entry) === undefined ? replacing(held, entry.data) : []
  })
  await writeEach(store, writes)
}

/** Submits each write by itself. The entries that they replace may be too large for one atomic step. */
async function writeEach(store: Peering['store'], writes: readonly Write[]): Promise<void> {
  await Promise.all(writes.map((write) => store.write([write])))
}

/** Builds a compare-and-set write: it stores `data` only if `version` is still the path's current version. */
function replacing(version: Entry, data: string | null): Write {
  const isThere = (held: Entry | undefined): boolean =>
    version.data === null
      ? held === undefined
      : held !== undefined && stampOf(held) === stampOf(version) && held.data === version.data
  return {
    path: version.path,
    relayed: true,
    decide: (held) => (isThere(held) && version.data !== data ? data : undefined),
  }
}
