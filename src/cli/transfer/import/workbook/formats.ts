import { format, getFormatDateInfo, getFormatFromId, isDateFormat, isValidFormat } from 'numfmt'
import type { SheetCell } from '../row.ts'

/** The significant digits that spreadsheets show. Further ones are noise of binary fractions. */
const DIGITS = 15
const DAY_SECONDS = 86_400

/** The days between the two epochs that workbooks count from. */
const DAYS_TO_1904 = 1462

/** Returns the code of a number format that workbooks name only by its number. */
export function builtInFormat(id: number): string {
  // These built-in formats differ by East Asian locale, but are times or dates in each.
  if (id === 32 || id === 33) return 'h:mm'
  if ((id >= 27 && id <= 36) || (id >= 50 && id <= 58)) return 'yyyy-mm-dd'
  // These built-in formats show the currency of whoever opens the file.
  if (id >= 5 && id <= 8) return id <= 6 ? '#,##0' : '#,##0.00'
  return getFormatFromId(id) || 'General'
}

/** Shows a stored number by the code of its format. Dates and times take the form of ISO 8601. */
export function numberCell(stored: string, code: string, isFrom1904: boolean): SheetCell {
  const value = Number(stored)
  if (!Number.isFinite(value)) return { text: stored }
  // Programs store ids with more digits than a double has.
  const whole = /^(-?[1-9]\d*)(?:\.0*)?$/.exec(stored)?.[1]
  const number = whole ?? String(Number.isInteger(value) ? value : +value.toPrecision(DIGITS))
  const isPlain = /^(general|@|)$/i.test(code) || (code === '0' && whole !== undefined)
  if (isPlain) return { text: number, number }
  if (!isValidFormat(code)) return { text: number, number, remark: 'an unknown format is ignored' }
  if (isDateFormat(code)) return { text: timeText(value, code, isFrom1904) }
  const text = format(code, Number(number), { nbsp: false }).trim()
  const significant = number.replace(/e.*|\D/g, '').replace(/^0+|0+$/g, '')
  if (text.replace(/\D/g, '').includes(significant)) return { text, number }
  return { text, number, remark: 'the format hides digits, which --number keeps' }
}

function timeText(days: number, code: string, isFrom1904: boolean): string {
  const { year, month, day, seconds } = getFormatDateInfo(code)
  const fraction = /s\]?\.0/i.test(code) ? '.000' : ''
  const steps = DAY_SECONDS * (fraction === '' ? 1 : 1000)
  const rounded = Math.round(days * steps) / steps
  // The library also reports the minutes of `mm:ss` as a month.
  if (year || day || (month && !seconds)) {
    const time = Number.isInteger(rounded) ? '' : `"T"hh:mm:ss${fraction}`
    return format(`yyyy-mm-dd${time}`, rounded + (isFrom1904 ? DAYS_TO_1904 : 0))
  }
  const hours = /\[(h+|m+|s+)\]/i.test(code) ? '[hh]' : 'hh'
  const hasSeconds = seconds || Math.round(days * DAY_SECONDS) % 60 !== 0
  const time = format(`${hours}:mm${hasSeconds ? `:ss${fraction}` : ''}`, Math.abs(rounded))
  return rounded < 0 ? `-${time}` : time
}
