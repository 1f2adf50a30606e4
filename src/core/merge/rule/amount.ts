// Counters are added in decimal and without rounding, so that the order of additions does not matter.

/** The most digits of a counter's value, both before and after the decimal point. */
export const AMOUNT_DIGITS = 30

/** The number 1 in the fixed-point format of counters. */
export const ONE = 10n ** BigInt(AMOUNT_DIGITS)

const NUMBER = /^(-?\d{1,60})(?:\.(\d{1,60}))?(?:e([+-]?\d{1,2}))?$/i

/** Parses the JSON text of a number as fixed-point; undefined for other values, and for too many digits. */
export function amountOf(text: string): bigint | undefined {
  const [, whole, fraction = '', exponent = '0'] = NUMBER.exec(text) ?? []
  const zeros = AMOUNT_DIGITS - fraction.length + Number(exponent)
  if (whole === undefined || zeros < 0) return undefined
  return BigInt(whole + fraction) * (zeros === AMOUNT_DIGITS ? ONE : 10n ** BigInt(zeros))
}

/** Parses a counter amount as a fixed-point number. Allows at most 30 integer digits, to leave room for sums. */
export function boundedAmountOf(text: string): bigint | undefined {
  const amount = amountOf(text)
  return amount !== undefined && amount / ONE / ONE === 0n ? amount : undefined
}

/** Formats a fixed-point number as JSON, without exponent or trailing zeros. */
export function amountText(amount: bigint): string {
  if (amount < 0n) return `-${amountText(-amount)}`
  if (amount % ONE === 0n) return `${amount / ONE}`
  const fraction = `${amount % ONE}`.padStart(AMOUNT_DIGITS, '0').replace(/0+$/, '')
  return `${amount / ONE}.${fraction}`
}

/** True for a field that is missing or null, as an empty cell of an imported table is. */
export function isEmpty(text: string | undefined): boolean {
  return text === undefined || text === 'null'
}

/**
 * Adds a fixed-point `amount` to a number in JSON text. A missing value or null counts as 0; other non-numbers are left
 * unchanged.
 */
export function plus(text: string | undefined, amount: bigint): string {
  const start = amountOf(isEmpty(text) ? '0' : text!)
  return start === undefined ? text! : amountText(start + amount)
}
