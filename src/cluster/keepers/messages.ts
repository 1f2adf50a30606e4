import type { Row } from '../registry/embedded.ts'
import { count, fields, invalidRequest, list, text } from '../registry/verbs.ts'

/** A position in the Raft log. Two nodes at the same position have the same data. */
export interface Position {
  readonly term: number
  readonly index: number
}

export interface LogEntry {
  readonly after: Position
  readonly position: Position
  readonly rows: readonly Row[]
}

export type KeeperMessage =
  /** Asks for a vote. With `isTrial` it is a Raft pre-vote, which does not raise the term. */
  | {
      readonly type: 'elect'
      readonly term: number
      readonly from: string
      readonly position: Position
      readonly isTrial: boolean
    }
  /** A heartbeat from the Raft leader to a follower, carrying any new log entries. */
  | {
      readonly type: 'follow'
      readonly term: number
      readonly from: string
      readonly changes: readonly LogEntry[]
    }
  /** A message with the leader's full state, for a follower too far behind to catch up from the Raft log. */
  | {
      readonly type: 'replace'
      readonly term: number
      readonly from: string
      readonly position: Position
      readonly rows: readonly Row[]
    }
  /** Announces the Raft leader's shutdown, so that the followers hold an election at once. */
  | { readonly type: 'resign'; readonly term: number; readonly from: string }

export interface KeeperReply {
  /** The replying node's Raft term. It exceeds the request's term if the requester has been deposed. */
  readonly term: number
  /** True if the vote was granted, or the sender was accepted as leader. */
  readonly isGranted: boolean
  readonly position: Position
  /** Milliseconds since the replying node last heard from a Raft leader. */
  readonly silentMs: number
  /** True while the replying node may lack data that it once had. */
  readonly isCatchingUp: boolean
}

/** Compares log positions: negative if `a` is older, 0 if both are equal. */
export function comparePositions(a: Position, b: Position): number {
  return a.term - b.term || a.index - b.index
}

export function readKeeperMessage(value: unknown): KeeperMessage {
  const { type, term, from, position, isTrial, changes, rows } = fields(value)
  const about = { term: count(term), from: text(from) }
  switch (type) {
    case 'elect':
      return { type, ...about, position: readPosition(position), isTrial: isTrial === true }
    case 'follow':
      return { type, ...about, changes: list(changes, readChange) }
    case 'replace':
      return { type, ...about, position: readPosition(position), rows: list(rows, readRow) }
    case 'resign':
      return { type, ...about }
    default:
      throw invalidRequest('the message of a keeper is expected')
  }
}

export function readKeeperReply(value: unknown): KeeperReply {
  const { term, isGranted, position, silentMs, isCatchingUp } = fields(value)
  return {
    term: count(term),
    isGranted: isGranted === true,
    position: readPosition(position),
    silentMs: typeof silentMs === 'number' && silentMs > 0 ? silentMs : 0,
    isCatchingUp: isCatchingUp === true,
  }
}

function readPosition(value: unknown): Position {
  const { term, index } = fields(value)
  return { term: count(term), index: count(index) }
}

function readChange(value: unknown): LogEntry {
  const { after, position, rows } = fields(value)
  return {
    after: readPosition(after),
    position: readPosition(position),
    rows: list(rows, readRow),
  }
}

function readRow(value: unknown): Row {
  const [path, data] = list(value, (part) => part)
  return [text(path), data === null ? null : text(data)]
}
