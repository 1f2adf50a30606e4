import { skerryError } from '../../core/errors.ts'
import {
  valueEnd,
  jsonKind,
  nameIn,
  nextPart,
  skipSpace,
  stringEnd,
  valueStart,
} from '../../core/json.ts'

// Merges JSON as text, in one pass. Untouched parts are copied verbatim, so numbers keep their exact digits.

/** The deepest nesting of a patch. */
const MAX_MERGE_DEPTH = 64

/** Limits how often a long patch value is applied. It is applied once for each duplicate of its name in the data. */
const [MAX_USES, SHORT_PART] = [4, 32]

/** A parsed value inside a merge patch. */
interface Patch {
  /** The JSON text of this part of the merge patch. */
  readonly text: string
  /** The fields of an object; undefined for other values, and for objects nested beyond the depth limit. */
  readonly fields: ReadonlyMap<string, Patch> | undefined
  uses: number
}

/** The result of patching one JSON value: its new `text`, if any, and the offset `end` where the old value ends. */
interface Merged<Text = string | undefined> {
  readonly text: Text
  readonly end: number
}

/** Merges a patch into the JSON value that begins at offset `at` of the text `data`. */
type Merge = (data: string, at: number, patch: Patch, pointer: string) => Merged

/**
 * Deep-merges the JSON object `patch` into `data`. Objects are merged field by field. An array is patched by an object
 * with array indexes as keys. Any other value replaces the old one. Null is an ordinary value and removes nothing.
 *
 * This matches PATCH in the Go library ooo, except that a type mismatch is refused instead of ignored.
 * @param data valid JSON
 * @param patch valid JSON
 * @throws SKERRY_PATCH_INVALID
 */
export function mergeData(data: string, patch: string): string {
  if (jsonKind(patch) !== 'object') throw invalid('the body must be an object')
  const kind = jsonKind(data)
  if (kind !== 'object' && kind !== 'array') {
    throw invalid(`an object can't be merged into the ${kind} at ''`)
  }
  return mergeValue(data, skipSpace(data, 0), readPatch(patch), '').text!
}

function mergeValue(data: string, at: number, patch: Patch, pointer: string): Merged {
  const kind = jsonKind(data, at)
  if (jsonKind(patch.text) === 'object') {
    if (kind === 'object') return mergeFields(data, at, patch, { pointer, merge: mergeValue })
    if (kind === 'array') return mergeElements(data, at, patch, pointer)
  }
  if (kind === 'object') throw invalid(`only an object can be merged into '${pointer}'`)
  return { text: patch.text, end: valueEnd(data, at) }
}

/**
 * Applies a JSON Merge Patch (RFC 7396). Objects merge recursively, null removes a field, and arrays are replaced
 * whole. A non-object patch replaces the data.
 * @param data valid JSON
 * @param patch valid JSON
 * @throws SKERRY_PATCH_INVALID if the patch is nested too deeply
 */
export function applyMergePatch(data: string, patch: string): string {
  if (jsonKind(patch) !== 'object') return patch
  return replaceValue(data, skipSpace(data, 0), readPatch(patch), '').text!
}

function replaceValue(data: string, at: number, patch: Patch, pointer: string): Merged {
  if (jsonKind(patch.text) !== 'object' || jsonKind(data, at) !== 'object') {
    return { text: withoutNulls(patch), end: valueEnd(data, at) }
  }
  return mergeFields(data, at, patch, { pointer, merge: replaceValue, dropsNulls: true })
}

/** Returns a merge patch's JSON with its null fields removed, for adding it as a new value; undefined for null. */
function withoutNulls(patch: Patch): string | undefined {
  const kind = jsonKind(patch.text)
  if (kind === 'null') return undefined
  if (kind !== 'object') return patch.text
  const fields = new ListBuilder()
  addFields(fields, fieldsOf(patch), true)
  return `{${fields.text}}`
}

function addFields(
  fields: ListBuilder,
  added: Iterable<[string, Patch]>,
  dropsNulls: boolean,
  merged?: ReadonlySet<string>,
): void {
  for (const [name, value] of added) {
    if (merged?.has(name)) continue
    fields.addNamed(name, dropsNulls ? withoutNulls(value) : value.text)
  }
}

interface Place {
  readonly pointer: string
  readonly merge: Merge
  /** True to strip null fields from the values that a patch adds, as JSON Merge Patch (RFC 7396) does. */
  readonly dropsNulls?: boolean
}

function mergeFields(
  data: string,
  start: number,
  patch: Patch,
  { pointer, merge, dropsNulls = false }: Place,
): Merged<string> {
  const changes = fieldsOf(patch)
  const merged = new Set<string>()
  const fields = new ListBuilder(data)
  let at = skipSpace(data, start + 1)
  while (data[at] !== '}') {
    const nameEnd = stringEnd(data, at)
    const name = nameIn(data, at, nameEnd)
    const valueAt = valueStart(data, nameEnd)
    const change = changes.get(name)
    let end: number
    if (change === undefined) {
      end = valueEnd(data, valueAt)
      fields.keep(at, end)
    } else {
      if (++change.uses > MAX_USES && change.text.length > SHORT_PART) {
        throw invalid(`the data has '${pointer}/${name}' more than ${MAX_USES} times`)
      }
      const value = merge(data, valueAt, change, `${pointer}/${name}`)
      ;({ end } = value)
      merged.add(name)
      fields.addNamed(name, value.text)
    }
    at = nextPart(data, end)
  }
  if (merged.size < changes.size) addFields(fields, changes, dropsNulls, merged)
  return { text: `{${fields.text}}`, end: at + 1 }
}

function mergeElements(data: string, start: number, patch: Patch, pointer: string): Merged<string> {
  const changes = fieldsOf(patch)
  const elements = new ListBuilder(data)
  let merged = 0
  let index = 0
  let at = skipSpace(data, start + 1)
  while (data[at] !== ']') {
    const change = changes.get(String(index))
    let end: number
    if (change === undefined) {
      end = valueEnd(data, at)
      elements.keep(at, end)
    } else {
      const value = mergeValue(data, at, change, `${pointer}/${index}`)
      ;({ end } = value)
      merged++
      elements.add(value.text!)
    }
    index++
    at = nextPart(data, end)
  }
  if (merged < changes.size) {
    const name = [...changes.keys()].find((each) => !INDEX.test(each) || Number(each) >= index)!
    throw invalid(`the array at '${pointer}' has no element '${name}'`)
  }
  return { text: `[${elements.text}]`, end: at + 1 }
}

const INDEX = /^(0|[1-9]\d{0,8})$/

/** Builds the comma-separated items of a JSON array or object, from slices of the original JSON and new text. */
class ListBuilder {
  readonly #data: string
  #text = ''
  #from = 0
  #to = 0

  constructor(data = '') {
    this.#data = data
  }

  get text(): string {
    this.#flush()
    return this.#text
  }

  /** Copies a range of the original JSON text to the output. Consecutive ranges are copied as one. */
  keep(from: number, to: number): void {
    if (this.#to === 0) this.#from = from
    this.#to = to
  }

  add(text: string): void {
    this.#flush()
    // Concatenation builds a rope, so the text is copied only once at any depth.
    this.#text += this.#text === '' ? text : `,${text}`
  }

  addNamed(name: string, value: string | undefined): void {
    // A removed field ends the stretch too, or it would be copied with its neighbours.
    if (value === undefined) this.#flush()
    else this.add(`${JSON.stringify(name)}:${value}`)
  }

  #flush(): void {
    const to = this.#to
    this.#to = 0
    if (to > 0) this.add(this.#data.slice(this.#from, to))
  }
}

function readPatch(text: string): Patch {
  return patchAt(text, skipSpace(text, 0), 0).patch
}

function patchAt(text: string, start: number, depth: number): { patch: Patch; end: number } {
  if (text[start] !== '{' || depth === MAX_MERGE_DEPTH) {
    const end = valueEnd(text, start)
    return { patch: { text: text.slice(start, end), fields: undefined, uses: 0 }, end }
  }
  const fields = new Map<string, Patch>()
  let at = skipSpace(text, start + 1)
  while (text[at] !== '}') {
    const nameEnd = stringEnd(text, at)
    const valueAt = valueStart(text, nameEnd)
    const { patch, end } = patchAt(text, valueAt, depth + 1)
    fields.set(nameIn(text, at, nameEnd), patch)
    at = nextPart(text, end)
  }
  return { patch: { text: text.slice(start, at + 1), fields, uses: 0 }, end: at + 1 }
}

function fieldsOf({ fields }: Patch): ReadonlyMap<string, Patch> {
  if (fields === undefined) throw invalid(`it reaches deeper than ${MAX_MERGE_DEPTH} levels`)
  return fields
}

function invalid(why: string): Error {
  return skerryError('PATCH_INVALID', why)
}
