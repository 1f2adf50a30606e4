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

/** Removes case and accents, and makes quotes straight and each space plain. Marks that make another letter, as in Japanese or Hindi, stay. */
export function folded(text: string): string {
  const lower = text.toLowerCase().replace(/[^\S ]/g, ' ')
  if (!/[\x80-\uffff]/.test(lower)) return lower
  return lower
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
