import { skerryError } from '../errors.ts'
import type { Version } from './encoding/paged.ts'
import { tallyBytes } from './encoding/pages.ts'
import { amountsIn, type Edit } from './rule/addition.ts'
import { leavesOf } from './rule/changes.ts'
import { removedKeys } from './rule/removals.ts'
import { wayTo } from './rule/tree.ts'
import { countedKeys } from './rule/writes.ts'

/** The most fields that local writes may change since the whole write, and the most bytes besides rows. */
export const MAX_CHANGED_FIELDS = 1024
const MAX_MERGE_METADATA_BYTES = 256 * 1024

/** The relative cost of a field that has changed since the whole write. Any other costs 1. */
const CHANGED_FIELD_COST = 8

/** A limit that is exceeded, as the arguments of SKERRY_DATA_TOO_COMPLEX. */
export type Excess = readonly [what: string, limit: number]

const TOO_MANY_CHANGES: Excess = ['fields that changed since it was last set', MAX_CHANGED_FIELDS]
const TOO_MANY_BYTES: Excess = [
  'bytes of additions since its numbers were last set',
  MAX_MERGE_METADATA_BYTES,
]

/** The room that an entry has for further changes of its fields. */
export class Room {
  readonly #version: Version
  /** The changed fields that the entry has. Removed ones have a bound of their own. */
  readonly #keys: Set<string>

  constructor(version: Version) {
    this.#version = version
    this.#keys = new Set(this.#version.fields.keys())
    for (const key of removedKeys(this.#version)) this.#keys.delete(key)
  }

  get hasCounts(): boolean {
    return countedKeys(this.#version).length > 0
  }

  get hasNestedCounts(): boolean {
    return countedKeys(this.#version).some((key) => wayTo(key).length > 1)
  }

  /** Check the size before building the keys, which can be huge: each repeats the names of its parent fields. */
  excessOf(edit: Edit): Excess | undefined {
    // Measure first, since each key repeats the names around it.
    if (keyCharacters(edit) > MAX_MERGE_METADATA_BYTES) return TOO_MANY_BYTES
    const [keys, fresh] = [[...this.#keys], this.#newKeys(edit)]
    if (fresh.length > 0 && keys.length + fresh.length > MAX_CHANGED_FIELDS) return TOO_MANY_CHANGES
    // Setting a recorded field is always allowed, since that removes its additions.
    const grows = fresh.length > 0 || leavesOf(edit).some(([, amount]) => amount !== undefined)
    const bytes = [...keys, ...fresh].reduce(
      (sum, key) => sum + key.length,
      tallyBytes(this.#version.pages),
    )
    return grows && bytes > MAX_MERGE_METADATA_BYTES ? TOO_MANY_BYTES : undefined
  }

  /** Weighs the fields that are recorded after an edit, for the limit of a batch. */
  costOf(edit: Edit): number {
    const removed = this.#version.fields.size - this.#keys.size
    return removed + CHANGED_FIELD_COST * (this.#keys.size + this.#newKeys(edit).length)
  }

  #newKeys(edit: Edit): string[] {
    return leavesOf(edit).flatMap(([key]) => (this.#keys.has(key) ? [] : key))
  }
}

/**
 * Parses an addition, and checks that a ledger has room for its fields.
 * @throws SKERRY_PATCH_INVALID, SKERRY_DATA_TOO_COMPLEX
 */
export function checkedAmounts(data: string): Edit {
  const amounts = amountsIn(data)
  if (keyCharacters(amounts) <= MAX_MERGE_METADATA_BYTES) return amounts
  throw skerryError('DATA_TOO_COMPLEX', ...TOO_MANY_BYTES)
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
