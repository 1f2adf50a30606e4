import type { Diagnosis, Finding } from '../../../core/fleet/findings.ts'
import { counted, listed } from '../../../core/fleet/format.ts'
import type { UncertainCounter } from './uncertain-counters.ts'
import type { UnsharedEntries } from './unshared.ts'

/** The most paths that a finding names. */
const MAX_NAMED = 3

/** Reports uncertain counters, and entries that are not replicated because of a likely typo. */
export function diagnoseData(
  inDoubt: readonly UncertainCounter[],
  unshared: readonly UnsharedEntries[],
): Diagnosis {
  return { findings: [...doubts(inDoubt), ...unshared.flatMap(typo)] }
}

function doubts(counts: readonly UncertainCounter[]): Finding[] {
  if (counts.length === 0) return []
  // Sorted, so that all nodes with these counters say the same, and the verdict says it once.
  const paths = [...new Set(counts.map(({ path }) => path))].sort().slice(0, MAX_NAMED)
  return [
    {
      ...{ kind: 'in-doubt', urgency: 'later', paths, command: 'skerry status --json' },
      says: `${counted(counts.length, 'counter is', 'counters are')} uncertain, as in ${listed(paths)}.`,
      advice: 'Take stock, and write what you counted.',
    },
  ]
}

function typo({ below, count, path, nearest }: UnsharedEntries): Finding[] {
  if (nearest === undefined) return []
  return [
    {
      ...{ kind: 'unshared', urgency: 'now', action: 'See which', paths: [path] },
      says: `${counted(count, 'entry', 'entries')} below ${below} ${count === 1 ? 'stays' : 'stay'} on this node: no shared pattern covers ${path}.`,
      advice: `Was ${nearest} meant? Write them there, and correct what wrote them.`,
      command: `skerry list '${below}/*'`,
    },
  ]
}
