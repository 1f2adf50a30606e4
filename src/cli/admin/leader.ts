import type { Command } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { followerWords } from '../../features/status/verdict.ts'
import { type LeaderStatus, relocationRows } from '../status/relocation.ts'
import { addRemoteFlags, Remote, type RemoteFlags } from '../remote.ts'
import { table } from '../table.ts'
import { writeOut } from '../output.ts'

interface LeaderFlags extends RemoteFlags {
  readonly movesTo?: string
  readonly node?: string
  readonly stays?: true
  readonly json?: true
}

export function addLeader(program: Command): void {
  addRemoteFlags(program.command('leader'))
    .description('show where a node looks for its leader and which nodes know where it moves')
    .argument('[address...]', 'look for the leader there from now on, in this order')
    .option('--moves-to <address>', 'tell all nodes that follow this one where it will be')
    .option('--node <id>', 'the id that it will have there, if that is another one')
    .option('--stays', 'cancel an announced move')
    .option('--json', 'print the JSON response of the node')
    .action(leader)
}

async function leader(addresses: readonly string[], flags: LeaderFlags): Promise<void> {
  const remote = new Remote(flags)
  const asked = changeOf(addresses, flags)
  const answer =
    asked === undefined
      ? await remote.text('GET', '/_skerry/status')
      : await remote.text('POST', '/_skerry/leader', { body: JSON.stringify(asked) })
  const status = JSON.parse(answer) as LeaderStatus | { readonly sync: LeaderStatus }
  const leadership = 'sync' in status ? status.sync : status
  const { leader: followed, relocation } = leadership
  const lines =
    flags.json === true ? [JSON.stringify({ leader: followed, relocation })] : linesOf(leadership)
  writeOut(`${lines.join('\n')}\n`, flags.json)
}

/** Builds the body of the change request; undefined if the flags only ask for the status. */
function changeOf(
  addresses: readonly string[],
  { movesTo, node, stays }: LeaderFlags,
): object | undefined {
  const changes = [addresses.length > 0, movesTo !== undefined, stays === true]
  if (changes.filter(Boolean).length > 1) {
    const why = 'name addresses of the leader, or --moves-to, or --stays'
    throw skerryError('OPTION_INVALID', 'leader', 'all at once', why)
  }
  if (node !== undefined && movesTo === undefined) {
    throw skerryError('OPTION_INVALID', '--node', node, 'it goes with --moves-to')
  }
  if (addresses.length > 0) return { addresses }
  if (stays === true) return { movesTo: null }
  return movesTo === undefined ? undefined : { movesTo, node }
}

function linesOf(leadership: LeaderStatus): string[] {
  const { leader: followed, relocation } = leadership
  const addresses = followed?.addresses.join(', then ') ?? 'nobody'
  const nodes = relocation?.nodes ?? []
  return [
    ...table([['follows', addresses], ...relocationRows(leadership)]),
    ...table(nodes.map(({ node, state, refusal }) => [node, refusal ?? followerWords(state)])),
  ]
}
