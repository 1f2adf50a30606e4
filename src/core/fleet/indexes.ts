import type { FleetStatus } from './survey.ts'
import { counted, listed } from './words.ts'

/** Items of the verdict: duplicates of unique members, and indexes that are out of use. */
export function indexItems({ indexes = [] }: FleetStatus) {
  const item = { kind: 'index', urgency: 'later', node: undefined } as const
  return indexes.flatMap(({ pattern, state, error, duplicateCount, duplicates: [first] }) => {
    if (first !== undefined) {
      return {
        ...{ ...item, action: 'See which' },
        says: `${pattern} has ${counted(duplicateCount, 'duplicate value')}: ${listed(first.paths)} have the same ${first.member}.`,
        advice: 'Change or delete all of these entries but one.',
      }
    }
    if (state !== 'too-large' && state !== 'failed') return []
    return {
      ...{ ...item, action: 'See why' },
      says: `The index of ${pattern} is out of use: ${error ?? 'it does not fit into memory'}.`,
      advice:
        state === 'failed'
          ? 'The next query builds it again.'
          : 'Index fewer members, or raise --max-old-space-size of Node, and restart.',
    }
  })
}
