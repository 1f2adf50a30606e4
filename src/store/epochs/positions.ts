import type { NodePosition } from '../../core/protocol/recovery.ts'
import type { Position } from '../store.ts'

// A device's position names its run by a text: the store's epoch, the id of its run, and the last starts that led there.
// Devices store this text, so its form never changes.

/** A start of a node, as a position lists it. */
export interface ListedStart {
  /** The first digits of the id of the store's run. */
  readonly id: string
  /** The store's sequence number and time at the start. */
  readonly seq: number
  readonly atMs: number
}

export function formatRun(epoch: string, runId: string, starts: readonly ListedStart[]): string {
  const listed = starts.map(({ id, seq, atMs }) => `${id}.${seq.toString(36)}.${atMs.toString(36)}`)
  return [epoch, runId, ...listed].join(' ')
}

/** The starts that led to some moment of a node. */
export interface Lineage {
  readonly earlier: readonly string[]
  readonly current: string
  readonly atMs: number
}

/** True if a run branched off a lineage before its current start, and began before its time. */
export function isEarlierBranch(run: string, { earlier, current, atMs }: Lineage): boolean {
  const starts = startsIn(run)
  return (
    starts.some(({ id }) => earlier.includes(id)) &&
    starts.every((start) => start.id !== current && start.atMs < atMs)
  )
}

/** Returns the store's id of the run in a position. */
export function runIdOf(run: string): string {
  return run.split(' ')[1]!
}

export function startsIn(run: string): ListedStart[] {
  return run
    .split(' ')
    .slice(2)
    .map((text) => text.split('.') as [string, string, string])
    .map(([id, seq, at]) => ({ id, seq: parseInt(seq, 36), atMs: parseInt(at, 36) }))
}

export function storePosition({ run, seq }: NodePosition): Position {
  return { epoch: run.split(' ')[0]!, run: runIdOf(run), seq }
}

/** True if a node got from one of these positions to the other without losing any of the earlier one's changes. */
export function areOfOneHistory(a: NodePosition, b: NodePosition): boolean {
  return leadsTo(a, b) || leadsTo(b, a)
}

function leadsTo(earlier: NodePosition, later: NodePosition): boolean {
  const starts = startsIn(later.run)
  const at = starts.findIndex(({ id }) => runIdOf(earlier.run).startsWith(id))
  return at >= 0 && starts.slice(at + 1).every(({ seq }) => seq >= earlier.seq)
}
