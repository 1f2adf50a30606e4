import type { Finding } from '../../core/fleet/findings.ts'
import { counted, listed } from '../../core/fleet/format.ts'
import { intersect } from '../../core/path.ts'
import type { Fleet } from '../../sync/fleet/fleet.ts'
import type { Backfill } from './backfill.ts'

const MAX_NAMED_PATHS = 3

/** Reports a failing backfill, unconverted entries, and peers with other steps. */
export function migrationFindings(
  node: string,
  backfill: Backfill,
  { gossip: { linkedPeers } }: Fleet,
): Finding[] {
  const findings: Finding[] = []
  const add = (says: string, advice: string, paths?: string[]) =>
    findings.push({ kind: 'migration', urgency: 'later', node, says, advice, paths })
  const { failure, unconverted, counters } = backfill
  if (counters.size > 0) {
    const paths = [...counters].sort().slice(0, MAX_NAMED_PATHS)
    findings.push({
      ...{ kind: 'migration', urgency: 'now', node, paths },
      says: `refuses additions to a counter that a migration renames, as in ${listed(paths)}.`,
      advice: 'Remove that step from ‘migrations’. A counter can get a default, but no other name.',
    })
  }
  if (failure !== undefined)
    add(`can’t migrate its entries: ${failure}`, 'Fix the cause. The backfill then resumes.')
  if (unconverted.size > 0) {
    const paths = [...unconverted].sort().slice(0, MAX_NAMED_PATHS)
    add(
      `can’t convert ${counted(unconverted.size, 'entry', 'entries')}, such as ${listed(paths)}.`,
      'Add the missing rows to ‘values’, or correct the entries. Where the old and the new field disagree, as after a change of ‘values’ or if the new one was empty, patch the right one with its value. If the new name was in use already, move that value to another field. Counters, objects, file references, and entries that are too large or future-dated are not converted.',
      paths,
    )
  }
  for (const { pattern, checksum } of backfill.report()) {
    const differing = linkedPeers.filter(({ report, received }) => {
      const theirs = report.migrations?.find((each) => each.pattern === pattern)
      // A peer that only pulls the pattern, or does not share it, needs no steps.
      return theirs?.checksum !== checksum && received.some((each) => intersect(each, pattern))
    })
    if (differing.length === 0) continue
    const ids = listed(differing.map(({ report }) => report.id).sort())
    add(
      `has other migration steps for ${pattern} than ${ids}.`,
      'Give these nodes the same ‘migrations’ before you update their apps.',
    )
  }
  return findings
}
