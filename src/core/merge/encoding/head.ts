import { pack, readTuple, unpack } from '../../codec.ts'
import { type Entry, timestampOf } from '../../entry.ts'
import { FieldReader, FieldWriter, invalid, readJson, readKey } from './fields.ts'
import { concatenated, NO_PAGES, type Pages } from './pages.ts'
import { isObject } from '../rule/tree.ts'
import { isRevert, type Field } from '../rule/writes.ts'
import type { Version } from './paged.ts'

// `Entry.members` holds what merging needs besides the data that readers see:
//
//   metadata  0xc1, length of the head (3 bytes), head, pages of the ledger
//   head      [authors, age of the whole write, object or null, field…]; the first author made the whole write
//   field     [key, assignment or null, last addition?, age of a doubt?]
//
// The object is left out where it is the data.

/** MessagePack never uses this byte, so the merge metadata of format 4 never begins with it. */
const MARK = 0xc1

export function isFormat4({ members }: Entry): boolean {
  return members !== undefined && members[0] !== MARK
}

/** Encodes all of a version but its data and its pages. Times are relative to `timestamp`. */
export function packHead(
  { whole, fields, object }: Omit<Version, 'pages'>,
  timestamp: bigint,
): Uint8Array {
  const writer = new FieldWriter(timestamp)
  // Store the full author of a delete or revert, so that it survives later merges. For other writes, store the origin.
  const isSigned = whole.instead === null || isRevert(whole)
  writer.author(isSigned ? whole.author : { origin: whole.author.origin })
  const tuples = [...fields].map(([key, { assignment, added, doubted }]) => [
    key,
    writer.write(assignment),
    ...(added ? [writer.write(added)] : []),
    ...(added && doubted ? [writer.age(doubted)] : []),
  ])
  const hidden = whole.instead === undefined ? null : object
  const head = pack([writer.authors, writer.age(whole.stamp), hidden, ...tuples])
  return concatenated([Uint8Array.of(MARK, head.length >> 16, head.length >> 8, head.length), head])
}

/** Returns the pages at the end of an entry's merge metadata. */
export function pagesIn({ members }: Entry): Pages {
  if (members?.[0] !== MARK) return NO_PAGES
  return members.subarray(findHeadEnd(members))
}

function findHeadEnd(members: Uint8Array): number {
  return 4 + ((members[1]! << 16) | (members[2]! << 8) | members[3]!)
}

/** Removes the ledger from an entry. The rest still records the last change of each field, but can't be merged. */
export function withoutPages(entry: Entry): Entry {
  const { length } = pagesIn(entry)
  return length === 0 ? entry : { ...entry, members: entry.members!.subarray(0, -length) }
}

/**
 * Decodes the merge metadata of an entry, but not its pages.
 * @throws SKERRY_CODEC_INVALID, SKERRY_JSON_INVALID, SyntaxError
 */
export function unpackMergeMetadata(entry: Entry): Version {
  const { created, data } = entry
  const head = entry.members!.subarray(4, findHeadEnd(entry.members!))
  const [authors, age, hidden, ...tuples] = readTuple(unpack(head), 'merge metadata')
  const reader = new FieldReader(timestampOf(entry), authors)
  const fields = new Map<string, Field>()
  for (const tuple of tuples) {
    const [key, assignment, added, doubt] = readTuple(tuple, 'field')
    if (!assignment && !added) invalid('a field')
    fields.set(readKey(key), {
      assignment: reader.write(assignment),
      added: reader.write(added),
      doubted: doubt === undefined ? undefined : reader.stamp(doubt),
    })
  }
  const [object, instead] = isObject(data) ? [data] : [readJson(hidden), data]
  const whole = { created, stamp: reader.stamp(age), author: reader.author(0), instead }
  return { whole, fields, pages: pagesIn(entry), object }
}
