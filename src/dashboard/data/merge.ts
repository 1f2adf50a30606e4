import { joinFields } from '../../core/json.ts'
import { compact, fieldsOf, visible } from '../json.ts'

/** A JSON field that differs between two concurrent edits. */
export interface Difference {
  /** The field's dotted name, such as `address.city`; empty for the whole value. */
  readonly name: string
  /** The field's JSON text before either of the two concurrent edits; undefined if the field did not exist. */
  readonly before: string | undefined
  readonly theirs: string | undefined
  readonly mine: string | undefined
  /** Set for a counter that both edits have reset. Its values may be equal even so. */
  readonly isReset?: true
}

/** The result of a three-way comparison. */
export interface Comparison {
  readonly differences: readonly Difference[]
  /** The JSON text with both edits merged; undefined until the user has resolved every conflicting field. */
  readonly both: string | undefined
}

export type Choice = 'theirs' | 'mine'

/** True if both concurrent edits changed the JSON field. */
export function isContested({ before, theirs, mine, isReset }: Difference): boolean {
  return isReset ?? (before !== theirs && before !== mine)
}

export interface CompareOptions {
  /** The side to keep of each conflicting field, by name. */
  readonly choices?: ReadonlyMap<string, Choice>
  /** The counters that both edits have reset. */
  readonly resets?: readonly (readonly string[])[]
}

/**
 * Compares two edits of a JSON text with their common base, field by field. Arrays are compared whole.
 * @param before the base; undefined if the path was empty
 */
export function compare(
  before: string | undefined,
  theirs: string,
  mine: string,
  { choices = new Map(), resets = [] }: CompareOptions = {},
): Comparison {
  const merging = new Merging(
    choices,
    resets.map((names) => names.join('.')),
  )
  const [first, second] = [compact(theirs), compact(mine)]
  const merged = merging.merge(
    '',
    before === undefined ? undefined : compact(before),
    first,
    second,
  )
  return { differences: merging.differences, both: merging.isUndecided ? undefined : merged }
}

class Merging {
  readonly differences: Difference[] = []
  isUndecided = false
  readonly #choices: ReadonlyMap<string, Choice>
  readonly #resets: readonly string[]

  constructor(choices: ReadonlyMap<string, Choice>, resets: readonly string[]) {
    this.#choices = choices
    this.#resets = resets
  }

  /** Three-way merges one JSON value. Values are compared as text, so they must have no extra whitespace. */
  merge(name: string, before?: string, theirs?: string, mine?: string): string | undefined {
    const isWithin = (reset: string) => name === '' || `${reset}.`.startsWith(`${name}.`)
    if (theirs === mine && !this.#resets.some(isWithin)) return theirs
    if (isObject(theirs) && isObject(mine) && (before === undefined || isObject(before))) {
      return this.#fields(name, {
        before: fieldsOf(before ?? '{}'),
        theirs: fieldsOf(theirs),
        mine: fieldsOf(mine),
      })
    }
    const difference: Difference = {
      name,
      before,
      theirs,
      mine,
      ...(this.#resets.includes(name) && { isReset: true }),
    }
    this.differences.push(difference)
    if (!isContested(difference)) return before === theirs ? mine : theirs
    const choice = this.#choices.get(name)
    if (choice === undefined) this.isUndecided = true
    return difference[choice ?? 'theirs']
  }

  #fields(
    name: string,
    { before, theirs, mine }: Record<'before' | 'theirs' | 'mine', Fields>,
  ): string {
    const merged: string[] = []
    for (const field of new Set([...theirs.keys(), ...mine.keys()])) {
      const path = name === '' ? field : `${name}.${field}`
      const value = this.merge(path, before.get(field), theirs.get(field), mine.get(field))
      if (value !== undefined) merged.push(`${JSON.stringify(field)}:${value}`)
    }
    return `{${merged.join()}}`
  }
}

/**
 * Computes the merge patch (RFC 7396) between two JSON texts without white space.
 * @returns undefined if no merge patch can express the change: either text is not an object, or a field becomes null
 */
export function mergePatchOf(before: string, after: string): string | undefined {
  if (!isObject(before) || !isObject(after)) return undefined
  const [old, fresh] = [fieldsOf(before), fieldsOf(after)]
  const fields: string[] = []
  for (const name of changedNames(old, fresh)) {
    const [was, is] = [old.get(name), fresh.get(name)]
    const patch = isObject(is) ? mergePatchOf(isObject(was) ? was : '{}', is) : (is ?? 'null')
    if (is === 'null' || patch === undefined) return undefined
    fields.push(`${JSON.stringify(name)}:${patch}`)
  }
  return `{${fields.join()}}`
}

/**
 * Computes a JSON Patch (RFC 6902) between two JSON texts without white space. Unlike a merge patch, it can set null.
 * @param isTested true makes the patch fail if a field that it changes no longer has its value in `before`
 * @returns undefined unless both are objects
 */
export function jsonPatchOf(before: string, after: string, isTested = false): string | undefined {
  if (!isObject(before) || !isObject(after)) return undefined
  return `[${operationsOf('', isTested, before, after).join()}]`
}

function operationsOf(
  pointer: string,
  isTested: boolean,
  before?: string,
  after?: string,
): string[] {
  const path = JSON.stringify(pointer)
  const test =
    isTested && before !== undefined ? [`{"op":"test","path":${path},"value":${before}}`] : []
  if (after === undefined) return [...test, `{"op":"remove","path":${path}}`]
  if (!isObject(before) || !isObject(after))
    return [...test, `{"op":"add","path":${path},"value":${after}}`]
  const [old, fresh] = [fieldsOf(before), fieldsOf(after)]
  return changedNames(old, fresh).flatMap((name) => {
    const step = name.replaceAll('~', '~0').replaceAll('/', '~1')
    return operationsOf(`${pointer}/${step}`, isTested, old.get(name), fresh.get(name))
  })
}

/** Lists the fields that a patch must contain. The editor's escaping of invisible characters is not a change. */
function changedNames(old: Fields, fresh: Fields): string[] {
  const isChanged = (name: string): boolean =>
    visible(old.get(name) ?? '') !== visible(fresh.get(name) ?? '')
  const names = [...new Set([...old.keys(), ...fresh.keys()])]
  // Send all of a new file's reference. Otherwise a merge could pair its hash with the type of another file.
  return fresh.has('$file') && isChanged('$file') ? names : names.filter(isChanged)
}

/** Reads a nested field of a JSON text without white space; undefined if it is not there. */
export function fieldAt(text: string | undefined, names: readonly string[]): string | undefined {
  return names.reduce(
    (outer, name) => (isObject(outer) ? fieldsOf(outer).get(name) : undefined),
    text,
  )
}

/** Sets or removes a nested field of a JSON text without white space, and makes the objects on the way to it. */
export function withField(
  text: string | undefined,
  names: readonly string[],
  value: string | undefined,
): string {
  const [name, ...rest] = names as [string, ...string[]]
  const fields = fieldsOf(isObject(text) ? text : '{}')
  const inner = rest.length === 0 ? value : withField(fields.get(name), rest, value)
  if (inner === undefined) fields.delete(name)
  else fields.set(name, inner)
  return joinFields(fields)
}

/**
 * Updates the unedited counters to their stored values, so that saving an edit undoes no concurrent addition.
 * @param texts the entry when the edit began, as it is stored now, and as edited
 * @param counts the field path of each counter, unless both sides have reset it
 * @param stocktakes the counters that were typed. They keep their value in `mine`, despite concurrent additions.
 * @returns `before` and `mine` with the stored values of those counters
 */
export function withCurrentCounts(
  texts: Record<'before' | 'theirs' | 'mine', string>,
  counts: readonly (readonly string[])[],
  stocktakes: readonly (readonly string[])[] = [],
): Record<'before' | 'mine', string> {
  let [before, mine] = [compact(texts.before), compact(texts.mine)]
  const theirs = compact(texts.theirs)
  for (const names of counts) {
    const [was, is] = [fieldAt(before, names), fieldAt(theirs, names)]
    const isTyped = includesNames(stocktakes, names)
    if (is === undefined || is === was || (!isTyped && fieldAt(mine, names) !== was)) continue
    before = withField(before, names, is)
    if (!isTyped) mine = withField(mine, names, is)
  }
  return { before, mine }
}

export function includesNames(
  list: readonly (readonly string[])[],
  names: readonly string[],
): boolean {
  return list.some((each) => JSON.stringify(each) === JSON.stringify(names))
}

type Fields = ReadonlyMap<string, string>

function isObject(text: string | undefined): text is string {
  return text?.startsWith('{') === true
}
