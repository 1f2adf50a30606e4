import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { countMembers, membersIn } from '../../core/json.ts'
import {
  amountsIn,
  countedKeys,
  type Edit,
  isObject,
  leavesOf,
  MAX_CHANGED_MEMBERS,
  MAX_MEMBER_DEPTH,
  MAX_MEMBERS_BYTES,
  tallyBytes,
  type Version,
  versionIn,
  wayTo,
} from '../../core/members/members.ts'
import { changedPointersIn } from './operations.ts'

// Finds the members that a patch names, and holds it to the limits of merging.

/** Size limits of an entry that is merged member by member. Each patch parses the entry's JSON several times. */
const MAX_TOP_MEMBERS = 10_000
const MAX_CHARACTERS = 4 * 1024 * 1024

/** The relative cost of a member that has changed since the whole write. Any other costs 1. */
const CHANGED_MEMBER_COST = 8

/** A limit that is exceeded, as the arguments of SKERRY_DATA_TOO_COMPLEX. */
type Excess = readonly [what: string, limit: number]

const TOO_MANY_MEMBERS: Excess = ['members to merge or add to', MAX_TOP_MEMBERS]
const TOO_MANY_CHANGES: Excess = ['members that changed since it was last set', MAX_CHANGED_MEMBERS]
const TOO_MANY_BYTES: Excess = [
  'bytes of additions since its numbers were last set',
  MAX_MEMBERS_BYTES,
]

/**
 * The members that one patch changes. Beyond a limit, the patch is refused if the entry has counts, and otherwise
 * writes the entry whole.
 */
export class PatchEdit {
  readonly #request: { data: string; form?: string }
  readonly #amounts: Edit | undefined
  readonly #mustMerge: boolean
  #known: { held: Entry; edit: Edit | undefined } | undefined

  /**
   * @param mustMerge true refuses the patch of any entry that is too large to merge
   * @throws SKERRY_PATCH_INVALID now, since {@link PatchEdit.of} must not throw
   */
  constructor(request: { data: string; form?: string }, mustMerge: boolean) {
    this.#request = request
    this.#amounts = request.form === 'add' ? checkedAmounts(request.data) : undefined
    this.#mustMerge = mustMerge
  }

  /** Returns undefined if the patch counts as a write of the whole entry. */
  readonly of = (held: Entry): Edit | undefined => {
    if (this.#known?.held !== held) this.#known = { held, edit: this.#amounts ?? this.#find(held) }
    return this.#known.edit
  }

  /**
   * Returns the cost of a patch that has to merge, as a weighted count of members; 0 for any other.
   * @throws SKERRY_DATA_TOO_COMPLEX
   */
  check(held: Entry, patched: string): number {
    const [edit, version] = [this.of(held), versionIn(held)]
    const isCounted = this.#amounts !== undefined || countedKeys(version).length > 0
    if (edit === undefined || !(isCounted || this.#mustMerge)) return 0
    const excess = sizeExcess(held.data!) ?? sizeExcess(patched) ?? changeExcess(version, edit)
    if (excess !== undefined) throw skerryError('DATA_TOO_COMPLEX', ...excess)
    const changed = version.members.size + newKeys(version, edit).length
    return topMembers(patched) + CHANGED_MEMBER_COST * changed
  }

  #find(held: Entry): Edit | undefined {
    const { data, form } = this.#request
    const version = versionIn(held)
    const counted = countedKeys(version)
    const isLarge = data.length > MAX_CHARACTERS || sizeExcess(held.data!) !== undefined
    if (isLarge && counted.length === 0 && !this.#mustMerge) return undefined
    const find = form === 'json-patch' ? operationsEdit : mergeEdit
    const leaves = find(data, MAX_MEMBER_DEPTH)
    if (leaves === undefined || changeExcess(version, leaves) === undefined) return leaves
    if (counted.some((key) => wayTo(key).length > 1)) return leaves
    // Set the outermost members whole, since there is no room for all leaves.
    const outermost = find(data, 1)!
    return counted.length > 0 || changeExcess(version, outermost) === undefined
      ? outermost
      : undefined
  }
}

/** Lists the members that a merge patch names, until there are too many; undefined if it is no object. */
function mergeEdit(
  patch: string,
  depth: number,
  room = { members: MAX_TOP_MEMBERS },
): Edit | undefined {
  if (!isObject(patch) || depth === 0 || room.members < 0) return undefined
  const members = membersIn(patch, MAX_TOP_MEMBERS + 1)
  room.members -= members.size
  return new Map(Array.from(members, ([name, text]) => [name, mergeEdit(text, depth - 1, room)]))
}

/** Lists the members that a valid JSON Patch changes; undefined if it replaces the whole entry. */
function operationsEdit(patch: string, depth: number): Edit | undefined {
  return editOf(changedPointersIn(patch).map((names) => names.slice(0, depth)))
}

function editOf(pointers: readonly string[][]): Edit | undefined {
  const inner = new Map<string, string[][]>()
  for (const [name, ...rest] of pointers) {
    if (name === undefined) return undefined
    if (!inner.get(name)?.push(rest)) inner.set(name, [rest])
  }
  return new Map(Array.from(inner, ([name, rests]) => [name, editOf(rests)]))
}

function newKeys({ members }: Version, edit: Edit): string[] {
  return leavesOf(edit).flatMap(([key]) => (members.has(key) ? [] : key))
}

function changeExcess(version: Version, edit: Edit): Excess | undefined {
  const keys = [...version.members.keys()]
  // Measure first, since each key repeats the names around it.
  if (keyCharacters(edit) > MAX_MEMBERS_BYTES) return TOO_MANY_BYTES
  const fresh = newKeys(version, edit)
  if (fresh.length > 0 && keys.length + fresh.length > MAX_CHANGED_MEMBERS) return TOO_MANY_CHANGES
  // Setting a recorded member is always allowed, since that removes its additions.
  const grows = fresh.length > 0 || leavesOf(edit).some(([, amount]) => amount !== undefined)
  const bytes = [...keys, ...fresh].reduce(
    (sum, key) => sum + key.length,
    tallyBytes(version.pages),
  )
  return grows && bytes > MAX_MEMBERS_BYTES ? TOO_MANY_BYTES : undefined
}

function keyCharacters(edit: Edit, outer = 0): number {
  let sum = 0
  for (const [{ length }, inner] of edit)
    sum +=
      typeof inner === 'object' && inner.size > 0
        ? keyCharacters(inner, outer + length)
        : outer + length
  return sum
}

function sizeExcess(data: string): Excess | undefined {
  if (data.length > MAX_CHARACTERS) return ['characters to merge or add to', MAX_CHARACTERS]
  return data.length > MAX_TOP_MEMBERS && topMembers(data) > MAX_TOP_MEMBERS
    ? TOO_MANY_MEMBERS
    : undefined
}

function topMembers(data: string): number {
  return isObject(data) ? countMembers(data, MAX_TOP_MEMBERS) : 0
}

/**
 * Parses an addition, and checks that a ledger has room for its members.
 * @throws SKERRY_PATCH_INVALID, SKERRY_DATA_TOO_COMPLEX
 */
function checkedAmounts(data: string): Edit {
  const amounts = amountsIn(data)
  if (keyCharacters(amounts) <= MAX_MEMBERS_BYTES) return amounts
  throw skerryError('DATA_TOO_COMPLEX', ...TOO_MANY_BYTES)
}
