/** Formats a CSV cell per RFC 4180. Prefixes formula-like text with `'`, so that spreadsheets don't run it. */
export function csvCell(text: string): string {
  const guarded = needsGuard(text) ? `'${text}` : text
  // A reader may mistake any of these characters for the delimiter.
  return /[",;|\t\r\n]|^\s/.test(guarded) ? inQuotes(guarded) : guarded
}

export function inQuotes(text: string): string {
  return `"${text.replaceAll('"', '""')}"`
}

/** Removes the apostrophe that {@link csvCell} adds. */
export function unguarded(cell: string): string {
  return cell.startsWith("'") && needsGuard(cell.slice(1)) ? cell.slice(1) : cell
}

/** Also true for a text that looks guarded already, which would otherwise lose its own apostrophe. */
function needsGuard(text: string): boolean {
  return /^'*[=+\-@\t\r]/.test(text) && !/^-[\d.]+(e[+-]?\d+)?$/i.test(text)
}
