// A spreadsheet converts any text that looks like a number or a date, and saves it in its own format.

/** A number as a spreadsheet saves it if it has more than 11 digits. LibreOffice pads the exponent. */
export const SCIENTIFIC = /^\d(?:[.,]\d+)?E\+0?\d\d$/i

/** The significant digits that a spreadsheet keeps. */
const PRECISION = 15

/** The fewest significant digits of a fraction that a spreadsheet saves in CSV, unless the user formats it. */
const SHOWN_PRECISION = 9

const NUMERAL = /^[+-]?\d+([.,]\d+)?$/

const DATE_OR_TIME = /^"(?=\d)(\d{1,4}([-./])\d\d?\2\d{2,4})?([T ]?\d\d?(:\d\d){1,2}( [AP]M)?)?"$/

/**
 * True if a cell is the stored value as altered by a spreadsheet. Both are JSON texts.
 * @param isExported false for a user's own table, in which a new format may be intended
 */
export function isDamaged(stored: string, cell: string, isExported: boolean): boolean {
  const [good, text] = [textOf(stored), textOf(cell)]
  if (good === text) return false
  if (/^\d{4}-\d\d-\d\d$/.test(good)) return isSameDate(good, text)
  if (isExported && isReformatted(stored, cell)) return true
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
  if (!Number.isInteger(exact) && exact !== read) {
    const digits = text.replace(/^[^1-9]*|\D/g, '').length
    const kept = digits < SHOWN_PRECISION ? PRECISION : Math.min(digits, PRECISION)
    return Number(exact.toPrecision(kept)) === read
  }
  // A text has lost its plus sign, or zeros at either end.
  return (
    stored.startsWith('"') &&
    exact === read &&
    text.length < good.length &&
    (cell.startsWith('"') || /^[+0]\d/.test(good))
  )
}

/**
 * True if a text is reformatted, or becomes a date or time in another format. That may be damage, or the user's intent.
 */
export function isNewFormat(stored: string, cell: string): boolean {
  if (isReformatted(stored, cell)) return true
  const formatOf = (text: string) => text.replace(/\d{4}/g, 'Y').replace(/\d+|[AP]M/g, '0')
  return /^".*\d/.test(stored) && DATE_OR_TIME.test(cell) && formatOf(stored) !== formatOf(cell)
}

/** True if a spreadsheet has read a text as a boolean, date, time or amount, or its apostrophe as a text marker. */
function isReformatted(stored: string, cell: string): boolean {
  if (!stored.startsWith('"') || !cell.startsWith('"')) return false
  const [good, text] = [textOf(stored), textOf(cell)]
  if (good === `'${text}`) return true
  if (/^(true|false)$/i.test(good)) return good.toLowerCase() === text.toLowerCase()
  if (/^\d{4}-\d\d$/.test(good)) return text === `${good}-01` || isSameDate(`${good}-01`, text)
  if (/^\d\d?[-/]\d\d?$/.test(good)) return isCompletedDate(good, text)
  if (good.includes(':')) return isSameTime(good, text)
  const isDecorated = /[%(\p{Sc}]|\de\d|^\.|^[1-9]\d{0,2},\d{3}\b/iu.test(good)
  const [before, after] = [good, text].map((each) => /\p{Sc}/u.exec(each)?.[0])
  if (!isDecorated || (before && after && before !== after)) return false
  return amountIn(good) === amountIn(text)
}

/** Reads a number such as `7%`, `$1,000`, `(5)` or `12E3`; NaN for other texts. */
function amountIn(text: string): number {
  const bare = text.replace(/ ?\p{Sc} ?|,(?=\d{3}\b)| ?%$/gu, '').replace(/^\((.*)\)$/, '-$1')
  if (!/^-?[\d.,]+(e[+-]?\d+)?$/i.test(bare)) return NaN
  return Number(bare.replace(',', '.') + (text.endsWith('%') ? 'e-2' : ''))
}

/** True if a spreadsheet has turned a size or range, such as `1/2` or `3-4`, into a date by adding a year. */
function isCompletedDate(good: string, text: string): boolean {
  const partsOf = (date: string) => date.split(/[-./]/).map(Number).sort().join()
  const rest = text.replace(/^\d{4}[-./]|[-./]\d{4}$/, '')
  return rest !== text && partsOf(rest) === partsOf(good)
}

/** True if a time, with or without a date, has only changed its form, or lost its seconds or zone. */
function isSameTime(good: string, text: string): boolean {
  const from = /^(?:(\d{4}-\d\d-\d\d)[T ])?(\d\d?):(\d\d)(?::([\d.]+))?(?:Z|[+-]\d\d:\d\d)?$/.exec(
    good,
  )
  const to = /^(?:([\d./-]+)[T ])?(\d\d?):(\d\d)(?::([\d.]+))?(?: ([AP])M)?$/.exec(text)
  if (!from || !to) return false
  const [, goodDate = '', goodHour, goodMinute, goodSecond = '0'] = from
  const [, date = '', hour, minute, second = goodSecond, half] = to
  const hours = half ? (Number(hour) % 12) + (half === 'P' ? 12 : 0) : Number(hour)
  const decimals = second.split('.')[1]?.length ?? 0
  const isCut = decimals < (goodSecond.split('.')[1]?.length ?? 0)
  const error = Math.abs(Number(second) - Number(goodSecond))
  return (
    (date === goodDate || isSameDate(goodDate, date)) &&
    hours === Number(goodHour) &&
    minute === goodMinute &&
    (error === 0 || (isCut && error < 10 ** -decimals))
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

/** True if a date in a local form, such as `31.01.2026` or `1/31/26`, can be read as one in ISO form. */
function isSameDate(iso: string, text: string): boolean {
  const [year = 0, month, day] = iso.split('-').map(Number)
  const cell = text.split(/[./]/).map(Number).join()
  const readings = [year, year % 100].flatMap((shown) => [
    [shown, month, day],
    [day, month, shown],
    ...(text.includes('/') ? [[month, day, shown]] : []),
  ])
  return readings.some((parts) => parts.join() === cell)
}
