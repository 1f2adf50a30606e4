import type { Change } from './engine.ts'
import { node } from './node.ts'
import { fromText, toText } from './text.ts'

/** Writes the changes of one transaction as a line of the log, with a checksum. */
export function lineOf(changes: readonly Change[]): string {
  return withChecksum(toText(changes))
}

/** Makes a valid line of this many bytes that changes nothing. */
export function blankLine(bytes: number): string {
  return withChecksum('[]'.padEnd(bytes - withChecksum('').length))
}

/** Parses a line without its line feed. Returns undefined if its checksum is wrong. */
export function changesIn(line: string): readonly Change[] | undefined {
  const json = line.slice(9)
  if (line.slice(0, 9) !== `${checksumOf(json)} `) return undefined
  const changes = fromText(json) as Change[]
  // JSON stores a deleted row as null.
  return changes.map(([table, key, row]) => [table, key, row ?? undefined])
}

function withChecksum(json: string): string {
  return `${checksumOf(json)} ${json}\n`
}

function checksumOf(json: string): string {
  return node('node:zlib').crc32(json).toString(16).padStart(8, '0')
}
