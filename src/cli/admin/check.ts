import type { Command } from 'commander'
import type { PartFaults } from '../../store/backup/check.ts'
import { writeOut } from '../output.ts'

/** Limit on the damaged paths printed for each part of the directory; `--json` prints all. */
const MAX_PATHS = 20

const ADVICE = [
  'What to do: start the node with a link to a peer. It fetches what is damaged or missing from there.',
  'Restore a backup, or write again, what no peer has. Replace a disk on which this happens twice.',
]

interface CheckFlags {
  readonly json?: true
}

export function addCheck(program: Command): void {
  program
    .command('check')
    .description('read the data directory of a stopped node, and say what is damaged there')
    .argument('[dir]', 'the data directory; by default SKERRY_DATA, or skerry-data')
    .option('--json', 'print the same as JSON')
    .action((dir: string | undefined, flags: CheckFlags) =>
      check(dir ?? process.env['SKERRY_DATA'] ?? 'skerry-data', flags),
    )
}

/** Runs `skerry check`, and sets the exit code to 1 if anything is damaged. */
async function check(dir: string, { json }: CheckFlags): Promise<void> {
  const { checkData } = await import('../../store/backup/check.ts')
  const faults = await checkData(dir)
  const words = faults.length === 0 ? [`${dir} is whole`] : [...faults.flatMap(linesOf), ...ADVICE]
  writeOut(`${json ? JSON.stringify(faults) : words.join('\n')}\n`, json)
  if (faults.length > 0) process.exitCode = 1
}

function linesOf({ part, files, paths, others }: PartFaults): string[] {
  const lines = files.map((file) => `${part}: ${file}`)
  for (const path of paths.slice(0, MAX_PATHS)) lines.push(`${part}: the entry ${path} is damaged`)
  if (paths.length > MAX_PATHS) lines.push(`${part}: and ${paths.length - MAX_PATHS} more entries`)
  if (others > 0)
    lines.push(`${part}: ${others} other ${others === 1 ? 'record is' : 'records are'} damaged`)
  return lines
}
