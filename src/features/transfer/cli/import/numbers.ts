import type { Column } from './columns.ts'
import { type TableLine, lineFault } from './row.ts'

/** Blanks and apostrophes used to group digits. */
const SPACERS = /[\s'’]/g

/** Matches a number such as `1.234`, whose separator may mark decimals or thousands. */
const AMBIGUOUS = /^[+-]?[1-9]\d{0,2}([.,])\d{3}$/

export class NumberFormat {
  readonly #file: string
  #decimal: string | undefined

  /**
   * Creates a parser for the numbers of one table.
   * @param decimal the decimal separator, `.` or `,`; undefined to detect it from the numbers
   */
  constructor(file: string, decimal: string | undefined) {
    this.#file = file
    this.#decimal = decimal
  }

  learn(records: readonly TableLine[], columns: readonly Column[]): void {
    const places = columns.filter(({ isNumber }) => isNumber).map(({ at }) => at)
    for (const { cells } of records) {
      if (this.#decimal !== undefined) return
      for (const at of places) this.#decimal ??= decimalIn(cells[at] ?? '')
    }
  }

  /**
   * Converts a cell to a JSON number without rounding; `null` for an empty cell.
   * @throws SKERRY_FILE_INVALID if the cell is not a number, or is ambiguous
   */
  read(cell: string, name: string, line: number): string {
    const text = cell.replace(SPACERS, '')
    if (text === '') return 'null'
    if (this.#decimal === undefined && AMBIGUOUS.test(text)) {
      const why = `'${cell}' in '${name}' may be two numbers; say --decimal . or --decimal ,`
      throw lineFault(this.#file, line, why)
    }
    const decimal = this.#decimal ?? '.'
    const group = decimal === ',' ? '.' : ','
    const isGrouped = new RegExp(`^[+-]?\\d{1,3}(\\${group}\\d{3})+(\\${decimal}|$)`).test(text)
    // A misplaced thousands separator makes the number invalid.
    const plain = text.replaceAll(group, isGrouped ? '' : '?').replace(decimal, '.')
    const [, sign, whole, rest = ''] = /^([+-]?)(\d+)(\.\d+)?$/.exec(plain) ?? exponent(plain)
    if (whole === undefined)
      throw lineFault(this.#file, line, `'${cell}' in '${name}' is no number`)
    return `${sign === '-' ? '-' : ''}${whole.replace(/^0+(?=\d)/, '')}${rest}`
  }
}

function exponent(text: string): readonly (string | undefined)[] {
  return /^([+-]?)(\d+)((?:\.\d+)?[eE][+-]?\d+)$/.exec(text) ?? []
}

/** Detects the decimal separator from one number; undefined if that number does not reveal it. */
function decimalIn(cell: string): string | undefined {
  const text = cell.replace(SPACERS, '')
  const signs = text.match(/[.,]/g) ?? []
  const last = signs.at(-1)
  if (last === undefined || !/^[+-]?[\d.,]+$/.test(text) || AMBIGUOUS.test(text)) return undefined
  if (signs.some((sign) => sign !== last)) return last
  // A repeated sign is the thousands separator.
  if (signs.length > 1) return last === ',' ? '.' : ','
  return last
}
