import type { Command } from 'commander'
import { jsonElements, jsonMembers } from '../../core/json.ts'
import { addMatchFlags, find, type MatchFlags } from './find.ts'
import { printData } from '../output.ts'
import { addRemoteFlags, plainPath } from '../remote.ts'

interface CountFlags extends MatchFlags {
  readonly groupBy?: string
  readonly sum?: string
  readonly json?: true
}

export function addCount(program: Command): void {
  addMatchFlags(addRemoteFlags(program.command('count')))
    .description('count the entries that a glob matches, or sum a field of them')
    .argument('<glob>', "such as 'sales/*'", plainPath)
    .option('--group-by <field>', 'a line for each value of this field')
    .option('--sum <field>', 'print the sum of this field after the count')
    .option('--json', 'print the JSON response of the node')
    .action(count)
}

async function count(glob: string, flags: CountFlags): Promise<void> {
  const { groupBy, sum, json } = flags
  const answer = await find(glob, flags, { count: 'true', groupBy, sum })
  if (json) return printData(answer)
  const groups = jsonMembers(answer).get('groups')
  for (const total of groups === undefined ? [answer] : jsonElements(groups)) {
    const fields = jsonMembers(total)
    const value = groups && (fields.get('value') ?? '(none)')
    const cells = [value, fields.get('count'), fields.get('sum')]
    await printData(cells.filter((cell) => cell !== undefined).join('\t'))
  }
}
