import { counted } from '../../core/fleet/format.ts'
import type { AnyManifest } from '../../server/backup/backup.ts'
import { writeOut } from '../output.ts'

export interface AnswerFlags {
  readonly json?: true
}

export const JSON_FLAG = ['--json', 'answer in JSON on a terminal too'] as const

export function isForTerminal({ json }: AnswerFlags): boolean {
  return process.stdout.isTTY && json !== true
}

/** Prints sentences for a terminal, or one line of JSON for a script. */
export function answer(flags: AnswerFlags, facts: object, words: readonly string[]): void {
  writeOut(
    `${isForTerminal(flags) ? words.join('\n') : JSON.stringify(facts)}\n`,
    !isForTerminal(flags),
  )
}

export function contentsOf({ records, node }: Pick<AnyManifest, 'records' | 'node'>): string {
  return `${counted(records, 'record')} of node '${node}'`
}
