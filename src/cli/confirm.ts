import { skerryError } from '../core/errors.ts'
import { writeErr } from './output.ts'

export const YES_FLAG = ['--yes', 'agree without being asked'] as const

/** True if a user is there to answer. A command that does only what its words say goes ahead in a script. */
export function canAsk({ yes }: { readonly yes?: true | undefined }): boolean {
  return yes !== true && hasTerminal()
}

function hasTerminal(): boolean {
  return process.stdin.isTTY && process.stderr.isTTY && !process.stdin.readableEnded
}

/**
 * Asks a question on the terminal.
 * @throws SKERRY_NOT_CONFIRMED for any answer but yes, and if there is no terminal
 */
export async function confirm(question: string): Promise<void> {
  if (!hasTerminal()) {
    writeErr(`${question}\n`)
    throw skerryError('NOT_CONFIRMED', 'there is no terminal to ask on; add --yes to agree')
  }
  if (!/^y(es)?$/i.test(await ask(`${question} [y/N]`)))
    throw skerryError('NOT_CONFIRMED', 'the answer was not yes')
}

/** Resolves to a line from the terminal, which is empty at the end of the input. Check {@link canAsk} first. */
export async function ask(question: string): Promise<string> {
  const { createInterface } = await import('node:readline')
  writeErr(`${question} `)
  // The terminal itself edits the line, and ends the process at Ctrl-C.
  const lines = createInterface({ input: process.stdin, terminal: false })
  const answer = await lines[Symbol.asyncIterator]().next()
  lines.close()
  return answer.done ? '' : answer.value.trim()
}
