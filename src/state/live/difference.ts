import { nameIn, nextPart, skipSpace, stringEnd, valueEnd } from '../../core/json.ts'

/** The largest block of characters compared at once. */
const CHUNK = 64 * 1024

/** The most members of two JSON objects that are compared one by one; more would hold up the event loop. */
const MAX_COMPARED = 20_000

/** The members of an object by name, each value as JSON text. */
type Members = ReadonlyMap<string, string>

/**
 * Extracts the members that may differ between two JSON objects. Long objects usually differ in one short range of
 * their text. Extracting only that range takes a tenth of the time.
 * @returns undefined if too many members would have to be compared
 */
export function differenceOf(before: string, after: string): [Members, Members] | undefined {
  const whole = (): [Members, Members] | undefined => {
    const [one, two] = [before, after].map((text) =>
      membersBetween(text, firstMember(text), Infinity),
    )
    return one && two && [one.members, two.members]
  }
  const start = commonPrefixLength(before, after)
  const from = memberAt(before, start)
  if (from === undefined) return whole()
  const end = commonSuffixLength(before, after, Math.min(before.length, after.length) - start)
  const one = membersBetween(before, from, before.length - end)
  const two = membersBetween(after, from, after.length - end)
  if (one === undefined || two === undefined) return undefined
  // A name may occur again outside of the range, and the last occurrence counts.
  const names = new Set([...one.members.keys(), ...two.members.keys()])
  const isAligned = before.length - one.end === after.length - two.end
  if (!isAligned || !isOnlyInRange(after, names, [from, two.end])) return whole()
  return [one.members, two.members]
}

function commonPrefixLength(a: string, b: string): number {
  let at = 0
  for (let step = CHUNK; step >= 1; step = step >> 1) {
    while (at + step <= a.length && a.slice(at, at + step) === b.slice(at, at + step)) at += step
  }
  return at
}

function commonSuffixLength(a: string, b: string, most: number): number {
  let length = 0
  for (let step = CHUNK; step >= 1; step = step >> 1) {
    while (length + step <= most) {
      const [inA, inB] = [a.length - length, b.length - length]
      if (a.slice(inA - step, inA) !== b.slice(inB - step, inB)) break
      length += step
    }
  }
  return length
}

/** The offset of the last member that starts within the common prefix; undefined if there is none. */
function memberAt(text: string, shared: number): number | undefined {
  let found: number | undefined
  let at = firstMember(text)
  while (at < shared && text[at] !== '}') {
    found = at
    at = nextPart(text, memberEnd(text, at))
  }
  return found
}

function firstMember(text: string): number {
  return skipSpace(text, skipSpace(text, 0) + 1)
}

function memberEnd(text: string, at: number): number {
  return valueEnd(text, skipSpace(text, skipSpace(text, stringEnd(text, at)) + 1))
}

/** Reads the members that start in the range from `from` up to `to`, and returns the offset after them. */
function membersBetween(
  text: string,
  from: number,
  to: number,
): { members: Map<string, string>; end: number } | undefined {
  const members = new Map<string, string>()
  let at = from
  while (at < to && text[at] !== '}') {
    if (members.size === MAX_COMPARED) return undefined
    const nameEnd = stringEnd(text, at)
    const valueAt = skipSpace(text, skipSpace(text, nameEnd) + 1)
    const end = valueEnd(text, valueAt)
    members.set(nameIn(text, at, nameEnd), text.slice(valueAt, end))
    at = nextPart(text, end)
  }
  return { members, end: at }
}

/** True if no member outside of the range has one of the names. */
function isOnlyInRange(
  text: string,
  names: ReadonlySet<string>,
  [from, to]: [number, number],
): boolean {
  let at = firstMember(text)
  while (text[at] !== '}') {
    if (at === from) at = to
    if (text[at] === '}') break
    if (names.has(nameIn(text, at, stringEnd(text, at)))) return false
    at = nextPart(text, memberEnd(text, at))
  }
  return true
}
