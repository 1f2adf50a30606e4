import { isReady } from '../member.ts'
import type { Member, MemberStatus } from '../member.ts'
import type { View } from './view.ts'
import { movesBetween } from '../ring/table.ts'
import type { SlotMove } from '../ring/table.ts'

export type MemberEventType =
  'joined' | 'suspect' | 'died' | 'revived' | 'stopped' | 'left' | 'draining'

/** An event of a cluster. Every process of the cluster sees the same events in the same order. */
export type ClusterEvent =
  /** This process has connected to the cluster; `nodeId` is its id. */
  | { readonly type: 'started'; readonly nodeId: string }
  | { readonly type: MemberEventType; readonly nodeId: string; readonly version: number }
  /** Hash slots moved from the member `from` to the member `nodeId`. An empty id means no owner. */
  | ({ readonly type: 'moved'; readonly nodeId: string; readonly version: number } & SlotMove)
  /**
   * Summarises one rebalancing of hash slots. `nodeId` is the member that caused the rebalancing, or empty if no member
   * did.
   */
  | {
      readonly type: 'rebalanced'
      readonly nodeId: string
      readonly version: number
      readonly moved: number
    }
  | ErrorEvent

/** A failure of background work, which has no caller to throw to. */
export interface ErrorEvent {
  readonly type: 'error'
  readonly nodeId: string
  readonly error: Error
}

export type ClusterEventType = ClusterEvent['type']

export function errorEvent(nodeId: string, error: unknown): ErrorEvent {
  const thrown = error instanceof Error ? error : new Error(String(error), { cause: error })
  return { type: 'error', nodeId, error: thrown }
}

/**
 * Derives the events between two snapshots of a cluster. It is a pure function, so all processes emit the same events.
 */
export function eventsBetween(before: View, after: View): ClusterEvent[] {
  const { version } = after
  const events: ClusterEvent[] = []
  let cause = ''
  for (const id of new Set([...before.members.keys(), ...after.members.keys()])) {
    const [was, is] = [before.members.get(id), after.members.get(id)]
    if (was === is) continue
    if (cause === '' && shareOf(was) !== shareOf(is)) cause = id
    for (const type of memberEvents(was, is)) events.push({ type, nodeId: id, version })
  }
  if (before.owners === after.owners) return events
  const moves = movesBetween(before.owners, after.owners)
  for (const move of moves) events.push({ type: 'moved', nodeId: move.to, version, ...move })
  const moved = moves.reduce((sum, { slots }) => sum + slots.length, 0)
  if (moved > 0) events.push({ type: 'rebalanced', nodeId: cause, version, moved })
  return events
}

function memberEvents(was: Member | undefined, is: Member | undefined): MemberEventType[] {
  if (is === undefined) return ['left']
  const types: MemberEventType[] = []
  const [stopped, stops] = [was?.stopped === true, is.stopped === true]
  if (was === undefined || (stopped && !stops)) types.push('joined')
  if (!stopped && stops) types.push('stopped')
  if (!stopped && !stops) types.push(...changeOfHealth(was?.status ?? 'alive', is.status))
  if (is.draining && was?.draining !== true) types.push('draining')
  if (types.length === 0 && was !== undefined && hasNewAddress(was, is)) types.push('joined')
  return types
}

function changeOfHealth(before: MemberStatus, now: MemberStatus): MemberEventType[] {
  const types: MemberEventType[] = []
  if (before === 'alive' && now === 'suspect') types.push('suspect')
  if (before !== 'dead' && now === 'dead') types.push('died')
  if (before === 'dead' && now !== 'dead') types.push('revived')
  return types
}

function hasNewAddress(was: Member, is: Member): boolean {
  return (['address', 'port', 'path', 'zone', 'region'] as const).some(
    (field) => was[field] !== is[field],
  )
}

/** Returns a fingerprint of the member properties that affect work assignment, for detecting changes. */
function shareOf(member: Member | undefined): string {
  if (member === undefined || !isReady(member) || member.weight === 0) return ''
  const { weight, hasWorker = false } = member
  return `${weight} ${hasWorker}`
}
