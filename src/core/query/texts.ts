/* eslint-disable no-restricted-globals -- Every time here has an offset and every collator a language, so nothing is read from the machine. */
import { momentIn } from '../moment.ts'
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
  /^(\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d)?)(?:\.(\d{1,9}))?(?:Z|([+-])([01]\d)(?::?([0-5]\d))?)$/i

/** The result of {@link foldedUnit} for each UTF-16 unit that was met. A lookup is far faster than its replacements. */
let foldedUnits: (string | undefined)[] | undefined

/** The most units that are turned into a string by one call. */
const CHUNK_UNITS = 4096

/** Matches the longest run of marks that is normalised together. Sorting a longer one would take quadratic time. */
const MANY_MARKS = /\p{M}{30}(?=\p{M})/gu

/** The longest text that `includes` finds in linear time in V8. */
const MAX_NATIVE_SEARCH = 250

/** Removes case and accents, and makes quotes straight and each space plain. Marks that make another letter, as in Japanese or Hindi, stay. */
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
  // The grapheme joiner ends a run, as in Unicode's stream-safe format.
  return /[\u0300-\uffff]/.test(result)
    ? result.replace(MANY_MARKS, '$&\u034f').normalize()
    : result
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

/** Makes a test of whether a text includes `part`, which takes linear time. After: Knuth, Morris and Pratt. */
export function searchFor(part: string): (text: string) => boolean {
  if (part.length <= MAX_NATIVE_SEARCH) return (text) => text.includes(part)
  const units = Uint16Array.from(part.split(''), (unit) => unit.charCodeAt(0))
  const fallbacks = new Uint16Array(units.length + 1)
  for (let at = 1; at < units.length; at++)
    fallbacks[at + 1] = step(fallbacks[at]!, units[at]!, units, fallbacks)
  return (text) => {
    const first = text.indexOf(part.slice(0, MAX_NATIVE_SEARCH))
    if (first === -1) return false
    return scan(text, first, units, fallbacks)
  }
}

function scan(text: string, from: number, units: Uint16Array, fallbacks: Uint16Array): boolean {
  for (let at = from, matched = 0; at < text.length; at++)
    if ((matched = step(matched, text.charCodeAt(at), units, fallbacks)) === units.length)
      return true
  return false
}

/** Returns how many of `units` are matched after one more unit of the text. */
function step(matched: number, unit: number, units: Uint16Array, fallbacks: Uint16Array): number {
  while (matched > 0 && units[matched] !== unit) matched = fallbacks[matched]!
  return units[matched] === unit ? matched + 1 : 0
}

/** Reads an ISO time with `Z` or an offset as nanoseconds since the epoch; undefined for any other value. */
export function momentOf(key: Key): bigint | undefined {
  const found = typeof key === 'string' ? ZONED.exec(key) : null
  const local = found && momentIn(found[1]!)
  if (!local) return undefined
  const [, , fraction = '', sign = '+', hours = '00', minutes = '00'] = found
  const milliseconds = Date.parse(`${local}${sign}${hours}:${minutes}`)
  return BigInt(milliseconds) * 1_000_000n + BigInt(fraction.padEnd(9, '0'))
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
