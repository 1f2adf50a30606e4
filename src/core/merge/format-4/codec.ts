import { pack, type Packable, readTuple, unpack } from '../../codec.ts'
import { type Entry, timestampOf } from '../../entry.ts'
import { FieldReader, FieldWriter, invalid, readJson, readKey } from '../encoding/fields.ts'
import type { Version } from '../encoding/paged.ts'
import { ledgerIn, pagesOf } from '../encoding/pages.ts'
import { FIRST_ROW_SLOT, intoTallies, type Ledger } from '../rule/ledger.ts'
import { lastTimestamp, sumOf, type Tally } from '../rule/tally.ts'
import { isObject, keyOf, FieldTree, valuesOf, wayTo } from '../rule/tree.ts'
import { withoutAdditions } from '../rule/version.ts'
import { latestWithin, type Field, newestOf } from '../rule/writes.ts'

// Converts from and to the merge metadata of data format 4, which has neither rows nor nested fields:
//
//   metadata  [authors, age of the whole write, field…]
//   field     [name, place in the data, assignment or null, value without additions?, tally…]
//
// Its nodes get the rows of each source as a tally, and nested changes as an assignment of the outermost field. Those
// are copies, and must not replace their originals when they come back, nor after their node is upgraded.

/** The bytes of merge metadata from which a node of format 4 keeps few steps, and those that it refuses. */
const BYTES = { crowded: 64 * 1024, most: 1024 * 1024 }

/** The author of an assignment that stands for nested changes. */
export const NESTED = { origin: 'merged.nested' }

/**
 * Decodes merge metadata of format 4.
 * @throws SKERRY_CODEC_INVALID, SKERRY_JSON_INVALID, SyntaxError
 */
export function unpackFormat4(entry: Entry): Version {
  const { created, data } = entry
  // Pass a view, since the decoder adds a property to its input.
  const [authors, age, ...tuples] = readTuple(unpack(entry.members!.subarray()), 'merge metadata')
  const reader = new FieldReader(timestampOf(entry), authors, entry)
  const fields = new Map<string, Field>()
  const hidden = new FieldTree('{}')
  const tallies = tuples.flatMap((tuple) => {
    const [name, , assigned, value = null, ...rest] = readTuple(tuple, 'field')
    const key = readKey(name)
    const own = rest.map((each) => reader.tally(key, each))
    if (!assigned && own.length === 0) invalid('a field')
    fields.set(key, { assignment: reader.write(assigned), added: lastAddition(own) })
    if (value !== null) hidden.set(key, readJson(value))
    if (own.length > 0) hidden.add(key, sumOf(own.flatMap(({ steps }) => steps)))
    return own.map((tally) => ({ isCopy: tally.slot >= FIRST_ROW_SLOT, ...tally }))
  })
  const [object, instead] = isObject(data) ? [data] : [hidden.text, data]
  const whole = { created, stamp: reader.stamp(age), author: reader.author(0), instead }
  return { whole, fields, pages: pagesOf({ tallies, rows: [] }), object }
}

export function lastAddition(tallies: readonly Tally[]): Field['added'] {
  return newestOf(tallies.map((tally) => ({ stamp: lastTimestamp(tally), author: tally.author })))
}

/** Encodes a version in format 4. Returns undefined if a node of that format would refuse its size. */
export function packFormat4(version: Version, timestamp: bigint) {
  const ledger = ledgerIn(version.pages)
  const detailed = packWithSteps(version, timestamp, 128, ledger)
  const bytes =
    detailed.length > BYTES.crowded ? packWithSteps(version, timestamp, 2, ledger) : detailed
  return bytes.length > BYTES.most ? undefined : bytes
}

/** @param most the most steps for the rows of a source */
function packWithSteps(
  version: Version,
  timestamp: bigint,
  most: number,
  ledger: Ledger,
): Uint8Array {
  const { whole, fields } = version
  const writer = new FieldWriter(timestamp)
  writer.author({ origin: whole.author.origin })
  const nested = nestedIn(version)
  const tallies = intoTallies(ledger, Infinity, most).tallies.filter(
    ({ field }) => !nested.has(wayTo(field)[0]!),
  )
  const base = withoutAdditions({ ...version, ledger: { tallies, rows: [] } })
  const isShown = whole.instead === undefined
  const names = isShown ? valuesOf(version.object).keys() : []
  const places = new Map(Array.from(names, (name, place) => [keyOf(name), place]))
  const tuples = new Map<string, Packable[]>()
  for (const key of new Set(Array.from(fields.keys(), (each) => wayTo(each)[0]!))) {
    const latest = nested.get(key)
    const { assignment, added }: Field = latest
      ? { assignment: { stamp: latest, author: NESTED, knew: latest } }
      : fields.get(key)!
    const value = isShown && !added ? [] : [base.get(key) ?? null]
    tuples.set(key, [key, places.get(key) ?? null, writer.write(assignment), ...value])
  }
  for (const tally of tallies) tuples.get(tally.field)?.push(writer.tally(tally))
  const changed = [...tuples.values()].filter(([, , assigned, , tally]) => assigned ?? tally)
  return new Uint8Array(pack([writer.authors, writer.age(whole.stamp), ...changed]))
}

/** Maps the outermost fields that have nested changes to the timestamp of the latest. */
export function nestedIn(version: Version): Map<string, bigint> {
  const latest = latestWithin(version)
  const ways = Array.from(version.fields.keys(), wayTo).filter(({ length }) => length > 1)
  return new Map(ways.map(([key]) => [key!, latest.get(key!)!]))
}
