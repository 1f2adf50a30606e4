import type { Diagnosis, Finding, OnlyHere } from '../../core/fleet/findings.ts'
import { counted } from '../../core/fleet/words.ts'
import type { CoordinatorStatus } from '../status.ts'

/** Reports events with too few replicas, and reads that wait for the members of the cluster. */
export function diagnoseEvents(node: string, status: CoordinatorStatus): Diagnosis {
  const { underReplicated: count, awaitsMembers } = status
  const findings: Finding[] = []
  if (awaitsMembers === true) {
    findings.push({
      ...{ kind: 'events', urgency: 'now', node },
      says: 'refuses to read events until it knows the other members of its cluster.',
      advice: 'Start the registry, and as many members as an event has replicas.',
    })
  }
  if (count > 0) {
    findings.push({
      ...{ kind: 'events', urgency: 'later', action: 'Copy them now' },
      says: `${counted(count, 'event')} ${count === 1 ? 'has' : 'have'} fewer copies than ${count === 1 ? 'it' : 'they'} should.`,
      advice: 'Copies are made by themselves once enough nodes are there. A sweep does it now.',
      command: 'skerry events repair',
    })
  }
  return { findings }
}

/** Events don't travel over links, so a peer's audit can't show that they have copies elsewhere. */
export const EVENT_LOG: OnlyHere = {
  what: 'a log of events, whose copies only its cluster knows',
  stays: true,
}
