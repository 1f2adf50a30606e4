import type { Entry } from '../../core/entry.ts'
import { stringEnd } from '../../core/json.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import { exactJson } from '../../core/query/target.ts'
import { isObject } from '../../core/value.ts'
import { printLike } from '../rules/exact.ts'
import type { WriteRequest } from '../writes/writing.ts'

/** Matches a part of each number that parsing may change. */
const SUSPECT = /[\d.]{16}|\d[eE][+-]?\d{3}\s*(?:[,\]}]|$)/

const LONG_NUMBER = /\d[\d.]{15,}(?:e[+-]\d+)?/g

/** The numbers that parsing has changed in the reads of one function, which must not be written back in that form. */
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
    if (this.#printed.size === 0) return request
    const source = isObject(data) ? this.#entries.get(data) : undefined
    if (source) this.#copied.add(source.path)
    const exact = source ? { ...request, data: printLike(source.data!, data) } : request
    const json = exact.op === 'delete' ? exactJson(exact.where ?? null) : exact.data
    // Among consecutive ids, the exact number of one entry is the rounded number of another.
    const own = new Set(source && listUses(source.path, source.data!))
    const path = exact.op === 'delete' && this.#copied.has(exact.path) ? '' : exact.path
    if (listUses(path, json).some((number) => this.#printed.has(number) && !own.has(number)))
      refuseMistake(
        'a write has a number that lost digits when the function read it; write the data of the entry as it was read, or store such numbers as strings',
      )
    return exact
  }
}

/** Lists the numbers of a write, and the long ones that are a part of its path or of a string. */
function listUses(path: string, json: string): string[] {
  return [...listNumbers(json), ...(`${path} ${json}`.match(LONG_NUMBER) ?? [])]
}

/** Lists the numbers of a JSON text that parsing changes, without their signs. */
export function findRounded(json: string): string[] {
  return SUSPECT.test(json) ? listNumbers(json).filter(isRounded) : []
}

function isRounded(text: string): boolean {
  const value = Number(text)
  const digits = significantDigits(text)
  if (digits === significantDigits(`${value}`)) return false
  // Many languages print each fraction with 17 digits, and so mean 0.1 by 0.10000000000000001.
  return Number.isInteger(value) || digits !== significantDigits(value.toPrecision(17))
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
