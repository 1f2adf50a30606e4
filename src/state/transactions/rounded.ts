import type { Entry } from '../../core/entry.ts'
import { excerpt } from '../../core/errors/excerpt.ts'
import { jsonKind, partsIn, stringEnd } from '../../core/json.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import { exactJson } from '../../core/query/target.ts'
import { isObject } from '../../core/value.ts'
import { printLike } from '../rules/exact.ts'
import { FROM_VALUES } from '../writes/checks.ts'
import type { WriteRequest } from '../writes/writing.ts'

/** Matches a part of each number that parsing may change. */
const SUSPECT = /[\d.]{16}|\d[eE][+-]?\d{3}\s*(?:[,\]}]|$)/

/** The depth to which an error names a field. Each level reads the text again. */
const MAX_NAMED_DEPTH = 4

const LONG_NUMBER = /\d[\d.]{15,}(?:e[+-]\d+)?/g

/** The long integers that parsing has changed in the reads of one function, which must not be written back in that form. */
export class RoundedNumbers {
  /** The numbers as they are printed after parsing, without their signs. */
  readonly #printed = new Set<string>()
  /** The entry of each parsed value that has a long number. */
  readonly #entries = new WeakMap<object, Entry>()
  /** The paths of those entries whose data has been written, as before the delete of a move. */
  readonly #copied = new Set<string>()

  note(entry: Entry, value: unknown): void {
    if (!SUSPECT.test(entry.data!)) return
    if (isObject(value)) this.#entries.set(value, entry)
    for (const number of findRounded(entry.data!).map(Number)) {
      this.#printed.add(`${number}`)
      if (Number.isInteger(number)) this.#printed.add(`${BigInt(number)}`)
    }
  }

  /**
   * Restores the digits in a write of the very data that was read, and refuses any other use of a rounded number.
   * @param data the value from which the request was made
   * @throws SKERRY_CALL_MISTAKEN
   */
  restore(request: WriteRequest, data: unknown): WriteRequest {
    const source = isObject(data) ? this.#entries.get(data) : undefined
    if (source) this.#copied.add(source.path)
    const exact = source
      ? { ...request, data: printLike(source.data!, data), [FROM_VALUES]: false }
      : request
    if (this.#printed.size === 0) return exact
    const json = exact.op === 'delete' ? exactJson(exact.where ?? null) : exact.data
    // Among consecutive ids, the exact number of one entry is the rounded number of another.
    const own = new Set(source && listUses(source.path, source.data!))
    const path = exact.op === 'delete' && this.#copied.has(exact.path) ? '' : exact.path
    const hasRounded = (numbers: string[]) =>
      numbers.some((number) => this.#printed.has(number) && !own.has(number))
    if (!hasRounded(listUses(path, json))) return exact
    const place = hasRounded(listUses(path, ''))
      ? 'the path'
      : nameField(json, (part) => hasRounded(listUses('', part)))
    refuseMistake(
      `${place} of the write to '${exact.path}' has a number that lost digits when the function read it; write the data of the entry as it was read, or store such numbers as strings`,
    )
    return exact
  }
}

/** Refuses the arguments of a call if its function would get a long integer rounded. */
export function assertNotRounded(args: string): void {
  const hasRounded = (json: string) => findRounded(json).length > 0
  if (!hasRounded(args)) return
  const place = nameField(args, hasRounded)
  refuseMistake(`${place} of the call has a number whose digits would be lost; send it as a string`)
}

/** Names the innermost field of a JSON text that passes a test, for an error. */
function nameField(json: string, test: (part: string) => boolean, outer: string[] = []): string {
  const kind = jsonKind(json)
  const hasParts = (kind === 'object' || kind === 'array') && outer.length < MAX_NAMED_DEPTH
  let index = 0
  for (const [name, part] of hasParts ? partsIn(json) : []) {
    if (test(part)) return nameField(part, test, [...outer, kind === 'array' ? `${index}` : name])
    index++
  }
  return outer.length > 0 ? `the field '${excerpt(outer.join('.'))}'` : 'the data'
}

/** Lists the numbers of a write, and the long ones that are a part of its path or of a string. */
function listUses(path: string, json: string): string[] {
  return [...listNumbers(json), ...(`${path} ${json}`.match(LONG_NUMBER) ?? [])]
}

/** Lists the numbers of a JSON text that parsing changes, without their signs. */
function findRounded(json: string): string[] {
  return SUSPECT.test(json) ? listNumbers(json).filter(isRounded) : []
}

/** A smaller number loses only the far end of its fraction, as in any calculation. The sums of counters do that. */
function isRounded(text: string): boolean {
  const value = Number(text)
  return (
    value > Number.MAX_SAFE_INTEGER && significantDigits(text) !== significantDigits(`${value}`)
  )
}

function significantDigits(number: string): string {
  const digits = number.replace(/[eE].*|\D/g, '')
  let end = digits.length
  while (digits[end - 1] === '0') end--
  return digits.slice(0, end).replace(/^0+/, '')
}

function listNumbers(json: string): string[] {
  const numbers: string[] = []
  const token = /"|\d[\d.eE+-]*/g
  for (let found = token.exec(json); found; found = token.exec(json)) {
    if (found[0] === '"') token.lastIndex = stringEnd(json, found.index)
    else numbers.push(found[0])
  }
  return numbers
}
