import type { Row } from '../registry/embedded.ts'

/** A position in the Raft log. Equal positions mean equal contents. */
export interface Position {
  readonly term: number
  readonly index: number
}

/** A Raft log entry: the rows changed between two log positions. */
export interface LogEntry {
  readonly after: Position
  readonly position: Position
  readonly rows: readonly Row[]
}

export type KeeperMessage =
  /** Asks for a vote. A trial is Raft's pre-vote, and changes no term. */
  | {
      readonly type: 'elect'
      readonly term: number
      readonly from: string
      readonly position: Position
      readonly isTrial: boolean
    }
  /** A heartbeat of the leader, with any new changes. */
  | {
      readonly type: 'follow'
      readonly term: number
      readonly from: string
      readonly changes: readonly LogEntry[]
    }
  /** A snapshot for a follower that is too far behind. */
  | {
      readonly type: 'replace'
      readonly term: number
      readonly from: string
      readonly position: Position
      readonly rows: readonly Row[]
    }
  /** Announces that the leader stops. */
  | { readonly type: 'resign'; readonly term: number; readonly from: string }

export interface KeeperReply {
  /** The receiver's term; higher than that of the message if the sender was deposed. */
  readonly term: number
  /** True if the vote was granted, or the sender was accepted as leader. */
  readonly isGranted: boolean
  readonly position: Position
  /** Time since the receiver's last message from a leader. */
  readonly silentMs: number
}

/** Compares log positions: negative if `a` is older, 0 if both are equal. */
export function comparePositions(a: Position, b: Position): number {
  return a.term - b.term || a.index - b.index
}
