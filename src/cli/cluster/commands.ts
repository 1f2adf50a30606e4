import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  type Changed,
  type ClusterControl,
  type Joining,
  type MemberRow,
  nodeControl,
} from './control.ts'
import { skerryError } from '../../core/errors.ts'
import { counted } from '../../core/fleet/format.ts'
import { print, printData, writeErr } from '../output.ts'
import type { CopyFlags } from './copy-registry.ts'
import { cancelDecommission, decommission } from './decommission.ts'
import { follow } from './lines.ts'
import { parseRegistry } from './registry-flag.ts'
import { addRemoteFlags, type RemoteFlags } from '../remote.ts'
import { table } from '../table.ts'

interface ClusterFlags extends RemoteFlags {
  readonly json?: true
  readonly registry?: string
  readonly name?: string
  readonly slots?: number
}

interface JoinFlags extends ClusterFlags {
  readonly path?: string
  readonly zone?: string
  readonly region?: string
  readonly weight?: number
}

export function addCluster(program: Command): void {
  const group = program
    .command('cluster')
    .description('show and change the members of a cluster, by a node or by its registry')
  const add = (name: string, description: string): Command =>
    addRemoteFlags(group.command(name).description(description))
      .option('--json', 'print JSON')
      .option(
        '--registry <url>',
        'ask the registry instead: postgres://…, redis://… or http://…',
        parseRegistry,
      )
      .option('--name <name>', 'name of the cluster in the registry')
      .option('--slots <number>', 'number of slots of the cluster in the registry', whole)

  add('members', 'list the members').action(act(showMembers))
  add('join [id] [address]', 'add a member at host:port, or rejoin one, by default the node asked')
    .option('--path <path>', 'the path of its health check, by default /readyz')
    .option('--zone <zone>', 'the zone of the member')
    .option('--region <region>', 'the region of the member')
    .option('--weight <number>', 'its share of the work compared with others', Number)
    .action(act((control, flags: JoinFlags, id, address) => join(control, flags, id, address)))
  add('leave [id]', 'remove a member, by default the node asked')
    .option('--force', 'also if it still runs and keeps events, whose replicas are then given up')
    .action(
      act(async (control, flags: ClusterFlags & { force?: true }, id) =>
        printChange(flags, 'left', await control.leave(id, flags.force)),
      ),
    )
  add('drain [id]', 'move all work away from a member, by default the node asked').action(
    act(async (control, flags, id) => printChange(flags, 'drained', await control.drain(id))),
  )
  add('decommission <id>', 'hand the events and work of a member to the others, then remove it')
    .option('--cancel', 'let a member whose decommission has begun take events again')
    .action(
      act((control, flags: ClusterFlags & { cancel?: true }, id) =>
        (flags.cancel ? cancelDecommission : decommission)(control, flags, id!),
      ),
    )
  add('owner <key>', 'show which member owns a job key')
    .option('--count <number>', 'show so many nodes for it', whole, 1)
    .action(
      act((control, flags: ClusterFlags & { count: number }, key) =>
        showOwner(control, flags, key!),
      ),
    )
  add('keys <id>', 'list the job keys assigned to a member').action(
    act((control, flags, id) => showKeys(control, flags, id!)),
  )
  add('events', 'follow what happens, a line of JSON each').action(
    act((control) => follow((signal) => control.events(signal))),
  )
  group
    .command('copy-registry <url>')
    .description('copy the registry of a stopped node to postgres://… or redis://…')
    .addOption(
      new Option('--data <dir>', 'data directory of the node that hosts the registry')
        .env('SKERRY_DATA')
        .makeOptionMandatory(),
    )
    .requiredOption('--name <name>', 'name of the cluster: my-cluster, unless you have set one')
    .option('--prefix <prefix>', 'the option prefix of the cluster, by default skerry')
    .option('--json', 'print JSON')
    .action(async (url: string, flags: CopyFlags) => {
      const { copyToDatabase } = await import('./copy-registry.ts')
      await copyToDatabase(url, flags)
    })
}

/** Wraps a command as a Commander action. Connects to the node or registry first, and disconnects afterwards. */
function act<F extends ClusterFlags>(
  command: (control: ClusterControl, flags: F, first?: string, second?: string) => Promise<void>,
) {
  return async (...given: unknown[]) => {
    const parts = given.slice(0, -1)
    const flags = parts.pop() as F
    const [first, second] = parts as (string | undefined)[]
    const control = await controlOf(flags)
    try {
      await command(control, flags, first, second)
    } finally {
      await control.close()
    }
  }
}

async function controlOf(flags: ClusterFlags): Promise<ClusterControl> {
  if (flags.registry === undefined) return nodeControl(flags)
  const { registryControl } = await import('./registry.ts')
  return registryControl(flags.registry, flags)
}

async function showMembers(control: ClusterControl, { json }: ClusterFlags): Promise<void> {
  const members = await control.members()
  if (json === true) return printData(JSON.stringify(members))
  const rows = members.map((member) => [
    ...[member.id, `${member.address}:${member.port}`, stateOf(member)],
    ...[counted(member.slots, 'slot'), `weight ${member.weight}`, placeOf(member)],
  ])
  for (const line of table(rows)) await print(line)
}

function stateOf({ status, ready, draining, failures, stopped, awaySinceMs }: MemberRow): string {
  const facts: string[] = [stopped ? 'stopped' : status]
  if (!ready && !stopped) facts.push('not ready')
  if (draining) facts.push('draining')
  if (failures > 0 && !stopped) facts.push(counted(failures, 'miss', 'misses'))
  if (awaySinceMs !== undefined) facts.push(`since ${new Date(awaySinceMs).toISOString()}`)
  return facts.join(', ')
}

function placeOf({ zone, region }: MemberRow): string {
  return [zone && `zone ${zone}`, region && `region ${region}`].filter(Boolean).join(', ')
}

async function join(
  control: ClusterControl,
  flags: JoinFlags,
  id: string | undefined,
  at: string | undefined,
): Promise<void> {
  const member = id === undefined ? undefined : await memberToJoin(control, flags, id, at)
  await printResult(flags, { joined: (await control.join(member)).id })
}

/**
 * Builds the body of the request for `cluster join`. Without an address `at`, reuses the settings of the member `id`.
 * Returns undefined to ask the contacted node to rejoin with its own settings.
 */
async function memberToJoin(
  control: ClusterControl,
  flags: JoinFlags,
  id: string,
  at: string | undefined,
): Promise<Joining | undefined> {
  if (at !== undefined) {
    const [, address = at, port = ''] = /^(.*):(\d+)$/.exec(at) ?? []
    const { path = '/readyz', zone, region, weight } = flags
    return { id, address, port: Number(port), path, zone, region, weight }
  }
  const known = (await control.members()).find((member) => member.id === id)
  if (known !== undefined) {
    const { path, zone, region, weight } = { ...known, ...flags }
    const { address, port, meta } = known
    return { id, address, port, path, zone, region, weight, meta }
  }
  if (id === (await control.nodeId())) return undefined
  throw skerryError('OPTION_INVALID', 'address', 'missing', `'${id}' is no member; give host:port`)
}

async function showOwner(
  control: ClusterControl,
  { json, count }: ClusterFlags & { readonly count: number },
  key: string,
): Promise<void> {
  const owner = await control.owner(key, count)
  if (json === true) return printData(JSON.stringify(owner))
  for (const id of owner.nodes) await printData(id)
}

async function showKeys(control: ClusterControl, { json }: ClusterFlags, id: string) {
  const keys = await control.keys(id)
  if (json === true) return printData(JSON.stringify({ id, keys }))
  for (const key of keys) await printData(key)
}

async function printChange(flags: ClusterFlags, verb: string, { id, warning }: Changed) {
  await printResult(flags, { [verb]: id })
  if (warning !== undefined) writeErr(`warning: ${warning}\n`)
}

/** Prints the result of a command: `{ left: 'n1' }` becomes "n1 left". */
async function printResult(
  { json }: ClusterFlags,
  done: Readonly<Record<string, string>>,
): Promise<void> {
  const [[verb, id] = []] = Object.entries(done)
  await print(json === true ? JSON.stringify(done) : `${id} ${verb}`, json)
}

function whole(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('give a whole number from 1')
}
