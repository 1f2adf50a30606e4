import type { Entry } from '../../core/entry.ts'
import type { Steps } from '../../core/turns.ts'
import type { Group } from '../commit/group.ts'
import type { CommitQueue } from '../commit/queue.ts'
import type { Damage } from '../disk/damage.ts'
import type { PeerLedger } from '../epochs/peer-ledger.ts'
import type { Held } from '../held.ts'
import type { Merged, MergeSource } from '../replication.ts'

interface MergeParts {
  readonly queue: CommitQueue
  readonly damage: Damage
  readonly pages: { get(path: string): Held | undefined }
  readonly ledger: PeerLedger
}

/**
 * Merges entries from a peer or an import. An import is always one commit. A peer's batch is split into several if it
 * replaces too much data to hold in memory. Its checkpoints are saved with the last one.
 */
export async function merge(
  entries: readonly Entry[],
  source: MergeSource,
  { queue, damage, pages, ledger }: MergeParts,
): Promise<Merged> {
  const parts: Merged[] = []
  let taken = 0
  function* fitting(group: Group): Iterable<Entry> {
    while (taken < entries.length && !(group.isHeavy && source.peer !== '')) yield entries[taken++]!
  }
  function* run(group: Group): Steps<void> {
    // Read these paths first, so that a corrupt record is noticed and not taken for a deleted one.
    if (parts.length === 0) for (const path of source.deleted ?? []) yield void pages.get(path)
    parts.push(yield* group.merge(fitting(group), damage.expecting(source)))
    if (taken === entries.length) ledger.keepCheckpoints(group, source.checkpoints ?? [])
  }
  await queue.submit(run, () => taken === entries.length)
  return parts.reduce((all, part) => ({
    changed: all.changed + part.changed,
    aside: all.aside.concat(part.aside),
    contests: all.contests.concat(part.contests),
    beaten: all.beaten.concat(part.beaten),
  }))
}
