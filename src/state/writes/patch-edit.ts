import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { countMembers, membersIn } from '../../core/json.ts'
import {
  checkedAmounts,
  type Edit,
  type Excess,
  isObject,
  MAX_MEMBER_DEPTH,
  Room,
} from '../../core/merge/merge.ts'
import { changedPointersIn } from './operations.ts'

// Finds the members that a patch names, and holds it to the limits of merging.

/** Size limits of an entry that is merged member by member. Each patch parses the entry's JSON several times. */
const MAX_TOP_MEMBERS = 10_000
const MAX_CHARACTERS = 4 * 1024 * 1024

const TOO_MANY_MEMBERS: Excess = ['members to merge or add to', MAX_TOP_MEMBERS]
/**
 * The members that one patch changes. Beyond a limit, the patch is refused if the entry has counts, and otherwise
 * writes the entry whole.
 */
export class PatchEdit {
  readonly #request: { data: string; form?: string }
  readonly #amounts: Edit | undefined
  readonly #mustMerge: boolean
  #known: { held: Entry; room: Room; edit: Edit | undefined } | undefined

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
  readonly of = (held: Entry): Edit | undefined => this.#at(held).edit

  /**
   * Returns the cost of a patch that has to merge, as a weighted count of members; 0 for any other.
   * @throws SKERRY_DATA_TOO_COMPLEX
   */
  check(held: Entry, patched: string): number {
    const { edit, room } = this.#at(held)
    const isCounted = this.#amounts !== undefined || room.hasCounts
    if (edit === undefined || !(isCounted || this.#mustMerge)) return 0
    const excess = sizeExcess(held.data!) ?? sizeExcess(patched) ?? room.excessOf(edit)
    if (excess !== undefined) throw skerryError('DATA_TOO_COMPLEX', ...excess)
    return topMembers(patched) + room.costOf(edit)
  }

  #at(held: Entry) {
    if (this.#known?.held === held) return this.#known
    const room = new Room(held)
    return (this.#known = { held, room, edit: this.#amounts ?? this.#find(held, room) })
  }

  #find(held: Entry, room: Room): Edit | undefined {
    const { data, form } = this.#request
    const isLarge = data.length > MAX_CHARACTERS || sizeExcess(held.data!) !== undefined
    if (isLarge && !room.hasCounts && !this.#mustMerge) return undefined
    const find = form === 'json-patch' ? operationsEdit : mergeEdit
    const leaves = find(data, MAX_MEMBER_DEPTH)
    if (leaves === undefined || room.excessOf(leaves) === undefined) return leaves
    if (room.hasNestedCounts) return leaves
    // Set the outermost members whole, since there is no room for all leaves.
    const outermost = find(data, 1)!
    return room.hasCounts || room.excessOf(outermost) === undefined ? outermost : undefined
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

function sizeExcess(data: string): Excess | undefined {
  if (data.length > MAX_CHARACTERS) return ['characters to merge or add to', MAX_CHARACTERS]
  return data.length > MAX_TOP_MEMBERS && topMembers(data) > MAX_TOP_MEMBERS
    ? TOO_MANY_MEMBERS
    : undefined
}

function topMembers(data: string): number {
  return isObject(data) ? countMembers(data, MAX_TOP_MEMBERS) : 0
}
