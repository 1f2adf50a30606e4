import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { countFields, fieldsIn } from '../../core/json.ts'
import {
  checkedAmounts,
  type Edit,
  type Excess,
  isObject,
  MAX_FIELD_DEPTH,
  Room,
  versionIn,
} from '../../core/merge/merge.ts'
import { changedPointersIn } from './operations.ts'

// Finds the fields that a patch changes, and enforces the size limits of field-by-field merging.

/** Size limits of an entry that is merged field by field. Each patch parses the entry's JSON several times. */
const MAX_TOP_FIELDS = 10_000
const MAX_CHARACTERS = 4 * 1024 * 1024

const TOO_MANY_FIELDS: Excess = ['fields to merge or add to', MAX_TOP_FIELDS]
/**
 * The fields that one patch changes. Beyond a limit, the patch is refused if the entry has counters, and otherwise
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
  readonly of = (stored: Entry): Edit | undefined => this.#amounts ?? this.#at(stored).edit

  /**
   * Returns the cost of a patch that has to merge, as a weighted count of fields; 0 for other patches.
   * @throws SKERRY_DATA_TOO_COMPLEX
   */
  check(stored: Entry, patched: string): number {
    const { edit, room } = this.#at(stored)
    const isCounted = this.#amounts !== undefined || room.hasCounts
    if (edit === undefined || !(isCounted || this.#mustMerge)) return 0
    const excess = sizeExcess(stored.data!) ?? sizeExcess(patched) ?? room.excessOf(edit)
    if (excess !== undefined) throw skerryError('DATA_TOO_COMPLEX', ...excess)
    return topFields(patched) + room.costOf(edit)
  }

  #at(stored: Entry) {
    if (this.#known?.held === stored) return this.#known
    const room = new Room(versionIn(stored))
    return (this.#known = { held: stored, room, edit: this.#amounts ?? this.#find(stored, room) })
  }

  #find(stored: Entry, room: Room): Edit | undefined {
    const { data, form } = this.#request
    const isLarge = data.length > MAX_CHARACTERS || sizeExcess(stored.data!) !== undefined
    if (isLarge && !room.hasCounts && !this.#mustMerge) return undefined
    const find = form === 'json-patch' ? operationsEdit : mergeEdit
    const leaves = find(data, MAX_FIELD_DEPTH)
    if (leaves === undefined || room.excessOf(leaves) === undefined) return leaves
    if (room.hasNestedCounts) return leaves
    // Set the outermost fields whole, since there is no room for all leaves.
    const outermost = find(data, 1)!
    return room.hasCounts || room.excessOf(outermost) === undefined ? outermost : undefined
  }
}

/** Lists the fields that a merge patch names, until there are too many; undefined if it is not an object. */
function mergeEdit(
  patch: string,
  depth: number,
  room = { members: MAX_TOP_FIELDS },
): Edit | undefined {
  if (!isObject(patch) || depth === 0 || room.members < 0) return undefined
  const fields = fieldsIn(patch, MAX_TOP_FIELDS + 1)
  room.members -= fields.size
  return new Map(Array.from(fields, ([name, text]) => [name, mergeEdit(text, depth - 1, room)]))
}

/** Lists the fields that a valid JSON Patch changes; undefined if it replaces the whole entry. */
function operationsEdit(patch: string, depth: number): Edit | undefined {
  return editOf(changedPointersIn(patch).map((names) => names.slice(0, depth)))
}

function editOf(pointers: readonly string[][]): Edit | undefined {
  const inner = new Map<string, string[][]>()
  for (const [name, ...rest] of pointers) {
    if (name === undefined) return undefined
    inner.getOrInsert(name, []).push(rest)
  }
  return new Map(Array.from(inner, ([name, rests]) => [name, editOf(rests)]))
}

function sizeExcess(data: string): Excess | undefined {
  if (data.length > MAX_CHARACTERS) return ['characters to merge or add to', MAX_CHARACTERS]
  return data.length > MAX_TOP_FIELDS && topFields(data) > MAX_TOP_FIELDS
    ? TOO_MANY_FIELDS
    : undefined
}

function topFields(data: string): number {
  return isObject(data) ? countFields(data, MAX_TOP_FIELDS) : 0
}
