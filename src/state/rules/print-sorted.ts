import { CommaList } from '../../core/comma-list.ts'

/** Prints a parsed value, with fields in the order of their names. */
export function printSorted(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value !== 'object' || value === null) return String(value)
  const parts = new CommaList()
  if (Array.isArray(value)) {
    for (const element of value) parts.add(printSorted(element))
    return `[${parts.text}]`
  }
  for (const name of Object.keys(value).sort()) {
    parts.add(`${JSON.stringify(name)}:${printSorted(Reflect.get(value, name))}`)
  }
  return `{${parts.text}}`
}
