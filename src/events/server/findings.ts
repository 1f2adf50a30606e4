import type { Diagnosis, Finding } from '../../core/fleet/findings.ts'
import { counted, countOf, listed, spanOf } from '../../core/fleet/format.ts'
import { type ConsumerStatus, MAX_OPEN_DEAD_LETTERS } from '../peers/consumer-status.ts'
import type { CoordinatorStatus } from '../status.ts'

/** The time for which a dead letter, or expired events that a consumer has missed, are a finding. */
const MISSED_MS = 86_400_000

/** The share of `maxUnderReplicated` from which missing replicas are urgent. */
const WARNING_SHARE = 0.5

const HOLD_ON = 'Stop or replace no other member until this is over. It needs all members to run.'

/**
 * Reports events with too few replicas, members that join or leave, consumers in trouble, and reads that wait for the
 * members.
 */
export function diagnoseEvents(
  node: string,
  status: CoordinatorStatus,
  nowMs: number,
  displaced: readonly string[] = [],
): Diagnosis {
  const { underReplicated: count, maxUnderReplicated: limit = Infinity, awaitsMembers } = status
  const findings = [
    ...refilling(node, status),
    ...leaving(node, status),
    ...displaced.map(displacement),
  ]
  for (const consumer of status.consumers ?? []) findings.push(...consuming(node, consumer, nowMs))
  for (const one of [...(status.peerConsumers ?? []), ...(status.stoppedConsumers ?? [])])
    findings.push(...consuming(one.node, one, nowMs))
  findings.push(...waitingFindings(node, status), ...deadLetterFindings(status))
  if (awaitsMembers === true) {
    findings.push({
      ...{ kind: 'events', urgency: 'now', node },
      says: 'refuses to read events until it knows the other members of its cluster.',
      advice: 'Start the registry, and as many members as an event has replicas.',
    })
  }
  if (count > 0 && count >= limit * WARNING_SHARE) {
    findings.push({
      ...{ kind: 'events', urgency: 'now', node, command: 'skerry events under-replicated' },
      says: `${count < limit ? 'will refuse' : 'refuses'} all puts at its limit of ${counted(limit, 'under-replicated event')}, and has ${countOf(count)}.`,
      advice: 'Start the members that are down, add a node, or raise events.maxUnderReplicated.',
    })
  } else if (count > 0) {
    findings.push({
      ...{ kind: 'events', urgency: 'later', ...replicaRemedy(status) },
      says: `${counted(count, 'event')} ${count === 1 ? 'has' : 'have'} fewer copies than ${count === 1 ? 'it' : 'they'} should.`,
    })
  }
  return { findings }
}

function replicaRemedy({ missingMembers }: CoordinatorStatus) {
  if (missingMembers === undefined) {
    return {
      action: 'Copy them now',
      advice:
        'Copies are made by themselves once enough nodes are there. If all members run, a sweep does it now.',
      command: 'skerry events repair',
    } as const
  }
  return {
    advice: `The cluster needs ${counted(missingMembers, 'more member')} to hold all replicas. Add ${missingMembers === 1 ? 'one' : 'them'}, and the copies are made by themselves.`,
    command: 'skerry cluster members',
  }
}

/** Members need no link with each other, so each reports its peers too. */
function refilling(node: string, status: CoordinatorStatus): Finding[] {
  const { refillingPeers = [], uncheckedPeers = [], awaitsMembers, restoring } = status
  const ids = [...(status.refilling && !awaitsMembers ? [node] : []), ...refillingPeers].sort()
  const problems = [
    ids.length > 0 &&
      `Events are being copied to the new or restored ${ids.length === 1 ? 'disk' : 'disks'} of ${listed(ids)}.`,
    restoring === true &&
      'Missing replicas of events, such as those that a removed member stored, are being replaced.',
  ]
  const finding = { kind: 'refilling', urgency: 'later', advice: HOLD_ON } as const
  const findings: Finding[] = problems.flatMap((says) => (says ? { ...finding, says } : []))
  if (uncheckedPeers.length === 0) return findings
  return findings.concat({
    ...finding,
    says: `It is not known whether events are missing on ${listed(uncheckedPeers)}, since calls for events fail there.`,
    advice: `${HOLD_ON} If such a member has never kept events, remove it by skerry cluster leave --force, and let it join again.`,
  })
}

function displacement(id: string): Finding {
  return {
    kind: 'cluster',
    urgency: 'now',
    says: `The events on ${id} are unreachable, since another member has taken its address.`,
    advice: `Start it at another address. Only if it is permanently gone, run skerry cluster leave ${id}, so that its replicas are replaced.`,
  }
}

function leaving(node: string, status: CoordinatorStatus): Finding[] {
  const ids = [...(status.leaving ? [node] : []), ...(status.leavingPeers ?? [])]
  return ids.map((id) => ({
    ...{ kind: 'leaving', urgency: 'later', command: `skerry cluster decommission ${id}` },
    says: `The member ${id} takes no events, since its decommission has begun.`,
    advice: 'Stop it once this command has ended with 0. To keep it instead, add --cancel.',
  }))
}

/** All members say the same, whenever they last heard of the consumer, so that the verdict lists it once. */
function consuming(node: string, consumer: ConsumerStatus, nowMs: number): Finding[] {
  const { name, stuck, stalled, expired, shared, lastDeadLetter } = consumer
  const { receiver, lastFailure, openDeadLetters = 0 } = consumer
  const findings: Finding[] = []
  if (stuck && openDeadLetters >= MAX_OPEN_DEAD_LETTERS && stuck.attemptsLeft !== undefined) {
    findings.push({
      kind: 'consumer',
      urgency: 'now',
      command: `skerry events dead-letters ${name}`,
      says: `The consumer '${name}' on ${node} waits at the event ${stuck.key}, since it may have no more than ${counted(MAX_OPEN_DEAD_LETTERS, 'open dead letter')}.`,
      advice: 'Fix their cause and replay them, or discard them. It then goes on by itself.',
    })
  } else if (stuck && receiver !== undefined) {
    const why = stuck.failures > 0 && lastFailure ? lastFailure.why : 'a request is not answered'
    findings.push({
      kind: 'consumer',
      urgency: 'now',
      says: `The consumer '${name}' on ${node} can't deliver to ${receiver}: ${why}.`,
      advice: `Its events wait from ${stuck.key} on, and are retried. Fix the receiver, or let it answer with a status of 'deadLetterOn' for an event that it can never take.`,
    })
  } else if (stuck) {
    const why =
      stuck.failures > 0
        ? `Its handler has failed ${counted(stuck.failures, 'time')}`
        : `Its handler has not returned for ${spanOf(stuck.forMs)}`
    const { key, batch } = stuck
    const place = batch
      ? `a batch of ${batch.events} events, from ${key} to ${batch.lastKey}`
      : `the event ${key}`
    findings.push({
      ...{
        kind: 'consumer',
        urgency: 'now',
        ...(!batch && { command: `skerry events get ${key}` }),
      },
      says: `The consumer '${name}' on ${node} is stuck at ${place}.`,
      advice: `${why}, and no later event is handled. ${stuckRemedy(stuck)}. The log of ${node} has its errors.`,
    })
  }
  // A shared consumer that is blocked has a finding of its own.
  if (stalled && shared?.blocked === undefined) {
    findings.push({
      kind: 'consumer',
      urgency: 'now',
      says: `The consumer '${name}' on ${node} can't read its events or its progress.`,
      advice: `It goes on by itself once that works again. The last attempt failed: ${stalled.why}`,
    })
  }
  if (expired && nowMs - expired.noticedMs < MISSED_MS) {
    findings.push({
      ...{ kind: 'consumer', urgency: 'later' },
      says: `The consumer '${name}' on ${node} has missed ${counted(expired.events, 'event')}, which expired unread. Their keys are below ${expired.below}.`,
      advice:
        'Take them from the export of old events, if there is one. This finding ends after a day.',
    })
  }
  if (lastDeadLetter && nowMs - lastDeadLetter.atMs < MISSED_MS) {
    findings.push({
      kind: 'dead-letters',
      urgency: 'later',
      command: `skerry events get ${lastDeadLetter.key}`,
      says: `The consumer '${name}' on ${node} has set events aside as dead letters, the last being ${lastDeadLetter.key}.`,
      advice: `Find them where its deadLetter stores them, and replay the good ones: an outage of the handler's service makes dead letters too. The log of ${node} has their errors. This finding ends after a day.`,
    })
  }
  return findings
}

function waitingFindings(node: string, status: CoordinatorStatus): Finding[] {
  const { consumers = [], peerConsumers = [] } = status
  const running = [...consumers.map((one) => ({ ...one, node })), ...peerConsumers]
  return running.flatMap(({ name, node, waiting }): Finding[] => {
    const owner = waiting?.node
    if (owner === undefined) return []
    return [
      {
        kind: 'consumer',
        urgency: 'now',
        says: `The consumer '${name}' on ${node} handles no events, since it would repeat those of the consumer of that name on ${owner}.`,
        advice: `Run it on ${owner} only, or share it, or set perNode: true if each member must handle all events. To move it, stop it on both, run skerry events forget ${name} at each, and start it with the option 'from'.`,
      },
    ]
  })
}

/** All members count the same dead letters of a shared consumer, so only one is reported, a running one if possible. */
function deadLetterFindings(status: CoordinatorStatus): Finding[] {
  const { consumers = [], peerConsumers = [], stoppedConsumers = [] } = status
  const running = [...consumers, ...peerConsumers]
  const all = [...running, ...stoppedConsumers]
  const isUnshared = (one: ConsumerStatus) => running.includes(one) && !one.shared
  const kept = all.filter(({ openDeadLetters }) => openDeadLetters !== undefined)
  return kept
    .filter((one) => isUnshared(one) || one === kept.find(({ name }) => name === one.name))
    .filter(({ openDeadLetters = 0 }) => openDeadLetters > 0)
    .map(({ name, openDeadLetters = 0 }) => ({
      kind: 'dead-letters',
      urgency: 'later',
      command: `skerry events dead-letters ${name}`,
      says: `The consumer '${name}' has ${counted(openDeadLetters, 'open dead letter')}.`,
      advice:
        'Fix their cause and run skerry events replay, before retention drops their events. skerry events discard gives them up.',
    }))
}

function stuckRemedy({ batch, attemptsLeft }: NonNullable<ConsumerStatus['stuck']>): string {
  if (batch)
    return 'Fix the handler, or restart the consumer with batchSize: 1 to find the event. Returning early would skip the rest of the batch'
  if (attemptsLeft === undefined) return 'Fix the handler, or let it return for this event'
  return attemptsLeft > 0
    ? `The event becomes a dead letter after ${counted(attemptsLeft, 'more attempt')}. If it is a good one, fix the handler or what it writes to`
    : 'Its attempts are used up, but deadLetter has not taken it. Fix that function, or what it writes to'
}
