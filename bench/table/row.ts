import type { ServedNode } from '../lib/node.ts'

/** The goal of a question: at least or at most so much. */
export interface Goal {
  readonly bound: '≥' | '≤'
  readonly value: number
}

/** Another program, or the bare limit, that did the same work in the same run. */
export interface Peer {
  readonly name: string
  readonly value: number
}

/** One answer. With a peer the goal is for ours divided by the first one, else for ours. */
export interface Row {
  /** The comparison that the row belongs to, which has a table of its own. Default: the table of the node. */
  readonly section?: 'till' | 'couchdb' | 'zero' | 'events'
  readonly question: string
  /** Entries that the node stored or that the work was about, if the answer may depend on it. */
  readonly entries?: number
  readonly ours: number
  readonly unit: string
  readonly peers?: readonly Peer[]
  /** The least that such work takes without a node around it; the goal is not for that. */
  readonly bare?: Peer
  /** Another section has Skerry's figure for this question, so the table shows only this row's ratios. */
  readonly ratiosOnly?: boolean
  readonly goal?: Goal
}

/** Data on which all questions with a size are asked, one after the other. */
export interface DataSet {
  readonly entries: number
  /** The export that the data came from: one entry a line. */
  readonly file: string
  /** Directory for what questions write. */
  readonly dir: string
  /** Holds them; another one once it was started anew. */
  node: ServedNode
}

/** The figure that the goal is for. */
export function judged({ ours, peers }: Row): number {
  const [first] = peers ?? []
  return first === undefined ? ours : ours / first.value
}

export function isReached(row: Row): boolean | undefined {
  const { goal } = row
  if (goal === undefined) return undefined
  return goal.bound === '≥' ? judged(row) >= goal.value : judged(row) <= goal.value
}
