import { Command } from 'commander'
import { createRequire } from 'node:module'
import { failureOf } from './failure.ts'
import { addCommands } from './commands.ts'
import { writeErr } from './output.ts'

/**
 * Runs the command named by the arguments. A failure becomes a line on stderr and the exit code.
 * @param main the entry file of the CLI
 */
export async function runCommand(args: readonly string[], main: string): Promise<void> {
  const program = await commandLine(args, main)
  try {
    await program.parseAsync(args, { from: 'user' })
  } catch (thrown) {
    const { exitCode, line } = failureOf(thrown, nameOf(program, args))
    if (line !== undefined) writeErr(`${line}\n`)
    process.exitCode = exitCode
  }
}

async function commandLine(args: readonly string[], main: string): Promise<Command> {
  const { version } = createRequire(import.meta.url)('skerry/package.json') as { version: string }
  const program = new Command('skerry')
    .description(
      'An offline-first JSON database with sync, work distribution and a replicated event log.',
    )
    .version(version, '-v, --version')
    .exitOverride()
    .configureOutput({ outputError: () => undefined })
  await addCommands(program, main, args[0])
  return program
}

/** Returns the full name of the typed command, such as `skerry cluster members`. */
function nameOf(program: Command, args: readonly string[]): string {
  const named = program.commands.find((command) => command.name() === args[0])
  return named === undefined ? program.name() : `${program.name()} ${nameOf(named, args.slice(1))}`
}
