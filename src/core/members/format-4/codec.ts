import { pack, type Packable, readTuple, unpack } from '../../codec.ts'
import { type Entry, stampOf } from '../../entry.ts'
import { FieldReader, FieldWriter, invalid, readJson, readKey } from '../encoding/fields.ts'
import { FIRST_ROW_SLOT, folded, sumsOf } from '../rule/ledger.ts'
import { haveSameTallies, ledgerIn, pagesOf, talliesIn } from '../encoding/pages.ts'
import { keyOfTally, lastStamp, sourceOf, sumOf, type Tally } from '../rule/tally.ts'
import { isObject, keyOf, MemberTree, valuesOf, wayTo } from '../rule/tree.ts'
import {
  withoutAdditions,
  compareWholes,
  latestWithin,
  type Member,
  newestOf,
  lastAssignment,
  type Version,
} from '../version.ts'

// Converts from and to the members of data format 4, which has neither rows nor nested members:
//
//   members   [authors, age of the whole write, member…]
//   member    [name, place in the data, assignment or null, value without additions?, tally…]
//
// Its nodes get the rows of each source as a tally, and nested changes as an assignment of the outermost member. Those
// are copies, and must not replace their originals when they come back, nor after their node is upgraded.

/** The author of an assignment that stands for nested changes. */
export const NESTED = { origin: 'merged.nested' }

/**
 * Decodes members of format 4.
 * @throws SKERRY_CODEC_INVALID, SKERRY_JSON_INVALID, SyntaxError
 */
export function unpackFormat4(entry: Entry): Version {
  const { created, data } = entry
  // Pass a view, since the decoder adds a property to its input.
  const [authors, age, ...tuples] = readTuple(unpack(entry.members!.subarray()), 'members')
  const reader = new FieldReader(stampOf(entry), authors, entry)
  const members = new Map<string, Member>()
  const hidden = new MemberTree('{}')
  const tallies = tuples.flatMap((tuple) => {
    const [name, , assigned, value = null, ...rest] = readTuple(tuple, 'member')
    const key = readKey(name)
    const own = rest.map((each) => reader.tally(key, each))
    if (!assigned && own.length === 0) invalid('a member')
    members.set(key, { assignment: reader.write(assigned), added: lastAddition(own) })
    if (value !== null) hidden.set(key, readJson(value))
    if (own.length > 0) hidden.add(key, sumOf(own.flatMap(({ steps }) => steps)))
    return own.map((tally) => ({ isCopy: tally.slot >= FIRST_ROW_SLOT, ...tally }))
  })
  const [object, instead] = isObject(data) ? [data] : [hidden.text, data]
  const whole = { created, stamp: reader.stamp(age), author: reader.author(0), instead }
  return { whole, members, pages: pagesOf({ tallies, rows: [] }), object }
}

function lastAddition(tallies: readonly Tally[]): Member['added'] {
  return newestOf(tallies.map((tally) => ({ stamp: lastStamp(tally), author: tally.author })))
}

/** Encodes a version in format 4, with at most `most` steps for the rows of a source. */
export function packFormat4(
  version: Version,
  stamp: bigint,
  most: number,
  ledger = ledgerIn(version.pages),
): Uint8Array {
  const { whole, members } = version
  const writer = new FieldWriter(stamp)
  writer.author({ origin: whole.author.origin })
  const nested = nestedIn(version)
  const tallies = folded(ledger, Infinity, most).tallies.filter(
    ({ member }) => !nested.has(wayTo(member)[0]!),
  )
  const base = withoutAdditions(version, { tallies, rows: [] })
  const isShown = whole.instead === undefined
  const names = isShown ? valuesOf(version.object).keys() : []
  const places = new Map(Array.from(names, (name, place) => [keyOf(name), place]))
  const tuples = new Map<string, Packable[]>()
  for (const key of new Set(Array.from(members.keys(), (each) => wayTo(each)[0]!))) {
    const latest = nested.get(key)
    const { assignment, added }: Member = latest
      ? { assignment: { stamp: latest, author: NESTED, knew: latest } }
      : members.get(key)!
    const value = isShown && !added ? [] : [base.get(key) ?? null]
    tuples.set(key, [key, places.get(key) ?? null, writer.write(assignment), ...value])
  }
  for (const tally of tallies) tuples.get(tally.member)?.push(writer.tally(tally))
  const changed = [...tuples.values()].filter(([, , assigned, , tally]) => assigned ?? tally)
  return new Uint8Array(pack([writer.authors, writer.age(whole.stamp), ...changed]))
}

/** Maps the outermost members that have nested changes to the stamp of the latest. */
function nestedIn(version: Version): Map<string, bigint> {
  const latest = latestWithin(version)
  const ways = Array.from(version.members.keys(), wayTo).filter(({ length }) => length > 1)
  return new Map(ways.map(([key]) => [key!, latest.get(key!)!]))
}

/** Takes the copies of what `original` has out of a version. Only its join with `original` is whole again. */
export function withoutCopies(version: Version, original: Version): Version {
  const [copies, nested] = [copiedTallies(version, original), copiedMembers(version, original)]
  if (copies.size + nested.length === 0) return version
  const all = ledgerIn(version.pages)
  const ledger = { ...all, tallies: all.tallies.filter((each) => !copies.has(keyOfTally(each))) }
  const members = new Map(version.members)
  // Let the original name the last addition, since a copy has lost its writer.
  for (const { member: key } of all.rows.length === 0 ? all.tallies : []) {
    const added = lastAddition(ledger.tallies.filter(({ member }) => member === key))
    members.set(key, { ...members.get(key), added })
  }
  const tree = withoutAdditions(version, all)
  if (nested.length > 0) {
    for (const key of nested) members.delete(key)
    const [own, base] = [new MemberTree(tree.text), withoutAdditions(original)]
    for (const key of nested) tree.set(key, base.get(key))
    for (const [key, { assignment }] of members) if (assignment) tree.set(key, own.get(key))
  }
  for (const [key, sum] of sumsOf(ledger)) tree.add(key, sum)
  return { whole: version.whole, members, pages: pagesOf(ledger), object: tree.text }
}

/** Lists the keys of the tallies for which `original` has the rows, or more of them. */
function copiedTallies({ pages }: Version, original: Version): Set<string> {
  if (haveSameTallies(pages, original.pages)) return new Set()
  const copies = talliesIn(pages).filter(({ isCopy }) => isCopy)
  if (copies.length === 0) return new Set()
  const { tallies, rows } = ledgerIn(original.pages)
  const reach = new Map(rows.map(({ source, serial }) => [source, serial]))
  const theirs = new Map(tallies.map((each) => [keyOfTally(each), each]))
  const isCovered = (copy: Tally): boolean => {
    const tally = theirs.get(keyOfTally(copy))
    if (tally && tally.serial >= copy.serial) return !tally.isCopy
    return copy.serial <= (reach.get(sourceOf(copy)) ?? -1n)
  }
  return new Set(copies.filter(isCovered).map(keyOfTally))
}

/** Lists the members whose assignment stands for nested changes that `original` has. */
function copiedMembers({ whole, members }: Version, original: Version): string[] {
  const copies = [...members].flatMap(([key, { assignment, added }]) =>
    !added && assignment?.author.origin === NESTED.origin ? { key, stamp: assignment.stamp } : [],
  )
  // Under a later whole write, the copy is all that is known of the member.
  if (copies.length === 0 || compareWholes(whole, original.whole) > 0) return []
  const latest = nestedIn(original)
  return copies.flatMap(({ key, stamp }) =>
    lastAssignment(original, key).stamp < stamp && stamp <= (latest.get(key) ?? 0n) ? key : [],
  )
}
