import { type Command, InvalidArgumentError, Option } from 'commander'
import { timeoutFlag } from '../remote.ts'
import { BARE_COMMAND, type BenchFlags } from './flags.ts'

const DEFAULT_SECONDS = 2
const MAX_SECONDS = 3600

/** @param main the entry file of the CLI */
export function addBench(program: Command, main: string): void {
  program
    .command('bench')
    .description('measure a node beside a bare loop on this machine')
    .option('--against <url>', 'a node that runs already; by default one of its own, thrown away')
    .addOption(
      new Option('--token <token>', 'bearer token, if the node requires authentication').env(
        'SKERRY_TOKEN',
      ),
    )
    .addOption(timeoutFlag())
    .addOption(
      new Option('--seconds <n>', 'how long each of the six measurements takes')
        .argParser(secondsOf)
        .default(DEFAULT_SECONDS),
    )
    .option('--json', 'print one JSON object')
    .action(async (flags: BenchFlags) => {
      const { bench } = await import('./comparison.ts')
      await bench(main, flags)
    })
  program
    .command(BARE_COMMAND, { hidden: true })
    .description('serve the bare loop, for bench')
    .action(async () => {
      const { serveBare } = await import('./bare.ts')
      const port = await serveBare()
      process.send?.(port)
      process.once('disconnect', () => process.exit())
    })
}

function secondsOf(text: string): number {
  const seconds = Number(text)
  if (/^\d+(\.\d+)?$/.test(text) && seconds > 0 && seconds <= MAX_SECONDS) return seconds
  throw new InvalidArgumentError(`use a number above 0, at most ${MAX_SECONDS}.`)
}
