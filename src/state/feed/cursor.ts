import { crc32OfAscii } from '../../core/crc32.ts'
import { skerryError } from '../../core/errors.ts'
import type { Store } from '../../store/store.ts'

/** A consumer's place in the feed. The node keeps nothing else about a consumer. */
export interface Cursor {
  /** A checksum of the node's id. It only chooses the reason of a refusal. */
  readonly node: string
  readonly epoch: string
  readonly run: string
  /**
   * The store's sequence number when the page was read. A store rolled back to before that may show a version again
   * that the consumer has skipped as superseded.
   */
  readonly head: number
  /** The store's sequence number when the consumer began. It needs no earlier tombstone. */
  readonly began: number
  /** The consumer has all changes up to this sequence number. */
  readonly seq: number
}

export function checksum(text: string): string {
  return crc32OfAscii(encodeURIComponent(text))!.toString(36)
}

export function cursorAt(store: Store, seq: number, began: number): Cursor {
  const { nodeId, epoch, run, seq: head } = store
  return { node: checksum(nodeId), epoch, run, head, began, seq }
}

/** Writes a cursor in characters that URLs and shells leave alone. Its checksum ties it to the pattern. */
export function cursorText(pattern: string, cursor: Cursor): string {
  const { node, epoch, run, head, began, seq } = cursor
  const fields = [node, epoch, run, head, began, seq].join('.')
  return `${fields}.${checksum(`${pattern} ${fields}`)}`
}

/** @throws SKERRY_CURSOR_INVALID if the text is not a complete cursor for this pattern */
export function parseCursor(pattern: string, text: string): Cursor {
  const fields = /^(\w+)\.(\w+)\.(\w+)\.(\d{1,15})\.(\d{1,15})\.(\d{1,15})\.\w+$/.exec(text) ?? []
  const [, node = '', epoch = '', run = '', head, began, seq] = fields
  const cursor = { node, epoch, run, head: Number(head), began: Number(began), seq: Number(seq) }
  if (node !== '' && cursorText(pattern, cursor) === text) return cursor
  throw skerryError('CURSOR_INVALID', text, pattern)
}
