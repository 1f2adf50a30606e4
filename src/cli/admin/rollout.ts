import type { Command } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { rolloutWords, stateWords, trialWords } from '../../features/rollouts/format.ts'
import { APP_PATH } from '../../core/rollout.ts'
import { hasApplied, type Rollout } from '../../features/rollouts/rollout.ts'
import { print } from '../output.ts'
import {
  addRemoteFlags,
  plainPath,
  Remote,
  type RemoteFlags,
  targetOf,
  withQuery,
} from '../remote.ts'
import { table } from '../table.ts'

interface AppliedFlags extends RemoteFlags {
  readonly version?: string
  readonly error?: string
  readonly inUse?: true
}

interface RolloutFlags extends RemoteFlags {
  readonly app?: true
  readonly try?: string
  readonly on?: string
  readonly cancel?: true
  readonly check?: true
  readonly json?: true
}

export function addRollout(program: Command): void {
  // Otherwise the program would take `--version` behind the command for its own.
  program.enablePositionalOptions()
  addRemoteFlags(program.command('applied'))
    .description('report that this node has applied a setting, or refuses it')
    .argument('<path>', 'the entry with the setting', plainPath)
    .option(
      '--version <version>',
      "its field 'version', or its timestamp; default: the current one",
    )
    .option('--error <reason>', 'refuse it')
    .option('--in-use', 'report that it is also in use')
    .action(applied)
  addRemoteFlags(program.command('rollout'))
    .description('show which nodes have applied a setting, or try a change on some first')
    .argument('[path]', 'the entry with the setting; default: all that nodes report on', plainPath)
    .option('--app', 'show which version of the app each node serves')
    .option('--try <json>', 'give this to some nodes first, then to all; a refusal rolls it back')
    .option('--on <nodes>', 'the ids of those nodes, with commas between them')
    .option('--cancel', 'roll back a running trial')
    .option('--check', 'exit with 1 unless all nodes have applied it and no trial is running')
    .option('--json', 'print the JSON response of the node')
    .action(rollout)
}

async function applied(path: string, flags: AppliedFlags) {
  if (flags.inUse && flags.error !== undefined) {
    throw skerryError('OPTION_INVALID', '--in-use', true, 'it does not go with --error')
  }
  const body = JSON.stringify({ version: flags.version, error: flags.error, inUse: flags.inUse })
  await new Remote(flags).text('POST', `/_skerry/applied${targetOf(path)}`, { body })
}

async function rollout(named: string | undefined, flags: RolloutFlags): Promise<void> {
  if (flags.app && named !== undefined) {
    throw skerryError('OPTION_INVALID', 'path', named, 'it does not go with --app')
  }
  const path = flags.app ? APP_PATH : named
  const text = await ask(path, flags)
  const rollouts = [JSON.parse(text) as Rollout | Rollout[]].flat()
  const lines = rollouts.flatMap((one) => linesOf(one, path !== undefined))
  await print(
    flags.json ? text : lines.join('\n') || 'no node has reported on a setting yet',
    flags.json,
  )
  const isDone = ({ nodes, trial }: Rollout) =>
    nodes.length > 0 && nodes.every(hasApplied) && trial?.state !== 'running'
  if (flags.check && !(rollouts.length > 0 && rollouts.every(isDone))) process.exitCode = 1
}

async function ask(path: string | undefined, flags: RolloutFlags): Promise<string> {
  const { try: body, on, cancel } = flags
  if ((body === undefined) !== (on === undefined) || (cancel && on !== undefined)) {
    throw skerryError('OPTION_INVALID', '--try', body, 'it goes with --on, and without --cancel')
  }
  const method = cancel ? 'DELETE' : body === undefined ? 'GET' : 'POST'
  if (path === undefined && method !== 'GET') {
    throw skerryError('OPTION_INVALID', 'path', path, 'name the setting of the trial')
  }
  const target = withQuery(`/_skerry/rollout${path === undefined ? '' : targetOf(path)}`, { on })
  return new Remote(flags).text(method, target, body === undefined ? {} : { body })
}

function linesOf(rollout: Rollout, withNodes: boolean): string[] {
  const nowMs = Date.now()
  const rows = rollout.nodes.map((node) => [
    node.node,
    node.version ?? '-',
    node.sinceMs === undefined ? '-' : new Date(node.sinceMs).toISOString().replace(/\.\d+/, ''),
    stateWords(node, nowMs),
  ])
  return [
    rolloutWords(rollout, nowMs),
    ...(rollout.trial ? [trialWords(rollout.trial)] : []),
    ...(withNodes && rows.length > 0
      ? ['', ...table([['node', 'has applied', 'since', 'present version'], ...rows])]
      : []),
  ]
}
