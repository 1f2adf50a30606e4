import type { Column } from './columns.ts'
import { type TableLine, lineFault } from './row.ts'

export interface Decimals {
  /** The decimal separator, `.` or `,`. Undefined: detected from the numbers. */
  readonly decimal?: string | undefined
  /** True if `1.234` has decimals unless another number shows otherwise. */
  readonly favoursPoint?: boolean
}

/** Blanks around a number, and blanks and apostrophes that group its digits by three. */
const SPACERS = /(?<![\d\s])\s+|\s+$|(?<=\d)[\s'’](?=\d{3}(?!\d))/g

/** Matches a number such as `1.234`, whose separator may mark decimals or thousands. */
const AMBIGUOUS = /^[+-]?[1-9]\d{0,2}([.,])\d{3}$/

export class NumberFormat {
  readonly #file: string
  readonly #favoursPoint: boolean
  #decimal: string | undefined

  /** Creates a parser for the numbers of one table. */
  constructor(file: string, { decimal, favoursPoint = false }: Decimals) {
    this.#file = file
    this.#favoursPoint = favoursPoint
    this.#decimal = decimal
  }

  learn(records: readonly TableLine[], columns: readonly Column[]): void {
    const places = columns.filter(({ type }) => type === 'number').map(({ at }) => at)
    for (const { cells, sheetCells } of records) {
      if (this.#decimal !== undefined) return
      for (const at of places) {
        // A workbook's own numbers don't show which number format its text cells use.
        if (sheetCells?.[at]?.number === undefined) this.#decimal ??= decimalIn(cells[at] ?? '')
      }
    }
  }

  /**
   * Converts a cell to a JSON number without rounding; `null` for an empty cell.
   * @throws SKERRY_FILE_INVALID if the cell is not a number, or is ambiguous
   */
  read(cell: string, name: string, line: number): string {
    const text = compact(cell)
    if (text === '') return 'null'
    const isKnown = this.#decimal !== undefined || (this.#favoursPoint && text.includes('.'))
    if (!isKnown && AMBIGUOUS.test(text)) {
      const why = `'${cell}' in '${name}' is ambiguous; pass --decimal . or --decimal ,`
      throw lineFault(this.#file, line, why)
    }
    const decimal = this.#decimal ?? '.'
    const group = decimal === ',' ? '.' : ','
    const isGrouped = new RegExp(`^[+-]?[1-9]\\d{0,2}(\\${group}\\d{3})+(\\${decimal}|$)`).test(
      text,
    )
    // A misplaced thousands separator makes the number invalid.
    const plain = text.replaceAll(group, isGrouped ? '' : '?').replace(decimal, '.')
    const [, sign, whole, rest = ''] = /^([+-]?)(\d+)(\.\d+)?$/.exec(plain) ?? exponent(plain)
    if (whole === undefined)
      throw lineFault(this.#file, line, `'${cell}' in '${name}' is not a number`)
    return `${sign === '-' ? '-' : ''}${whole.replace(/^0+(?=\d)/, '')}${rest}`
  }
}

function compact(cell: string): string {
  return cell.replace(SPACERS, '').replace('\u2212', '-')
}

function exponent(text: string): readonly (string | undefined)[] {
  return /^([+-]?)(\d+)((?:\.\d+)?[eE][+-]?\d+)$/.exec(text) ?? []
}

/** Detects the decimal separator from one number; undefined if that number does not reveal it. */
function decimalIn(cell: string): string | undefined {
  const text = compact(cell)
  const signs = text.match(/[.,]/g) ?? []
  const last = signs.at(-1)
  if (last === undefined || !/^[+-]?[\d.,]+$/.test(text) || AMBIGUOUS.test(text)) return undefined
  if (signs.some((sign) => sign !== last)) return last
  // A repeated sign is the thousands separator.
  if (signs.length > 1) return last === ',' ? '.' : ','
  return last
}
