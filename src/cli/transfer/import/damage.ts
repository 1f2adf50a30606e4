// A spreadsheet takes whatever looks like a number or a date for one, and saves it in its own way.

/** A number as a spreadsheet saves it if it has more than 11 digits. */
export const SCIENTIFIC = /^\d(?:[.,]\d+)?E\+\d\d$/i

/** The significant digits that a spreadsheet keeps. */
const PRECISION = 15

const NUMERAL = /^[+-]?\d+([.,]\d+)?$/

/** True if a cell is what a spreadsheet makes of the stored value. Both are JSON texts. */
export function isDamaged(stored: string, cell: string): boolean {
  const [good, text] = [textOf(stored), textOf(cell)]
  if (good === text) return false
  if (/^\d{4}-\d\d-\d\d$/.test(good)) return isSameDate(good, text)
  if (!NUMERAL.test(good)) return false
  const [exact, read] = [good, text].map((each) => Number(each.replace(',', '.'))) as [
    number,
    number,
  ]
  if (SCIENTIFIC.test(text)) return isRounded(exact, read, text.replace(/E.*|\D/gi, '').length)
  if (!NUMERAL.test(text)) return false
  if (/^\d{12,}$/.test(good) && text.length === good.length) {
    // Scientific notation that was saved a second time has zeros for its lost digits.
    const digits = text.replace(/0+$/, '').length
    const isCut = digits <= 6 || (good.length > PRECISION && digits <= PRECISION)
    return isCut && isRounded(exact, read, Math.min(Math.max(digits, 6), PRECISION))
  }
  // A text has lost its plus sign, or zeros at either end.
  return (
    stored.startsWith('"') &&
    exact === read &&
    text.length < good.length &&
    (cell.startsWith('"') || /^[+0]\d/.test(good))
  )
}

function textOf(json: string): string {
  return json.startsWith('"') ? json.slice(1, -1) : json
}

/** True if two numbers agree in their first digits, but for rounding. */
function isRounded(exact: number, read: number, digits: number): boolean {
  return (
    exact >= 1e11 && Math.abs(exact - read) < 10 ** (Math.floor(Math.log10(exact)) + 1 - digits)
  )
}

/** True if a date in a local form, such as `31.01.2026` or `1/31/26`, has the parts of one in ISO form. */
function isSameDate(iso: string, text: string): boolean {
  const partsOf = (date: string) =>
    date
      .split(/[-./]/)
      .map((part) => Number(part) % 100)
      .sort()
      .join()
  return /^\d{1,4}([./])\d{1,2}\1\d{1,4}$/.test(text) && partsOf(iso) === partsOf(text)
}
