import { runThrough } from '../../core/backlog.ts'
import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { isEqual } from '../../core/isolated.ts'
import { isSameJson, jsonKind, fieldsIn } from '../../core/json.ts'
import { isObject, isRecord } from '../../core/value.ts'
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

/** True if read filters hide or change a part of the stored data. Fields that they add don't count. */
export function hasHiddenParts(stored: string, shown: string): boolean {
  return stored !== shown && hides(JSON.parse(stored), JSON.parse(shown))
}

function hides(stored: unknown, shown: unknown): boolean {
  if (!isObject(stored) || !isObject(shown)) return stored !== shown
  return Object.keys(stored).some((name) => hides(stored[name], valueAt(shown, [name])))
}

/** True if `sent`, as a copy of `shown`, has no value of its own for a part that read filters hide or change. */
export function omitsHidden(stored: unknown, shown: unknown, sent: unknown): boolean {
  if (!isObject(stored) || !isObject(shown))
    return !isEqual(stored, shown) && (sent === undefined || isEqual(sent, shown))
  if (!isObject(sent)) return false
  return Object.keys(stored).some((name) =>
    omitsHidden(stored[name], valueAt(shown, [name]), valueAt(sent, [name])),
  )
}

/** Prints where read filters hide or change data, and what they show there. {@link omitsHidden} depends only on that. */
export function printHiddenParts(stored: unknown, shown: unknown): string {
  if (!isObject(stored) || !isObject(shown))
    return isEqual(stored, shown) ? '' : `=${JSON.stringify(shown)}`
  const printField = (name: string): string => {
    const parts = printHiddenParts(stored[name], valueAt(shown, [name]))
    return parts && `${JSON.stringify(name)}(${parts})`
  }
  return Object.keys(stored).map(printField).join('')
}

/**
 * True if a moved entry would show more than its caller has sent of a value that the move has carried along.
 * @param kept the data `sent` with those values
 * @param shown undefined if a filter hides the whole entry, which it may show after the next write
 */
export function revealsCarried(sent: string, kept: string, shown: string | undefined): boolean {
  if (isSameJson(sent, kept)) return false
  return shown === undefined || reveals(JSON.parse(sent), JSON.parse(kept), JSON.parse(shown))
}

function reveals(sent: unknown, kept: unknown, shown: unknown): boolean {
  if (shown === undefined || isEqual(kept, sent) || isEqual(shown, sent)) return false
  if (!isRecord(kept) || !isRecord(shown)) return true
  return Object.keys(kept).some((name) =>
    reveals(valueAt(sent, [name]), kept[name], valueAt(shown, [name])),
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
