import { count, fields, list, text, invalidRequest } from '../registry/verbs.ts'
import type { KeeperMessage, KeeperReply, LogEntry, Position } from './messages.ts'
import type { Row } from '../registry/embedded.ts'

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
  const { term, isGranted, position, silentMs } = fields(value)
  return {
    term: count(term),
    isGranted: isGranted === true,
    position: readPosition(position),
    silentMs: typeof silentMs === 'number' && silentMs > 0 ? silentMs : 0,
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
