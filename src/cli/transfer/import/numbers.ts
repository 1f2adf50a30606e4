import { excerpt } from '../../../core/errors/excerpt.ts'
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

/** For each decimal separator, matches a number whose digits the other sign groups by three. */
const GROUPED: Record<string, RegExp> = {
  '.': /^[+-]?[1-9]\d{0,2}(,\d{3})+(\.|$)/,
  ',': /^[+-]?[1-9]\d{0,2}(\.\d{3})+(,|$)/,
}

interface Table {
  readonly records: readonly TableLine[]
  readonly columns: readonly Column[]
  /** True if `export` wrote the table. Its texts say nothing about its numbers. */
  readonly isExport: boolean
}

/** A cell that shows a decimal separator. */
interface Evidence {
  readonly decimal: string
  readonly cell: string
  readonly line: number
}

/** Parses the numbers of one table. */
export class NumberFormat {
  readonly #file: string
  readonly #table: Table
  readonly #options: Decimals
  readonly #decimal: string | undefined
  /** The columns whose ambiguous numbers were found to have only one reading. */
  readonly #settled = new Set<Column>()

  constructor(file: string, table: Table, options: Decimals) {
    this.#file = file
    this.#table = table
    this.#options = options
    const places = new Set(
      table.columns.filter(({ type }) => type === 'number').map(({ at }) => at),
    )
    this.#decimal = options.decimal ?? this.#findEvidence((at) => places.has(at))?.decimal
  }

  /**
   * Converts a cell to a JSON number without rounding; `null` for an empty cell.
   * @throws SKERRY_FILE_INVALID if the cell is not a number, or is ambiguous
   */
  read(cell: string, column: Column, line: number): string {
    const text = compact(cell)
    if (text === '') return 'null'
    const refusal = (why: string) =>
      lineFault(this.#file, line, `'${excerpt(cell)}' in '${column.name}' ${why}`)
    const doubt = AMBIGUOUS.test(text) ? this.#findDoubt(text, column) : undefined
    if (doubt !== undefined) throw refusal(`${doubt}; pass --decimal . or --decimal ,`)
    const decimal = this.#decimal ?? '.'
    const number = parseNumber(text, decimal)
    if (number !== undefined) return number
    if (parseNumber(text, otherSign(decimal)) === undefined) throw refusal('is not a number')
    throw refusal(
      `is not a number with the decimal separator '${decimal}'; correct it, or pass --decimal`,
    )
  }

  /** Says why a number such as `1.234` can't be read without `--decimal`; undefined if it can. */
  #findDoubt(text: string, column: Column): string | undefined {
    const { decimal: named, favoursPoint } = this.#options
    const decimal = this.#decimal ?? (favoursPoint && text.includes('.') ? '.' : undefined)
    if (decimal === undefined) return 'is ambiguous'
    if (named !== undefined || this.#settled.has(column)) return undefined
    const isDecided = this.#table.isExport || this.#findEvidence((at) => at === column.at, decimal)
    const against = isDecided ? undefined : this.#findEvidence(() => true, otherSign(decimal))
    if (against) return `is ambiguous, since line ${against.line} has '${excerpt(against.cell)}'`
    this.#settled.add(column)
    return undefined
  }

  /** Finds the first cell in some columns that shows a decimal separator, or the wanted one. */
  #findEvidence(isSearched: (at: number) => boolean, wanted?: string): Evidence | undefined {
    for (const { line, cells, sheetCells } of this.#table.records) {
      for (const [at, cell] of cells.entries()) {
        // A workbook's own numbers don't show which number format its text cells use.
        if (!isSearched(at) || sheetCells?.[at]?.number !== undefined) continue
        const decimal = decimalIn(cell)
        if (decimal !== undefined && decimal === (wanted ?? decimal)) return { decimal, cell, line }
      }
    }
    return undefined
  }
}

/** Converts a number with this decimal separator to JSON; undefined if it is none. */
function parseNumber(text: string, decimal: string): string | undefined {
  const group = otherSign(decimal)
  const isGrouped = GROUPED[decimal]!.test(text)
  // A misplaced thousands separator makes the number invalid.
  const plain = text.replaceAll(group, isGrouped ? '' : '?').replace(decimal, '.')
  const [, sign, whole, rest] = /^([+-]?)(\d+)((?:\.\d+)?(?:[eE][+-]?\d+)?)$/.exec(plain) ?? []
  if (whole === undefined) return undefined
  return `${sign === '-' ? '-' : ''}${whole.replace(/^0+(?=\d)/, '')}${rest}`
}

function otherSign(decimal: string): string {
  return decimal === ',' ? '.' : ','
}

function compact(cell: string): string {
  return cell.replace(SPACERS, '').replace('\u2212', '-')
}

/** Returns the only decimal separator with which a cell is a number, apart from a unit such as `€` or `kg`. */
function decimalIn(cell: string): string | undefined {
  const text = compact(cell.replace(/^\p{Sc}|(?<=[\d ])(\p{Sc}|%|\p{L}{1,3})$/gu, ''))
  const signs = ['.', ','].filter((sign) => parseNumber(text, sign) !== undefined)
  return signs.length === 1 ? signs[0] : undefined
}
