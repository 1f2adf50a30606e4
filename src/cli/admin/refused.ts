import { type Command, Option } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { counted, refusalWords } from '../../core/fleet/format.ts'
import type { NodeStatus } from '../../server/health/health.ts'
import { print } from '../output.ts'
import { addRemoteFlags, Remote, type RemoteFlags } from '../remote.ts'
import { table } from '../table.ts'

interface RefusedFlags extends RemoteFlags {
  readonly dismiss?: string
  readonly dismissUser?: string
}

export function addRefused(program: Command): void {
  addRemoteFlags(program.command('refused'))
    .description('list the devices that keep refused writes, or dismiss their reports')
    .option('--dismiss <device>', "drop the report of a device that won't come back")
    .addOption(
      new Option('--dismiss-user <name>', 'drop all reports of this user').conflicts('dismiss'),
    )
    .action((flags: RefusedFlags) =>
      (flags.dismiss ?? flags.dismissUser) === undefined ? list(flags) : dismiss(flags),
    )
}

async function list(flags: RemoteFlags): Promise<void> {
  const status = await new Remote(flags).text('GET', '/_skerry/status')
  const { count, named } = (JSON.parse(status) as NodeStatus).refusedWrites
  if (count === 0) return print('No device reports refused writes to this node.')
  const rows = named.map((report) => [
    report.device ?? '-',
    report.client || '-',
    `${report.count}`,
    report.path,
    refusalWords(report),
  ])
  for (const line of table([['device', 'user', 'writes', 'oldest', 'why'], ...rows]))
    await print(line)
  const unlisted = named.reduce((rest, report) => rest - report.count, count)
  if (unlisted > 0) await print(`Other devices have ${counted(unlisted, 'more write')}.`)
}

async function dismiss(flags: RefusedFlags): Promise<void> {
  const { dismiss: device, dismissUser: user } = flags
  const body = JSON.stringify({ device, user })
  const answer = await new Remote(flags).text('POST', '/_skerry/refused', { body })
  const { dismissed } = JSON.parse(answer) as { dismissed: number }
  if (dismissed === 0) {
    const flag = device === undefined ? '--dismiss-user' : '--dismiss'
    throw skerryError(
      'OPTION_INVALID',
      flag,
      device ?? user,
      "this node has no such report; 'skerry refused' lists them",
    )
  }
  await print(
    `Dismissed ${counted(dismissed, 'report')}. A device that still has its writes reports them again when it connects.`,
  )
}
