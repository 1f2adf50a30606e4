import { compact, membersOf } from '../json.ts'

/** A JSON field that differs between two concurrent edits. */
export interface Difference {
  /** The field's dotted name, such as `address.city`; empty for the whole value. */
  readonly name: string
  /** The field's JSON text before either of the two concurrent edits; undefined if the field did not exist. */
  readonly before: string | undefined
  readonly theirs: string | undefined
  readonly mine: string | undefined
}

/** The result of a three-way comparison. */
export interface Comparison {
  readonly differences: readonly Difference[]
  /** The JSON text with both edits merged; undefined until the user has resolved every conflicting field. */
  readonly both: string | undefined
}

export type Choice = 'theirs' | 'mine'

/** True if both concurrent edits changed the JSON field. */
export function isContested({ before, theirs, mine }: Difference): boolean {
  return before !== theirs && before !== mine
}

/**
 * Compares two edits of a JSON text with their common base, member by member. Arrays are compared whole.
 * @param before the base; undefined if the path was empty
 * @param choices the side to keep of each conflicting member, by name
 */
export function compare(
  before: string | undefined,
  theirs: string,
  mine: string,
  choices: ReadonlyMap<string, Choice> = new Map(),
): Comparison {
  const merging = new Merging(choices)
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

  constructor(choices: ReadonlyMap<string, Choice>) {
    this.#choices = choices
  }

  /** Three-way merges one JSON value. Values are compared as text, so they must have no extra whitespace. */
  merge(name: string, before?: string, theirs?: string, mine?: string): string | undefined {
    if (theirs === mine) return theirs
    if (isObject(theirs) && isObject(mine) && (before === undefined || isObject(before))) {
      return this.#members(name, {
        before: membersOf(before ?? '{}'),
        theirs: membersOf(theirs),
        mine: membersOf(mine),
      })
    }
    const difference = { name, before, theirs, mine }
    this.differences.push(difference)
    if (!isContested(difference)) return before === theirs ? mine : theirs
    const choice = this.#choices.get(name)
    if (choice === undefined) this.isUndecided = true
    return difference[choice ?? 'theirs']
  }

  #members(
    name: string,
    { before, theirs, mine }: Record<'before' | 'theirs' | 'mine', Members>,
  ): string {
    const merged: string[] = []
    for (const member of new Set([...theirs.keys(), ...mine.keys()])) {
      const path = name === '' ? member : `${name}.${member}`
      const value = this.merge(path, before.get(member), theirs.get(member), mine.get(member))
      if (value !== undefined) merged.push(`${JSON.stringify(member)}:${value}`)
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
  const [old, fresh] = [membersOf(before), membersOf(after)]
  const members: string[] = []
  for (const name of new Set([...old.keys(), ...fresh.keys()])) {
    const [was, is] = [old.get(name), fresh.get(name)]
    if (was === is) continue
    const patch = isObject(is) ? mergePatchOf(isObject(was) ? was : '{}', is) : (is ?? 'null')
    if (is === 'null' || patch === undefined) return undefined
    members.push(`${JSON.stringify(name)}:${patch}`)
  }
  return `{${members.join()}}`
}

type Members = ReadonlyMap<string, string>

function isObject(text: string | undefined): text is string {
  return text?.startsWith('{') === true
}
