import { valueEnd, nameIn, nextPart, skipSpace, stringEnd, valueStart } from '../../core/json.ts'

/** The largest block of characters compared at once in the search for a common prefix or suffix. */
const CHUNK = 64 * 1024

/** The maximum number of fields to compare when diffing two JSON objects. More would block the event loop. */
const MAX_COMPARED = 20_000

type Fields = ReadonlyMap<string, string>

/**
 * Extracts the fields that may differ between two JSON objects. Skips the common prefix and suffix of the two texts.
 * For typical long objects, this is ten times faster than extracting all fields.
 * @returns undefined if too many fields would have to be compared
 */
export function differenceOf(before: string, after: string): [Fields, Fields] | undefined {
  const shorter = Math.min(before.length, after.length)
  const start = commonLength(before, after, shorter)
  const from = fieldAt(before, start)
  if (from === undefined) return allFields(before, after)
  const end = commonLength(before, after, shorter - start, true)
  const one = fieldsBetween(before, from, before.length - end)
  const two = one && fieldsBetween(after, from, after.length - end)
  if (one === undefined || two === undefined) return undefined
  // A name may occur again outside of the range, and the last occurrence counts.
  const names = new Set([...one.members.keys(), ...two.members.keys()])
  const isAligned = before.length - one.end === after.length - two.end
  const suffices = isAligned && isOnlyInRange(after, names, [from, two.end])
  return suffices ? [one.members, two.members] : allFields(before, after)
}

function allFields(before: string, after: string): [Fields, Fields] | undefined {
  const one = fieldsBetween(before, firstField(before), Infinity)
  const two = one && fieldsBetween(after, firstField(after), Infinity)
  return two && [one.members, two.members]
}

/** Measures the common prefix of two texts up to `most` characters, or with `fromEnd` their common suffix. */
function commonLength(a: string, b: string, most: number, fromEnd = false): number {
  let length = 0
  const next = (text: string, step: number): string =>
    fromEnd ? text.slice(-length - step, text.length - length) : text.slice(length, length + step)
  for (let step = CHUNK; step >= 1; step = step >> 1) {
    while (length + step <= most && next(a, step) === next(b, step)) length += step
  }
  return length
}

/** Finds the last field of a JSON object that starts before the offset `shared`. Returns its offset, if any. */
function fieldAt(text: string, shared: number): number | undefined {
  let found: number | undefined
  let at = firstField(text)
  while (at < shared && text[at] !== '}') {
    found = at
    at = nextPart(text, fieldEnd(text, at))
  }
  return found
}

function firstField(text: string): number {
  return skipSpace(text, skipSpace(text, 0) + 1)
}

function fieldEnd(text: string, at: number): number {
  return valueEnd(text, valueStart(text, stringEnd(text, at)))
}

/** Reads a JSON object's fields between two offsets. Returns undefined if they are too many to compare. */
function fieldsBetween(
  text: string,
  from: number,
  to: number,
): { members: Map<string, string>; end: number } | undefined {
  const members = new Map<string, string>()
  let at = from
  while (at < to && text[at] !== '}') {
    if (members.size === MAX_COMPARED) return undefined
    const nameEnd = stringEnd(text, at)
    const valueAt = valueStart(text, nameEnd)
    const end = valueEnd(text, valueAt)
    members.set(nameIn(text, at, nameEnd), text.slice(valueAt, end))
    at = nextPart(text, end)
  }
  return { members, end: at }
}

/** True if the JSON object's fields with the given names all lie between the text offsets `from` and `to`. */
function isOnlyInRange(
  text: string,
  names: ReadonlySet<string>,
  [from, to]: [number, number],
): boolean {
  let at = firstField(text)
  while (text[at] !== '}') {
    if (at === from) at = to
    if (text[at] === '}') break
    if (names.has(nameIn(text, at, stringEnd(text, at)))) return false
    at = nextPart(text, fieldEnd(text, at))
  }
  return true
}
