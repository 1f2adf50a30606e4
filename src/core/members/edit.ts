import { compare } from '../entry.ts'
import { isSameInOrder, isSameJson } from '../json.ts'
import { type Edit, MAX_MEMBER_DEPTH } from './rule/addition.ts'
import { plus } from './rule/amount.ts'
import { amountFields, type AdditionRow, writerField } from './rule/ledger.ts'
import { appended, NO_PAGES, rowWith, talliesIn } from './encoding/pages.ts'
import { isObject, keyOf, MemberTree, valuesOf } from './rule/tree.ts'
import {
  countedKeys,
  join,
  latestWithin,
  type Member,
  lastAssignment,
  type Stamped,
  type Version,
} from './version.ts'

/** What a write does to the members of an object. */
export interface Changes {
  /** The keys of the members that it sets or removes. */
  readonly set: readonly string[]
  readonly added: readonly (readonly [key: string, amount: bigint])[]
  /** The object that results if the write is the latest one. */
  readonly object: string
}

/** The author and stamp of a write to members, and the fields of its row if it adds. */
export interface Editor extends Stamped, Pick<AdditionRow, 'source' | 'serial' | 'id'> {
  /** The time before which rows may fold. */
  readonly horizon: bigint
}

/** The size limit for comparisons that ignore the order of members, in characters of the whole entry. */
const MAX_PARSED_CHARACTERS = 256 * 1024

const NOTHING: Edit = new Map()

/** Finds the members that a write changes: those that `edit` names, and any others that differ in `object`. */
export function changesOf(before: string, object: string, edit: Edit): Changes {
  const set: string[] = []
  const added: [string, bigint][] = []
  const visit = (texts: (string | undefined)[], named: Edit, depth: number, outer?: string) => {
    const [olds, values] = [valuesOf(texts[0]), valuesOf(texts[1])]
    for (const name of new Set([...named.keys(), ...values.keys(), ...olds.keys()])) {
      const [old, value, change] = [olds.get(name), values.get(name), named.get(name)]
      if (old === value && !named.has(name)) continue
      const key = keyOf(name, outer)
      const inner = typeof change === 'object' ? change : NOTHING
      if (named.has(name) && change === undefined) set.push(key)
      else if (typeof change === 'bigint' && isSame(plus(old, change), value))
        added.push([key, change])
      else if (isObject(value) && (inner.size > 0 || isObject(old)) && depth < MAX_MEMBER_DEPTH)
        visit([old, value], inner, depth + 1, key)
      else if (inner.size > 0 || !isSame(old, value, object)) set.push(key)
    }
  }
  visit([before, object], edit, 1)
  return { set, added, object }
}

/** Lists the members that an edit names, by key, each with its amount if it has one. */
export function leavesOf(edit: Edit, outer?: string): [key: string, amount: bigint | undefined][] {
  return [...edit].flatMap(([name, change]) =>
    typeof change === 'object'
      ? leavesOf(change, keyOf(name, outer))
      : [[keyOf(name, outer), change]],
  )
}

/** Compares two values of one member of `data`. Avoids parsing for long data, since that would hold up a commit. */
export function isSame(a: string | undefined, b: string | undefined, data = ''): boolean {
  if (a === b || a === undefined || b === undefined) return a === b
  return data.length > MAX_PARSED_CHARACTERS ? isSameInOrder(a, b) : isSameJson(a, b)
}

/** Returns the stamp that a write must exceed to be the latest. An addition need not be later than other additions. */
export function floorFor(version: Version, { set, added }: Omit<Changes, 'object'>): bigint {
  const latest = set.length > 0 ? latestWithin(version) : undefined
  return [
    ...set.map((key) => latest!.get(key) ?? lastAssignment(version, key).stamp),
    ...added.map(([key]) => lastAssignment(version, key).stamp),
  ].reduce((a, b) => (a > b ? a : b), version.whole.stamp)
}

/** Applies a write to a version. A write that arrives late changes no member that was set after it. */
export function edited(held: Version, changes: Changes, editor: Editor): Version {
  const { stamp, author, source, serial, id } = editor
  const object = stamp > floorFor(held, changes) ? changes.object : undefined
  const version =
    changes.set.length > 0 ? join(held, assigning(held, changes, editor), object) : held
  const added = changes.added.filter(([key]) => stamp > lastAssignment(version, key).stamp)
  const tree = new MemberTree(object ?? version.object)
  const members = new Map(version.members)
  for (const [key, amount] of added) {
    if (object === undefined) tree.add(key, amount)
    const { assignment, added: last, doubted } = members.get(key) ?? {}
    if (stamp > (last?.stamp ?? 0n))
      members.set(key, { assignment, added: { stamp, author }, doubted })
  }
  const writes = {
    whole: held.whole,
    members: new Map([...members].sort(([a], [b]) => compare(a, b))),
  }
  // Spell counts in one way, whatever a filter made of them. Nodes of format 4 refuse any other.
  for (const key of countedKeys(writes)) tree.add(key, 0n)
  const row = { source, serial, stamp, id, writer: writerField(author), ...amountFields(added) }
  const pages = added.length > 0 ? appended(version.pages, row, editor.horizon) : version.pages
  return { pages, object: tree.text, ...writes }
}

/** Makes the version that has only the assignments of a write. */
function assigning(held: Version, { set, object }: Changes, { stamp, author }: Stamped): Version {
  const seen = latestWithin(held, ({ assignment }) =>
    assignment?.author.origin === author.origin ? assignment.knew : (assignment?.stamp ?? 0n),
  )
  const members = new Map<string, Member>()
  for (const key of set)
    members.set(key, { assignment: { stamp, author, knew: seen.get(key) ?? 0n } })
  return { whole: held.whole, members, pages: NO_PAGES, object }
}

/** Counts the changes of a write that stand in a version which has it. */
export function countStanding(version: Version, { set, added }: Changes, write: Stamped): number {
  const assigned = set.filter((key) => isWrite(version.members.get(key)?.assignment, write))
  return (
    assigned.length +
    added.filter(([key]) => write.stamp > lastAssignment(version, key).stamp).length
  )
}

/** True if a version has the write of an offline client already. */
export function hasWrite(
  { members, pages }: Version,
  write: Stamped & Pick<AdditionRow, 'id'>,
): boolean {
  return (
    [...members.values()].some(({ assignment }) => isWrite(assignment, write)) ||
    rowWith(pages, write.id) !== undefined ||
    talliesIn(pages).some(({ author, steps }) =>
      steps.some(([stamp]) => isWrite({ author, stamp }, write)),
    )
  )
}

function isWrite(one: Stamped | undefined, { stamp, author }: Stamped): boolean {
  return one?.stamp === stamp && one.author.origin === author.origin
}
