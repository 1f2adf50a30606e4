// Commands print through these functions, since a control character in a name or a file could rewrite the terminal.
import { once } from 'node:events'

/** Escapes all control characters as JSON does, for text that must stay in one line or cell. */
export function escapeLine(text: string): string {
  return text.replace(/\p{Cc}/gu, (control) =>
    control < ' '
      ? JSON.stringify(control).slice(1, -1)
      : `\\u00${control.charCodeAt(0).toString(16)}`,
  )
}

/** Escapes the control characters other than tabs and line ends. */
function escapeText(text: string): string {
  return text.replace(/(?!\r\n)[^\P{Cc}\t\n]/gu, escapeLine)
}

/** Writes a message to stderr. */
export function writeErr(text: string): void {
  process.stderr.write(escapeText(text))
}

/**
 * Writes to stdout. Returns false if its buffer is full.
 * @param isData true for JSON, CSV and other output for programs, which is escaped only on a terminal
 */
export function writeOut(text: string, isData = false): boolean {
  return process.stdout.write(isData && !process.stdout.isTTY ? text : escapeText(text))
}

/** Prints a line by {@link writeOut}, with backpressure. */
export async function print(line: string, isData = false): Promise<void> {
  if (!writeOut(`${line}\n`, isData)) await once(process.stdout, 'drain')
}

/** Prints a line that reaches a pipe or a file unchanged. */
export function printData(line: string): Promise<void> {
  return print(line, true)
}
