import { skerryError } from '../../../../core/errors.ts'

export interface Fields {
  /** The columns to import, in order. The suffix `:number` marks a numeric one. Default: all columns, as text. */
  readonly columns?: readonly string[] | undefined
  readonly number?: readonly string[] | undefined
  /** The decimal separator. Undefined: detected from the numbers. */
  readonly decimal?: string | undefined
}

export interface Column {
  readonly name: string
  readonly at: number
  readonly isNumber: boolean
}

const NUMBER = /:number$/

/**
 * Selects columns by the names in the header.
 * @throws SKERRY_OPTION_INVALID for an unknown name
 */
export function columnsOf(names: readonly string[], { columns, number = [] }: Fields): Column[] {
  const placeOf = (flag: string, name: string): number => {
    const exact = names.indexOf(name)
    if (exact >= 0 && name !== '') return exact
    const alike = names.filter((each) => each.toLowerCase() === name.toLowerCase())
    if (alike.length === 1 && name !== '') return names.indexOf(alike[0]!)
    throw skerryError('OPTION_INVALID', flag, name, `the header has ${names.join(', ')}`)
  }
  const numbers = new Set(number.map((name) => placeOf('--number', name)))
  const chosen = columns?.map((text) => {
    // The column's real name may end in `:number`.
    const name = names.includes(text) ? text : text.replace(NUMBER, '')
    const at = placeOf('--columns', name)
    return { name: names[at]!, at, isNumber: name !== text }
  })
  const all = names.map((name, at) => ({ name, at, isNumber: false }))
  return (chosen ?? all.filter(({ name }) => name !== '')).map((column) => {
    return { ...column, isNumber: column.isNumber || numbers.has(column.at) }
  })
}
