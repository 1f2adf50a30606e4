import type { Command } from 'commander'
import { type DevicesPage, MAX_DEVICES } from '../../core/devices.ts'
import { counted, spanOf } from '../../core/fleet/format.ts'
import { print } from '../output.ts'
import { addRemoteFlags, Remote, type RemoteFlags } from '../remote.ts'
import { table } from '../table.ts'

interface DevicesFlags extends RemoteFlags {
  readonly appVersion?: string
  readonly json?: boolean
}

export function addDevices(program: Command): void {
  addRemoteFlags(program.command('devices'))
    .description("list a node's devices, with totals by the version of their app")
    .option('--app-version <version>', 'list only the devices with this version')
    .option('--json', 'print the list as JSON')
    .action(async (flags: DevicesFlags) => {
      const query = new URLSearchParams({ limit: `${MAX_DEVICES}` })
      if (flags.appVersion !== undefined) query.set('appVersion', flags.appVersion)
      const text = await new Remote(flags).text('GET', `/_skerry/devices?${query.toString()}`)
      const page = JSON.parse(text) as DevicesPage
      for (const line of flags.json ? [text] : linesOf(page)) await print(line)
    })
}

function* linesOf({ devices, versions, unidentified, droppedUntilMs, nowMs }: DevicesPage) {
  const ago = (atMs: number) => `${spanOf(Math.max(1000, nowMs - atMs), 1)} ago`
  const rows = devices.map((one) => [
    one.device,
    one.userName ?? (one.user || '-'),
    one.appVersion ?? '-',
    one.connected
      ? 'connected'
      : ago(one.lastSeenMs) + (one.unseenSinceRestore ? ', before the restore' : ''),
    `${one.refused}`,
  ])
  if (rows.length === 0) yield 'No devices found at this node.'
  else yield* table([['device', 'user', 'version', 'last seen', 'refused'], ...rows])
  const totals = versions.map((one) => [
    one.appVersion ?? '-',
    ...[one.devices, one.connected, one.otherConnections].map(String),
    one.connected + one.otherConnections > 0 ? 'now' : ago(one.lastSeenMs),
  ])
  const heads = ['version', 'devices', 'connected', 'other connections', 'last seen']
  if (totals.length > 0) yield* ['', ...table([heads, ...totals])]
  if (unidentified > 0)
    yield `${counted(unidentified, 'connection is', 'connections are')} not identified: clients with neither offline nor appVersion.`
  if (droppedUntilMs !== undefined)
    yield `The list has dropped devices that were last seen ${ago(droppedUntilMs)} or earlier.`
}
