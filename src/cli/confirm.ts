import { skerryError } from '../core/errors.ts'
import { writeErr } from './output.ts'

export const YES_FLAG = ['--yes', 'on a terminal, do not ask first'] as const

/** True if a user is there to answer. A script is never asked. */
export function canAsk({ yes }: { readonly yes?: true | undefined }): boolean {
  return yes !== true && process.stdin.isTTY && process.stderr.isTTY && !process.stdin.readableEnded
}

/**
 * Asks a question on the terminal.
 * @throws SKERRY_NOT_CONFIRMED for any answer but yes
 */
export async function confirm(question: string): Promise<void> {
  const { createInterface } = await import('node:readline')
  writeErr(`${question} [y/N] `)
  // The terminal itself edits the line, and ends the process at Ctrl-C.
  const lines = createInterface({ input: process.stdin, terminal: false })
  const answer = await lines[Symbol.asyncIterator]().next()
  lines.close()
  if (answer.done || !/^y(es)?$/i.test(answer.value.trim())) throw skerryError('NOT_CONFIRMED')
}
