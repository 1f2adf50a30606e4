import { skerryError } from '../../../core/errors.ts'
import type { Heading } from '../headings.ts'

export interface Fields {
  /** The columns to import, in order. The suffix `:number` marks a numeric one. Default: all columns, as text. */
  readonly columns?: readonly string[] | undefined
  readonly number?: readonly string[] | undefined
}

export interface Column extends Heading {
  readonly at: number
}

const NUMBER = /:number$/

/**
 * Selects columns by the names in the header.
 * @throws SKERRY_OPTION_INVALID for an unknown name
 */
export function chosenColumns(all: readonly Column[], { columns, number = [] }: Fields): Column[] {
  const names = all.map(({ name }) => name)
  const named = (flag: string, name: string): Column => {
    const alike = all.filter((each) => each.name.toLowerCase() === name.toLowerCase())
    const found = alike.length === 1 ? alike[0] : all[names.indexOf(name)]
    if (found !== undefined) return found
    throw skerryError('OPTION_INVALID', flag, name, `the header has ${names.join(', ')}`)
  }
  const numbers = new Set(number.map((name) => named('--number', name)))
  const chosen = columns?.map((text) => {
    // The column's real name may end in `:number`.
    const column = named('--columns', names.includes(text) ? text : text.replace(NUMBER, ''))
    if (!names.includes(text) && NUMBER.test(text)) numbers.add(column)
    return column
  })
  return (chosen ?? all).map((column) =>
    numbers.has(column) ? { ...column, type: 'number' } : column,
  )
}
