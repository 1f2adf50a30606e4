import { isEqual } from '../../core/isolated.ts'
import { elementsIn, fieldsIn, joinFields } from '../../core/json.ts'
import { keyOf, type Step } from '../../core/merge/merge.ts'
import { CHECKSUM_PREFIX } from '../../core/migration.ts'
import { isObject, isRecord } from '../../core/value.ts'
import { pairElements } from './pair-elements.ts'

// A Standard Schema converts the whole entry at each write. Only the effects of that write may be stored: otherwise a
// transform would be applied twice, a default would overrule an edit that is still on a device, and a field from before
// the schema would be lost.

export type Field = readonly (string | number)[]

/** One value before and after a schema has converted it, as parsed JSON. Undefined stands for a missing value. */
export interface Converted {
  readonly input: unknown
  readonly output: unknown
  /** The output before it became JSON. */
  readonly raw?: unknown
  /** True if the schema has turned this field into undefined, as for an empty input of a form. */
  readonly isCleared?: boolean
}

export interface OutputOptions {
  /** True if the write changes only some fields of the entry. */
  readonly isPatch?: boolean | undefined
  /** The path's migration, whose fields need no declaration. */
  readonly steps?: readonly Step[] | undefined
}

export const MISSING: Converted = { input: undefined, output: undefined }

/** Applies the output of a schema to the JSON text of a write. Unchanged parts keep their text, and so their digits. */
export class OutputPrinter {
  /** The fields that the write changes, and that the schema drops. */
  readonly dropped: Field[] = []
  readonly #isPatch: boolean
  readonly #migrated: ReadonlySet<string | undefined>

  constructor({ isPatch = false, steps = [] }: OutputOptions) {
    this.#isPatch = isPatch
    this.#migrated = new Set(steps.flatMap(({ from, to }) => [from, to]))
  }

  /**
   * @param text the JSON of `written.input`
   * @param stored the value that the write replaces; its `output` is undefined if the entry breaks the schema
   */
  print(
    text: string | undefined,
    written: Converted,
    stored: Converted,
    field: Field = [],
  ): string | undefined {
    const { input, output } = written
    if (isEqual(input, output)) return text
    if (isRecord(input) && isRecord(output)) return this.#printFields(text!, written, stored, field)
    if (typeof written.raw === 'bigint' && Number(written.raw) === input) return text
    const isUnchanged = isEqual(input, stored.input)
    if (output === undefined) {
      if (isUnchanged) return text
      if (written.isCleared) return undefined
      if (!this.#isOfMigration(field, input)) this.dropped.push(field)
      return text
    }
    // If the schema left the stored value alone, it now computes another one from the fields that have changed.
    const isComputed = stored.output !== undefined && isEqual(stored.input, stored.output)
    // An array is written as a whole, so a default within it overrules no other edit.
    const addsDefault = !this.#isPatch || field.some((name) => typeof name === 'number')
    if (isUnchanged && !isComputed && (text !== undefined || !addsDefault)) return text
    if (Array.isArray(input) && Array.isArray(output))
      return this.#printElements(text!, written, stored, field)
    // The schema has seen a long integer rounded.
    const isDigits = typeof input === 'number' && output === String(input) && /^-?\d+$/.test(text!)
    return JSON.stringify(isDigits ? text : output)
  }

  #printFields(text: string, written: Converted, stored: Converted, outer: Field): string {
    const fields = fieldsIn(text)
    let isChanged = false
    for (const name of new Set([...fields.keys(), ...Object.keys(written.output as object)])) {
      const own = fields.get(name)
      const printed = this.print(own, pick(written, name), pick(stored, name), [...outer, name])
      if (printed === own) continue
      if (printed === undefined) fields.delete(name)
      else fields.set(name, printed)
      isChanged = true
    }
    return isChanged ? joinFields(fields) : text
  }

  #printElements(text: string, written: Converted, stored: Converted, outer: Field): string {
    const olds: unknown[] = Array.isArray(stored.input) ? stored.input : []
    const places = new Map(olds.map((old, at) => [JSON.stringify(old), at]))
    const texts = elementsIn(text)
    const findStored = ({ input, output }: Converted, at: number): Converted => {
      const place = places.get(JSON.stringify(input))
      if (place === undefined) return olds.length === texts.length ? pick(stored, at) : MISSING
      // The outputs differ if the schema sorts the array.
      return isEqual(pick(stored, place).output, output) ? pick(stored, place) : MISSING
    }
    const sources = pairElements(written.input as unknown[], written.output as unknown[])
    const printed = sources.map((source, at) => {
      const made = pick(written, at)
      if (source === undefined) return JSON.stringify(made.output)
      const element = { ...made, input: pick(written, source).input }
      return this.print(texts[source], element, findStored(element, source), [...outer, source])
    })
    return `[${printed.join()}]`
  }

  /** True for a field of the migration, and for an object that holds nothing else. */
  #isOfMigration(field: Field, value: unknown): boolean {
    const key = joinKey(field)
    if (this.#migrated.has(key) || (field.length === 1 && key.startsWith(CHECKSUM_PREFIX)))
      return true
    return (
      isRecord(value) &&
      [...this.#migrated].some((migrated) => migrated?.startsWith(`${key}\n`)) &&
      Object.keys(value).every((name) => this.#isOfMigration([...field, name], value[name]))
    )
  }
}

/** Returns the key by which merges and migrations name a field. */
export function joinKey(field: readonly PropertyKey[]): string {
  return field.map((name) => keyOf(String(name))).join('\n')
}

function pick({ input, output, raw }: Converted, name: string | number): Converted {
  const read = (outer: unknown) =>
    isObject(outer) && Object.hasOwn(outer, name) ? outer[name] : undefined
  const isCleared = isObject(raw) && Object.hasOwn(raw, name) && raw[name] === undefined
  return { input: read(input), output: read(output), raw: read(raw), isCleared }
}
