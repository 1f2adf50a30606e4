import { type Entry, sizeOf } from '../../../core/entry.ts'
import type { PeerPositions } from '../../../store/epochs/peer-positions.ts'
import { joinMerged } from '../../../store/feed/merge.ts'
import type { Merged, MergeSource } from '../../../store/replication.ts'
import type { Work } from './attempt.ts'
import type { GcMetadata } from './gc-metadata.ts'

/**
 * Builds the request that merges entries from a peer, an import or this server's memory.
 * @param how `in parts` lets a large merge take several commits. Its checkpoints are saved with the last one.
 */
export function merging(
  entries: readonly Entry[],
  source: MergeSource,
  ledger: PeerPositions,
  how: 'atomic' | 'in parts',
): Work<Merged> {
  const work: Work<Merged> = {
    paths: entries.map(({ path }) => path),
    characters: entries.reduce((sum, entry) => sum + sizeOf(entry), 0),
    // An import comes from no peer, so it needs no lease.
    fenced: source.peer !== '',
    async run(group) {
      const merged = await group.merge(entries, source)
      ledger.keepCheckpoints(group, source.checkpoints ?? [])
      return merged
    },
    renumbered: (merged, renumber) => ({
      ...merged,
      contests: merged.contests.map((each) => ({ ...each, seq: renumber(each.seq) })),
      beaten: merged.beaten.map(({ by, ...rest }) => ({
        ...rest,
        by: { ...by, seq: renumber(by.seq) },
      })),
    }),
  }
  if (how === 'atomic') return { ...work, mayBeRefused: true }
  return {
    ...work,
    async inHalves(commit) {
      const half = entries.length >> 1
      const unfinished = { ...source, checkpoints: [] }
      const first = await commit(merging(entries.slice(0, half), unfinished, ledger, how))
      return joinMerged(first, await commit(merging(entries.slice(half), source, ledger, how)))
    },
  }
}

/** Builds the request that applies an operator's decision on withheld versions. A large one takes several commits. */
export function resolving(
  paths: readonly string[],
  how: 'release' | 'drop',
  withheld: Pick<GcMetadata, 'sizeOf'>,
): Work<number> {
  return {
    paths,
    fenced: true,
    characters: paths.reduce((sum, path) => sum + withheld.sizeOf(path), 0),
    run: (group) => paths.filter((path) => group.resolve(path, how)).length,
    async inHalves(commit) {
      const half = paths.length >> 1
      const first = await commit(resolving(paths.slice(0, half), how, withheld))
      return first + (await commit(resolving(paths.slice(half), how, withheld)))
    },
  }
}
