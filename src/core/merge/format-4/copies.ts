import { paged, plain, type Version } from '../encoding/paged.ts'
import { haveSameTallies, ledgerIn, pagesOf, talliesIn } from '../encoding/pages.ts'
import { type AdditionRow, authorOf, isVoid, sumsOf } from '../rule/ledger.ts'
import { keyOfTally, sourceOf, type Tally, tallyKey } from '../rule/tally.ts'
import { FieldTree } from '../rule/tree.ts'
import { withoutAdditions, withVoided } from '../rule/version.ts'
import { compareWholes, lastAssignment } from '../rule/writes.ts'
import { lastAddition, NESTED, nestedIn } from './codec.ts'

/**
 * Prepares a join: removes from a version the writes that `other` has in another form, because one of them has passed
 * through a node of format 4. Returns `version` itself if there are none.
 * @param isOtherFormat4 true if `other` is in that format now, and so has no originals
 */
export function withoutFormat4Duplicates(
  version: Version,
  other: Version,
  isOtherFormat4: boolean,
) {
  return withoutRedelivered(isOtherFormat4 ? version : withoutCopies(version, other), other)
}

/** Voids the rows of offline clients that a node of format 4 has accepted too. It keeps them in tallies of slot 0. */
function withoutRedelivered(version: Version, other: Version): Version {
  if (haveSameTallies(version.pages, other.pages)) return version
  const ofClients = talliesIn(other.pages).filter(({ slot }) => slot === 0)
  if (ofClients.length === 0) return version
  const tallies = new Map(ofClients.map((tally) => [keyOfTally(tally), tally]))
  const isInTally = (row: AdditionRow): boolean => {
    const source = sourceOf({ author: authorOf(row), slot: 0 })
    return row.fields
      .split('\t')
      .some((key) => tallies.get(tallyKey(source, key))?.steps.some(([at]) => at === row.stamp))
  }
  const open = plain(version)
  const repeats = open.ledger.rows.filter((row) => row.id !== 0n && !isVoid(row) && isInTally(row))
  return repeats.length === 0 ? version : paged(withVoided(open, repeats))
}

/**
 * Removes from a version its copies of the writes in `original`. The result is incomplete until joined with `original`.
 */
function withoutCopies(version: Version, original: Version): Version {
  const [copies, nested] = [copiedTallies(version, original), copiedFields(version, original)]
  if (copies.size + nested.length === 0) return version
  const all = ledgerIn(version.pages)
  const ledger = { ...all, tallies: all.tallies.filter((each) => !copies.has(keyOfTally(each))) }
  const fields = new Map(version.fields)
  // Let the original name the last addition, since a copy has lost its writer.
  for (const { field: key } of all.rows.length === 0 ? all.tallies : []) {
    const added = lastAddition(ledger.tallies.filter(({ field }) => field === key))
    fields.set(key, { ...fields.get(key), added })
  }
  const tree = withoutAdditions({ ...version, ledger: all })
  if (nested.length > 0) {
    for (const key of nested) fields.delete(key)
    const [own, base] = [new FieldTree(tree.text), withoutAdditions(plain(original))]
    for (const key of nested) tree.set(key, base.get(key))
    for (const [key, { assignment }] of fields) if (assignment) tree.set(key, own.get(key))
  }
  for (const [key, sum] of sumsOf(ledger)) tree.add(key, sum)
  return { whole: version.whole, fields, pages: pagesOf(ledger), object: tree.text }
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

/** Lists the fields whose assignment stands for nested changes that `original` has. */
function copiedFields({ whole, fields }: Version, original: Version): string[] {
  const copies = [...fields].flatMap(([key, { assignment, added }]) =>
    !added && assignment?.author.origin === NESTED.origin ? { key, stamp: assignment.stamp } : [],
  )
  // Under a later whole write, the copy is all that is known of the field.
  if (copies.length === 0 || compareWholes(whole, original.whole) > 0) return []
  const latest = nestedIn(original)
  return copies.flatMap(({ key, stamp }) =>
    lastAssignment(original, key).stamp < stamp && stamp <= (latest.get(key) ?? 0n) ? key : [],
  )
}
