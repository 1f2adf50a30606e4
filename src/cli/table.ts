import stringWidth from 'string-width'
import { escapeLine } from './output.ts'

/** Aligns rows in columns, and returns the lines. Control characters are escaped. */
export function table(rows: readonly (readonly string[])[]): string[] {
  const shown = rows.map((row) => row.map(escapeLine))
  const widths: number[] = []
  for (const row of shown) {
    row.forEach((cell, at) => (widths[at] = Math.max(widths[at] ?? 0, widthOf(cell))))
  }
  return shown.map((row) => {
    const cells = row.map((cell, at) => cell + ' '.repeat(widths[at]! - widthOf(cell)))
    return cells.join('  ').trimEnd()
  })
}

/** Counts the columns that a text takes on a terminal. */
function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length
  // The library knows only the Latin combining marks.
  return stringWidth(text.replace(/(?<=[\p{L}\p{Mc}])\p{Mn}+/gu, ''))
}
