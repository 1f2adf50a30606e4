import type { Command } from 'commander'
import { jsonElements, jsonMembers } from '../../core/json.ts'
import { addMatchFlags, find, type MatchFlags } from './find.ts'
import { printData } from '../output.ts'
import { addRemoteFlags, plainPath } from '../remote.ts'

interface CountFlags extends MatchFlags {
  readonly groupBy?: readonly string[]
  readonly sum?: readonly string[]
  readonly json?: true
}

export function addCount(program: Command): void {
  addMatchFlags(addRemoteFlags(program.command('count')))
    .description('count the entries that a glob matches, or sum fields of them')
    .argument('<glob>', "such as 'sales/*'", plainPath)
    .option(
      '--group-by <field>',
      'a line for each value of this field; repeat it for several fields',
      collect,
    )
    .option(
      '--sum <field>',
      'print the sum of this field after the count; repeat it for several fields',
      collect,
    )
    .option('--json', 'print the JSON response of the node')
    .action(count)
}

function collect(field: string, earlier: string[] = []): string[] {
  return [...earlier, field]
}

async function count(glob: string, flags: CountFlags): Promise<void> {
  const { groupBy = [], sum = [], json } = flags
  const answer = await find(glob, flags, { count: 'true', groupBy, sum })
  if (json) return printData(answer)
  const groups = jsonMembers(answer).get('groups')
  for (const total of groups === undefined ? [answer] : jsonElements(groups)) {
    const fields = jsonMembers(total)
    const named = jsonMembers(fields.get('values') ?? '{}')
    const values = groupBy.map((field) => named.get(field) ?? fields.get('value') ?? '(none)')
    const sums = jsonMembers(fields.get('sums') ?? '{}')
    const amounts = sum.map((field) => sums.get(field) ?? fields.get('sum'))
    await printData([...values, fields.get('count'), ...amounts].join('\t'))
  }
}
