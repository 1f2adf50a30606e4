import { runThrough } from '../../core/backlog.ts'
import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { isEqual } from '../../core/isolated.ts'
import { isSameJson, jsonKind, fieldsIn } from '../../core/json.ts'
import { isRecord } from '../../core/value.ts'
import type { ReadFilter } from '../rules/read-filter.ts'
import { valueAt } from '../rules/violation.ts'
import { readPointersIn } from './operations.ts'

/**
 * Refuses a JSON Patch that copies, moves or tests a value which read filters hide or change. An array counts as one
 * value, since an earlier operation may have shifted its elements.
 * @throws SKERRY_PATCH_INVALID
 */
export function assertReadsShown(
  patch: string,
  stored: Entry,
  filter: ReadFilter | undefined,
): void {
  const reads = filter ? readPointersIn(patch) : []
  if (reads.length === 0) return
  const root = new Pair(stored.data!, runThrough(filter!.showAll([stored]))[0]?.data ?? undefined)
  for (const { at, pointer, names } of reads) {
    const pair = names.reduce((outer, name) => outer.child(name), root)
    if (pair.isSame) continue
    // A hidden field answers like a missing one.
    const why = pair.isHidden ? 'nothing is at' : 'a read filter hides or changes a part of'
    throw skerryError('PATCH_INVALID', `operation ${at}: ${why} '${pointer}'`)
  }
}

/**
 * Hides the elements of each array that the caller does not see as it is stored. Otherwise the refusal of a patch over
 * that array would test guesses of its elements.
 */
export function maskHiddenArrays(stored: unknown, shown: unknown): unknown {
  if (Array.isArray(stored)) return stored.length === 0 || isEqual(stored, shown) ? stored : [{}]
  if (!isRecord(stored)) return stored
  return Object.fromEntries(
    Object.entries(stored).map(([name, value]) => [
      name,
      maskHiddenArrays(value, valueAt(shown, [name])),
    ]),
  )
}

/** A value as it is stored and as it is shown. Each is parsed and compared once, however many operations read it. */
class Pair {
  readonly #stored: string | undefined
  readonly #shown: string | undefined
  readonly #children = new Map<string, Pair>()
  #fields: ReadonlyMap<string, string>[] | undefined
  #isSame: boolean | undefined

  constructor(stored: string | undefined, shown: string | undefined) {
    this.#stored = stored
    this.#shown = shown
  }

  get isHidden(): boolean {
    return this.#shown === undefined
  }

  get isSame(): boolean {
    const [stored, shown] = [this.#stored, this.#shown]
    return (this.#isSame ??= stored && shown ? isSameJson(stored, shown) : stored === shown)
  }

  /** Returns the pair of a field; this pair itself unless both values are objects. */
  child(name: string): Pair {
    const texts = [this.#stored, this.#shown]
    if (texts.some((text) => text === undefined || jsonKind(text) !== 'object')) return this
    const [stored, shown] = (this.#fields ??= texts.map((text) => fieldsIn(text!)))
    if (!this.#children.has(name))
      this.#children.set(name, new Pair(stored!.get(name), shown!.get(name)))
    return this.#children.get(name)!
  }
}
