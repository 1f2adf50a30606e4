/* oxlint-disable no-restricted-globals -- Every time here has an offset and every collator a language, so nothing is read from the machine. */
import { compareKeys, type Key } from './key.ts'

/** Letters that Unicode does not split into a plain letter and an accent. */
const PLAIN: Readonly<Record<string, string>> = {
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  ø: 'o',
  ł: 'l',
  đ: 'd',
  ı: 'i',
  ς: 'σ',
}

const ZONED =
  /^(\d{4})-(0[1-9]|1[0-2])-(?!00)(\d\d)[T ]([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?(?:\.(\d{1,9}))?(?:Z|([+-])([01]\d)(?::?([0-5]\d))?)$/i

/** The length of 400 years, after which the calendar repeats. */
const ERA_MS = 146_097 * 86_400_000

/** The result of {@link foldedUnit} for each UTF-16 unit that was met. A lookup is far faster than its replacements. */
let foldedUnits: (string | undefined)[] | undefined

/** The most units that are turned into a string by one call. */
const CHUNK_UNITS = 4096

/** The longest run of marks that is normalised together. Sorting a longer one would take quadratic time. */
const MAX_MARKS = 30

/** The last plane of Unicode that has combining marks ends here. */
const MARKS_END = 0x20000

/** The result of {@link isMark} for each code point that was met: 1 for true, and -1 for false. */
let marks: Int8Array | undefined

/**
 * Removes case and accents, and makes quotes straight and each space plain. Marks that make another letter, as in
 * Japanese or Hindi, are kept.
 */
export function folded(text: string): string {
  const lower = text.toLowerCase()
  if (!/[^ -~]/.test(lower)) return lower
  const table = (foldedUnits ??= new Array<string | undefined>(0x10000))
  let units: number[] = []
  let result = ''
  for (let at = 0; at < lower.length; at++) {
    const plain = (table[lower.charCodeAt(at)] ??= foldedUnit(lower[at]!))
    for (let n = 0; n < plain.length; n++) units.push(plain.charCodeAt(n))
    if (units.length < CHUNK_UNITS) continue
    result += String.fromCharCode(...units)
    units = []
  }
  result += String.fromCharCode(...units)
  return /[\u0300-\uffff]/.test(result) ? withShortRuns(result).normalize() : result
}

/** Splits long runs of marks by the grapheme joiner, as in Unicode's stream-safe format. */
function withShortRuns(text: string): string {
  let [result, from, run] = ['', 0, 0]
  for (let at = 0; at < text.length; at++) {
    const point = text.codePointAt(at)!
    run = isMark(point) ? run + 1 : 0
    if (run > MAX_MARKS) {
      result += `${text.slice(from, at)}\u034f`
      from = at
      run = 1
    }
    if (point > 0xffff) at++
  }
  return result + text.slice(from)
}

/**
 * True if normalising sorts the character before U+0345, the last of all marks. Not every phone's engine has `\p{M}`.
 */
function isMark(point: number): boolean {
  if (point >= MARKS_END) return false
  marks ??= new Int8Array(MARKS_END)
  marks[point] ||= String.fromCodePoint(0x345, point).normalize('NFD')[0] === '\u0345' ? -1 : 1
  return marks[point] === 1
}

function foldedUnit(unit: string): string {
  return unit
    .replace(/\s/, ' ')
    .normalize('NFD')
    .replace(/[\u0300-\u036f]+/g, '')
    .replace(/[‘’‚‛ʼ′]/g, "'")
    .replace(/[“”„‟″]/g, '"')
    .replace(/[ßæœøłđıς]/g, (letter) => PLAIN[letter]!)
    .normalize()
}

/** Reads an ISO time with `Z` or an offset as nanoseconds since the epoch; undefined for any other value. */
export function momentOf(key: Key): bigint | undefined {
  const found = typeof key === 'string' ? ZONED.exec(key) : null
  if (!found) return undefined
  const part = (at: number) => Number(found[at] ?? 0)
  // `Date.UTC` would add 1900 to a year below 100.
  const year = part(1) + 400
  const day = Date.UTC(year, part(2) - 1, part(3))
  if (part(3) > 28 && day >= Date.UTC(year, part(2))) return undefined
  const offset = (found[8] === '-' ? -1 : 1) * (part(9) * 60 + part(10))
  const seconds = (part(4) * 60 + part(5) - offset) * 60 + part(6)
  const moment = BigInt(day - ERA_MS + seconds * 1000) * 1_000_000n
  return found[7] ? moment + BigInt(found[7].padEnd(9, '0')) : moment
}

/** Returns two texts between which a moment sorts, with whatever offset it is written. */
export function daysAround(moment: bigint): [first: string, last: string] {
  const dayAt = (hours: number) =>
    new Date(Number(moment / 1_000_000n) + hours * 3_600_000).toISOString().slice(0, 10)
  // A year beyond 9999 begins with a plus, which sorts before the digits.
  return [dayAt(-21), `${dayAt(21).replace('+', '~')}~`]
}

export type TextOrder = (a: string, b: string) => number

/** Returns the order of texts that the option `collate` names; undefined if this machine does not know it. */
export function collation(name: unknown): TextOrder | undefined {
  if (name === 'time') return (a, b) => compareKeys(momentOf(a) ?? a, momentOf(b) ?? b)
  try {
    // A collator of an unknown language would silently take the language of the machine.
    if (typeof name !== 'string' || Intl.Collator.supportedLocalesOf(name).length === 0)
      return undefined
    return new Intl.Collator(name).compare
  } catch {
    return undefined
  }
}
