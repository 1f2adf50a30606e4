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
  /** The stored text of each parsed value that has such a number. */
  readonly #texts = new WeakMap<object, string>()

  note(text: string, value: unknown): void {
    const rounded = findRounded(text)
    for (const number of rounded) this.#printed.add(`${Math.abs(Number(number))}`)
    if (rounded.length > 0 && isObject(value)) this.#texts.set(value, text)
  }

  /**
   * Restores the digits in a write of the very data that was read, and refuses any other use of a rounded number.
   * @param data the value from which the request was made
   * @throws SKERRY_CALL_MISTAKEN
   */
  restore(request: WriteRequest, data: unknown): WriteRequest {
    if (this.#printed.size === 0) return request
    const stored = isObject(data) ? this.#texts.get(data) : undefined
    const exact = stored === undefined ? request : { ...request, data: printLike(stored, data) }
    const json = exact.op === 'delete' ? exactJson(exact.where ?? null) : exact.data
    // A long number may also have become a part of a path or a string.
    const numbers = [...listNumbers(json), ...(`${exact.path} ${json}`.match(LONG_NUMBER) ?? [])]
    if (numbers.some((number) => this.#printed.has(number)))
      refuseMistake(
        'a write has a number that lost digits when the function read it; write the data of the entry as it was read, or store such numbers as strings',
      )
    return exact
  }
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
