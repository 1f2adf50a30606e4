import type { Diagnosis, Finding } from '../../core/fleet/findings.ts'
import { counted, listed } from '../../core/fleet/format.ts'
import type { IndexStatus } from './index.ts'

/** Reports violations of unique indexes, and indexes that are unusable because they failed or don't fit in memory. */
export function diagnoseIndexes(indexes: readonly IndexStatus[]): Diagnosis {
  return { findings: indexes.flatMap((index) => findingOf(index) ?? []) }
}

function findingOf(index: IndexStatus): Finding | undefined {
  const { pattern, state, error, duplicateCount, duplicates, unique, dropped } = index
  const [first] = duplicates
  if (first !== undefined) {
    return {
      ...{ kind: 'index', urgency: 'later', action: 'See which', paths: first.paths },
      says: `${pattern} has ${counted(duplicateCount, 'duplicate value')}: ${listed(first.paths)} have the same ${first.member}.`,
      advice: 'Change all of these entries but one. Delete one only if it is a copy of another.',
    }
  }
  const isOut = state === 'too-large' || state === 'failed'
  if (!isOut && !dropped) return undefined
  const stopsWrites = isOut && unique.length > 0
  const part = isOut ? '' : ` for ${listed(dropped!)}`
  const effect = stopsWrites ? ` Writes of new values in ${listed(unique)} are refused.` : ''
  return {
    ...{ kind: 'index', urgency: stopsWrites ? 'now' : 'later', action: 'See why' },
    says: `The ${index.text ? 'text index' : 'index'} of ${pattern} is unavailable${part}: ${error ?? 'it does not fit into memory'}.${effect}`,
    advice:
      state === 'failed'
        ? 'The next query builds it again.'
        : 'Index fewer fields, or raise --max-old-space-size of Node, and restart.',
  }
}
