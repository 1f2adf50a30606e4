import { CommaList } from '../comma-list.ts'
import type { Entry } from '../entry.ts'
import { nextPart, skipSpace, stringEnd, valueEnd, valueStart } from '../json.ts'
import { COMPOSITE, type Fields, type Key, keyJson, type WholeValue } from './key.ts'
import { canonical } from './canonical.ts'
import { type Envelope, isSet, namesOf, ownKey } from './field-name.ts'
import { setJson } from './sets.ts'
import { keyOfField, ParsedValue, stringAt } from './whole.ts'

/** The length from which searching data for a name is faster than stepping over its fields. */
const SEARCHED_FROM = 1024

/** A field to look up. The lookup fills in all but `asSet` and `names`, which leads to it, as in `['address', 'city']`. */
interface Wanted {
  readonly names: readonly string[]
  readonly asSet: boolean
  json: string | undefined
  /** True if an array lies on the way. `json` is then an array of the values that its objects have. */
  isInArray: boolean
}

interface Found extends Omit<Wanted, 'names' | 'asSet'> {
  readonly key: Key
  whole: WholeValue | undefined
}

/** Returns a cached lookup of an entry's JSON fields by name. It reads raw text, so big integers stay exact. */
export function fieldsOf(entry: Envelope & Pick<Entry, 'data'>): Fields {
  const found = new Map<string, Found>()
  const find = (field: string, all: readonly string[] = [field]): Found => {
    const isCanonical = all.every((each) => canonical(each) === each)
    const distinct = isCanonical ? all : [...new Set(all.map(canonical))]
    const missing = found.size === 0 ? distinct : distinct.filter((each) => !found.has(each))
    const wanted = missing.map((each) => wantedAt(namesOf(each), isSet(each)))
    cutOut(entry.data!, skipSpace(entry.data!, 0), wanted, 0)
    wanted.forEach(({ json, isInArray }, at) =>
      found.set(missing[at]!, { json, isInArray, key: keyOfField(json), whole: undefined }),
    )
    return found.get(canonical(field))!
  }
  const fields: Fields = (field, all) =>
    ownKey(entry, field) ?? (found.get(canonical(field)) ?? find(field, all)).key
  fields.whole = (field) => {
    const own = ownKey(entry, field)
    if (own !== undefined) return new ParsedValue(keyJson(own), false)
    const value = found.get(canonical(field)) ?? find(field)
    return (value.whole ??= new ParsedValue(value.json, value.isInArray))
  }
  return fields
}

/** Returns the distinct values of a field inside an array of objects, such as `lines.sku`; otherwise undefined. */
export function keysInArrays(fields: Fields, field: string): ReadonlySet<Key> | undefined {
  const whole = fields(field) === COMPOSITE ? fields.whole?.(field) : undefined
  return whole?.isInArray ? whole.elements : undefined
}

/** Lists the values that a condition on a field is tested with: its own, or each of those inside arrays. */
export function keysAt(fields: Fields, field: string): Key[] {
  return [...(keysInArrays(fields, field) ?? [fields(field)])]
}

function wantedAt(names: readonly string[], asSet: boolean): Wanted {
  return { names, asSet, json: undefined, isInArray: false }
}

function forget(wanted: Wanted): void {
  wanted.json = undefined
  wanted.isInArray = false
}

/** Cuts a field out of a JSON text without parsing the other fields. Of two fields with one name, the last counts. */
export function fieldJson(
  data: string,
  names: readonly string[],
  asSet = false,
): string | undefined {
  const wanted = wantedAt(names, asSet)
  cutOut(data, skipSpace(data, 0), [wanted], 0)
  return wanted.json
}

/**
 * Finds all wanted fields in one pass over the value at `start`. Below the top level, returns where the value ends.
 * A field with other wanted ones inside gets its objects as `{}`, so that no part of the data is kept and read twice.
 */
function cutOut(data: string, start: number, wanted: readonly Wanted[], depth: number): number {
  if (data[start] === '[' && depth > 0) return gather(data, start, wanted, depth)
  if (data[start] !== '{') return depth === 0 ? start : valueEnd(data, start)
  const isSearched = depth === 0 && wanted.length === 1 && data.length >= SEARCHED_FROM
  const last = isSearched ? lastPlaceOf(data, wanted[0]!.names[0]!) : Infinity
  let at = skipSpace(data, start + 1)
  while (data[at] === '"' && at <= last) {
    const nameEnd = stringEnd(data, at)
    const name = stringAt(data, at, nameEnd)
    const from = valueStart(data, nameEnd)
    let met: Wanted[] | undefined
    for (const each of wanted) if (each.names[depth] === name) (met ??= []).push(each)
    if (met) for (const each of met) forget(each)
    const end = met ? cutOut(data, from, met, depth + 1) : valueEnd(data, from)
    if (met)
      for (const each of met) {
        if (each.names.length !== depth + 1) continue
        if (each.asSet && data[from] === '{') each.json = setJson(data, from)
        else each.json ??= met.length > 1 && data[from] === '{' ? '{}' : data.slice(from, end)
      }
    at = nextPart(data, end)
  }
  return at + 1
}

/** Collects the wanted fields of each object in the array at `start`, and returns where the array ends. */
function gather(data: string, start: number, wanted: readonly Wanted[], depth: number): number {
  const inner = wanted.filter(({ names }) => names.length > depth)
  if (inner.length === 0) return valueEnd(data, start)
  const lists = new Map<Wanted, CommaList>()
  const outer = wanted.find(({ names }) => names.length === depth)
  const elements = outer && new CommaList()
  let at = skipSpace(data, start + 1)
  while (at < data.length && data[at] !== ']') {
    const hasFields = data[at] === '{' && data[skipSpace(data, at + 1)] !== '}'
    const end = hasFields ? cutOut(data, at, inner, depth) : valueEnd(data, at)
    elements?.add(hasFields ? '{}' : data.slice(at, end))
    for (const each of hasFields ? inner : []) {
      if (each.json === undefined) continue
      const list = lists.get(each) ?? lists.set(each, new CommaList()).get(each)!
      // An array gives its elements, so that `lines.tags` is one list of tags.
      const values = each.json[0] === '[' ? each.json.slice(1, -1).trim() : each.json
      if (values !== '') list.add(values)
      forget(each)
    }
    at = Math.max(at + 1, nextPart(data, end))
  }
  if (outer) outer.json = `[${elements!.text}]`
  for (const [each, { text }] of lists) Object.assign(each, { json: `[${text}]`, isInArray: true })
  return at + 1
}

/** Returns the last offset at which the name may occur. A text search is far faster than a walk over all fields. */
function lastPlaceOf(data: string, name: string): number {
  // Give up if the name could be written with JSON escapes. For a plain name, that takes an escaped ASCII code.
  if (data.includes('\\') && (/[^\w-]/.test(name) || /\\u00[2-7]/.test(data))) return Infinity
  let last = -1
  for (let at = 0; (at = data.indexOf(`${name}"`, at + 1)) !== -1;) last = at
  return last
}
