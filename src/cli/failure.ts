import { CommanderError } from 'commander'
import { debuglog } from 'node:util'
import { messageOf, SkerryError } from '../core/errors.ts'
import { isRemoved, removedError } from '../core/removed.ts'
import { toOptionName } from './option-name.ts'

export interface Failure {
  /** The exit code: 0 after help or version, 1 if the command failed, 2 for wrong usage. */
  readonly exitCode: number
  readonly line?: string
}

/** Matches the error codes that mean wrong usage, and so give exit code 2. */
const USAGE = /^SKERRY_(OPTION_|HOST_INSECURE)/

const debug = debuglog('skerry')

/**
 * Converts any exception of a command to an error line and an exit code.
 * @param command the command as typed, such as `skerry get`; usage errors refer to its `--help`
 */
export function failureOf(thrown: unknown, command: string): Failure {
  if (thrown instanceof CommanderError) return misuseOf(thrown, command)
  // The reader closed the pipe, as `head` does.
  if ((thrown as NodeJS.ErrnoException | undefined)?.code === 'EPIPE') return { exitCode: 0 }
  debug('%o', thrown)
  if (thrown instanceof SkerryError) {
    const { code, message } = thrown
    return { exitCode: USAGE.test(code) ? 2 : 1, line: `${code}: ${oneLine(message)}` }
  }
  const advice = 'this is unexpected; set NODE_DEBUG=skerry to see the stack trace'
  return { exitCode: 1, line: `SKERRY_INTERNAL: ${oneLine(messageOf(thrown))}; ${advice}` }
}

/** Converts an argument parser exception into a usage error, or into success for `--help` and `--version`. */
function misuseOf({ exitCode, code, message }: CommanderError, command: string): Failure {
  if (exitCode === 0) return { exitCode }
  if (code === 'commander.help') return { exitCode: 2 }
  const flag = /^error: unknown option '(--[\w-]+)/.exec(message)?.[1]
  const name = flag && toOptionName(flag)
  if (name && isRemoved(name)) return failureOf(removedError(name, flag), command)
  const said = oneLine(message.replace(/^error: (command-)?/, '')).replace(/\.$/, '')
  return { exitCode: 2, line: `${codeOf(code)}${said}; see ${command} --help` }
}

function codeOf(code: string): string {
  if (code === 'commander.unknownOption') return 'SKERRY_OPTION_UNKNOWN: '
  return /option|argument|conflict|command/i.test(code) ? 'SKERRY_OPTION_INVALID: ' : ''
}

function oneLine(text: string): string {
  return text.trim().replace(/\s*\n\s*/g, ' ')
}
