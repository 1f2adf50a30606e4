import { SkerryError, skerryError } from '../../core/errors.ts'
import { isEqual } from '../../core/isolated.ts'
import { keysOf } from '../../core/issues.ts'
import { fieldsIn, isSameJson, joinFields, jsonKind } from '../../core/json.ts'
import { FieldTree } from '../../core/merge/merge.ts'
import { isHiddenName } from '../../core/query/hidden.ts'
import { isObject, isRecord } from '../../core/value.ts'
import { joinKey } from '../rules/output.ts'
import { findViolation } from '../rules/violation.ts'

// A caller who writes back what read filters have shown does not mean to erase what they hide or mask.

/** The JSON texts of one value; undefined where it is missing. */
interface Texts {
  readonly stored: string | undefined
  readonly shown: string | undefined
  /** The value that the write would leave. */
  readonly written: string | undefined
  /** The stored value at the time of the write. Later additions to a counter go on top of a late write. */
  readonly former: string | undefined
}

/** The fields of such texts, if all are objects. */
type SplitTexts = Readonly<Record<keyof Texts, Map<string, string>>>

export interface MaskedWrite {
  readonly path: string
  /** A patch can remove a hidden field, since it has to name it. */
  readonly isPatch: boolean
  /** Applies the read filters to other data of the entry. */
  readonly show: (data: string) => string | undefined
  /** Applies the write filter. */
  readonly filter: (data: string) => string
  /** Throws if the write filter or the schema refuses the data. */
  readonly check: (data: string) => void
}

type Field = readonly string[]

/** A field of a set that read filters show, although it is not stored: a computed value, or a default. */
interface Added {
  readonly field: Field
  readonly written: string
  /** True if the set has the value that is shown. */
  readonly isRepeated: boolean
}

/**
 * Returns the data of a set with the stored fields that it omits and permissions hide, as if its caller had read them
 * and sent them back.
 */
export function restoreOmitted(entry: Texts, hidden: readonly string[]): string {
  const { stored, shown = stored, written } = entry
  const texts = { ...entry, shown }
  if (hidden.length === 0 || !areAll('object', texts)) return written!
  const fields = split(texts)
  const { size } = fields.written
  for (const name of fields.stored.keys()) {
    if (!isHiddenName(hidden, name) || fields.written.has(name)) continue
    const field = pick(fields, name)
    const read = isSame(field.stored, field.shown) ? field.former : field.shown
    if (read !== undefined) fields.written.set(name, read)
  }
  return fields.written.size > size ? joinFields(fields.written) : written!
}

/**
 * Returns the data of a set or a merge patch, with the stored value wherever it repeats what read filters show.
 * @throws SKERRY_FILTER_REFUSED if it changes an array with hidden parts
 */
export function keepHidden(write: MaskedWrite, entry: Texts): string {
  const masked: Field[] = []
  const added: Added[] = []
  function keep(texts: Texts, field: Field): string | undefined {
    const { stored, shown, written, former } = texts
    const isPlain = written === stored || written === undefined || stored === undefined
    if ((write.isPatch && isPlain) || isSame(stored, shown)) return written
    if (areAll('object', texts)) {
      const fields = split(texts)
      const kept = new Map<string, string>()
      for (const name of new Set([...fields.written.keys(), ...fields.stored.keys()])) {
        const text = keep(pick(fields, name), [...field, name])
        if (text !== undefined) kept.set(name, text)
      }
      return joinFields(kept)
    }
    const isRepeated = isSame(shown, written)
    if (stored === undefined && written !== undefined) added.push({ field, written, isRepeated })
    if (!isRepeated) {
      assertArrayKept(write.path, texts, field)
      return written
    }
    if (!isPlain) masked.push(field)
    return former
  }
  const kept = settleAdded(write, added, keep(entry, [])!)
  return masked.length > 0 ? resendEncoded(write, masked, kept, entry.written!) : kept
}

/**
 * Puts back a repeated field that the rules demand, such as a default for older entries. Leaves out a changed one that
 * the schema does not declare, such as a total that the caller has read before its last write.
 */
function settleAdded(write: MaskedWrite, added: readonly Added[], kept: string): string {
  if (added.length === 0) return kept
  const blamed = findBlamed(write, added, kept)
  if (blamed.length === 0) return kept
  const result = new FieldTree(kept)
  for (const { field, written, isRepeated } of blamed)
    result.set(joinKey(field), isRepeated ? written : undefined)
  const others = added.filter((each) => !blamed.includes(each))
  return settleAdded(write, others, result.text)
}

function findBlamed(write: MaskedWrite, added: readonly Added[], kept: string): Added[] {
  try {
    write.check(kept)
    return []
  } catch (error) {
    // If the write is still refused, the caller learns of it when the rules run on the result.
    if (!(error instanceof SkerryError)) throw error
    const violation = findViolation(error)
    if (violation === undefined) return added.filter(({ isRepeated }) => isRepeated)
    const keys = new Set(violation.issues().map(({ path }) => joinKey(keysOf(path))))
    return added.filter(
      ({ field, isRepeated }) => (isRepeated || violation.isOfDropped) && keys.has(joinKey(field)),
    )
  }
}

/** A write filter that encodes a value for the read filter to decode must not get the stored value, but the caller's. */
function resendEncoded(write: MaskedWrite, masked: Field[], kept: string, written: string): string {
  const filtered = write.filter(kept)
  if (filtered === kept) return kept
  const shown = write.show(filtered) ?? written
  if (masked[0]!.length === 0) return isSame(shown, written) ? kept : written
  if (jsonKind(filtered) !== 'object' || jsonKind(shown) !== 'object') return kept
  const result = new FieldTree(kept)
  const filteredFields = new FieldTree(filtered)
  const shownFields = new FieldTree(shown)
  const writtenFields = new FieldTree(written)
  for (const field of masked) {
    const key = joinKey(field)
    const sent = writtenFields.get(key)
    if (!isSame(filteredFields.get(key), result.get(key)) && !isSame(shownFields.get(key), sent))
      result.set(key, sent)
  }
  return result.text
}

/** Elements have no identity, so hidden parts can't be moved into another array. The caller has to send them. */
function assertArrayKept(path: string, texts: Texts, field: readonly string[]): void {
  if (!areAll('array', texts) || isSame(texts.stored, texts.written)) return
  const parse = (text: string | undefined) => JSON.parse(text!) as unknown[]
  if (!losesHidden(parse(texts.stored), parse(texts.shown), parse(texts.written))) return
  const name = field.length > 0 ? `'${field.join('.')}'` : 'the entry'
  const why = `it hides parts of the array ${name}, which this write would erase; change its elements by a JSON Patch, or remove it by a patch first`
  throw skerryError('FILTER_REFUSED', 'read', path, why)
}

/** False if each written element has its own value for each hidden field, as a backend's write has. */
function losesHidden(stored: unknown[], shown: unknown[], written: unknown[]): boolean {
  const visible = new Set(shown.map((element) => JSON.stringify(element)))
  if (stored.every((element) => visible.has(JSON.stringify(element)))) return false
  if (stored.length !== shown.length) return true
  /** Each hidden field, with the values that are shown in its place. */
  const masks = new Map<string, Set<string | undefined>>()
  for (const [at, element] of stored.entries()) {
    for (const field of listHidden(element, shown[at], [])) {
      const mask = readField(shown[at], field)
      if (isObject(mask)) return true
      const key = JSON.stringify(field)
      masks.getOrInsertComputed(key, () => new Set([undefined])).add(JSON.stringify(mask))
    }
  }
  return [...masks].some(([key, values]) => {
    const field = JSON.parse(key) as string[]
    return written.some((element) => values.has(JSON.stringify(readField(element, field))))
  })
}

function listHidden(stored: unknown, shown: unknown, field: string[]): string[][] {
  if (!isRecord(stored) || !isRecord(shown)) return isEqual(stored, shown) ? [] : [field]
  return Object.keys(stored).flatMap((name) =>
    listHidden(stored[name], readField(shown, [name]), [...field, name]),
  )
}

function readField(value: unknown, field: readonly string[]): unknown {
  return field.reduce(
    (outer, name) => (isRecord(outer) && Object.hasOwn(outer, name) ? outer[name] : undefined),
    value,
  )
}

function split(texts: Texts): SplitTexts {
  const stored = fieldsIn(texts.stored!)
  return {
    stored,
    shown: texts.shown === texts.stored ? stored : fieldsIn(texts.shown!),
    written: fieldsIn(texts.written!),
    former: texts.former === texts.stored ? stored : fieldsIn(texts.former!),
  }
}

function pick({ stored, shown, written, former }: SplitTexts, name: string): Texts {
  return {
    stored: stored.get(name),
    shown: shown.get(name),
    written: written.get(name),
    former: former.get(name),
  }
}

function areAll(kind: 'object' | 'array', { stored, shown, written }: Texts): boolean {
  return [stored, shown, written].every((text) => text !== undefined && jsonKind(text) === kind)
}

function isSame(a: string | undefined, b: string | undefined): boolean {
  return a === undefined || b === undefined ? a === b : isSameJson(a, b)
}
