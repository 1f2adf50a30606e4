import { type Command, InvalidArgumentError, Option } from 'commander'
import type { DemoFlags } from './stage.ts'

export function addDemo(program: Command, main: string): void {
  const port = new Option('--port <number>', "the leader's port; the nodes take the next two")
  program
    .command('demo')
    .description('show a leader and two nodes converge after a network partition, with real data')
    .option('--once', 'end when it is shown: exit 0 if they agree and nothing is lost, else 1')
    .addOption(port.env('SKERRY_PORT').default(8800).argParser(portNumber))
    .action(async (flags: DemoFlags) => {
      const { Demo } = await import('./stage.ts')
      await new Demo(main, flags).run()
    })
}

/** The highest port for the leader, since the other two nodes take the next two ports. */
const MAX_PORT = 65_533

function portNumber(text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : NaN
  if (port <= MAX_PORT) return port
  throw new InvalidArgumentError(`It must be a whole number from 0 to ${MAX_PORT}.`)
}
