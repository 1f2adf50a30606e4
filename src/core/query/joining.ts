import { hasInnerPunctuation, withoutPunctuation } from './tokenizer.ts'

/** A point, comma or slash between digits. The Arabic decimal separator and the fraction slash count too. */
const FRACTION = /\d[.,/\u066b\u2044]\d/

/** Digits with the signs of decimals, fractions and ranges between them. */
const NUMBER = /(\d[\d.,/\u066b\u2044\u2010-\u2015-]*\d)/
const DECIMAL = /\d[\d.,\u066b]*/g
const THOUSANDS = /^[1-9]\d{0,2}([.,])\d{3}(?!\d)/

/** A number with more digits is taken for a phone or article number, which people type without its signs. */
const MAX_QUANTITY_DIGITS = 6

/**
 * Joins the parts of words such as `wi-fi` and `030/123456` in a normalised text. Quantities such as `2.5` and `1/2`
 * keep their signs, since they would become other numbers.
 */
export function joined(text: string): string {
  if (!FRACTION.test(text)) return hasInnerPunctuation(text) ? withoutPunctuation(text) : text
  return text
    .split(NUMBER)
    .map((part, at) => (at % 2 === 0 ? withoutPunctuation(part) : joinedNumber(part)))
    .join('')
}

function joinedNumber(written: string): string {
  const number = written.replace(DECIMAL, withoutThousandsSeparators)
  // One decimal makes a quantity of a long ratio too, as in `12.5/1000`.
  const parts = [number, ...(number.match(DECIMAL) ?? [])]
  return parts.some(isQuantity) ? number : withoutPunctuation(number)
}

function withoutThousandsSeparators(decimal: string): string {
  const separator = THOUSANDS.exec(decimal)?.[1]
  return separator ? decimal.replaceAll(separator, '') : decimal
}

function isQuantity(number: string): boolean {
  return FRACTION.test(number) && number.replace(/\D/g, '').length <= MAX_QUANTITY_DIGITS
}
