import type { Finding } from '../../core/fleet/findings.ts'
import { counted, listed } from '../../core/fleet/format.ts'
import type { NodeReport } from '../../core/fleet/report.ts'
import { intersect } from '../../core/path.ts'
import type { Backfill } from './backfill.ts'

const MAX_NAMED_PATHS = 3

export interface LinkedPeer {
  readonly report: NodeReport
  /** The patterns whose changes this node receives from the peer. */
  readonly received: readonly string[]
}

/** Reports a failing backfill, unconverted entries, and peers with other steps. */
export function migrationFindings(
  node: string,
  backfill: Backfill,
  peers: readonly LinkedPeer[],
): Finding[] {
  const findings: Finding[] = []
  const add = (says: string, advice: string, paths?: string[]) =>
    findings.push({ kind: 'migration', urgency: 'later', node, says, advice, paths })
  const { failure, unconverted } = backfill
  if (failure !== undefined)
    add(`can’t migrate its entries: ${failure}`, 'Fix the cause. The backfill then resumes.')
  if (unconverted.size > 0) {
    const paths = [...unconverted].sort().slice(0, MAX_NAMED_PATHS)
    add(
      `can’t convert ${counted(unconverted.size, 'entry', 'entries')}, such as ${listed(paths)}.`,
      'Add the missing rows to ‘values’, or correct the entries. Counters, objects, and entries that are too large or future-dated are not converted.',
      paths,
    )
  }
  for (const { pattern, checksum } of backfill.report()) {
    const differing = peers.filter(({ report, received }) => {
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
