import type { Entry } from '../../core/entry.ts'
import type { Group } from '../commit/group.ts'
import type { Submit } from '../commit/queue.ts'
import type { Damage } from '../disk/damage.ts'
import type { PeerPositions } from '../epochs/peer-positions.ts'
import type { StoredVersion } from '../stored-version.ts'
import type { Merged, MergeSource } from '../replication.ts'

interface MergeParts {
  readonly submit: Submit
  readonly damage: Damage
  readonly pages: { get(path: string): StoredVersion | undefined }
  readonly ledger: PeerPositions
}

/**
 * Merges entries from a peer or an import. Imported entries share one commit. A peer's batch takes several if it
 * replaces too much data to hold in memory. Its checkpoints are saved with the last one.
 */
export async function merge(
  entries: readonly Entry[],
  source: MergeSource,
  { submit, damage, pages, ledger }: MergeParts,
): Promise<Merged> {
  const parts: Merged[] = []
  let taken = 0
  function* fitting(group: Group): Iterable<Entry> {
    for (const entry of entries.slice(taken)) {
      if (group.isHeavy && source.peer !== '') return
      taken++
      yield entry
    }
  }
  async function run(group: Group): Promise<void> {
    // Read these paths first, so that a corrupt record is detected and not mistaken for a deleted one.
    if (parts.length === 0) for (const path of source.deleted ?? []) pages.get(path)
    parts.push(await group.merge(fitting(group), damage.expecting(source)))
    if (taken === entries.length) ledger.keepCheckpoints(group, source.checkpoints ?? [])
  }
  await submit(run, { isDone: () => taken === entries.length })
  return parts.reduce(joinMerged)
}

export const joinMerged = (all: Merged, part: Merged): Merged => ({
  changed: all.changed + part.changed,
  aside: all.aside.concat(part.aside),
  contests: all.contests.concat(part.contests),
  ...((all.deviceConflicts ?? part.deviceConflicts) && {
    deviceConflicts: [...(all.deviceConflicts ?? []), ...(part.deviceConflicts ?? [])],
  }),
  beaten: all.beaten.concat(part.beaten),
})
