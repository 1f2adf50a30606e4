import type { Command } from 'commander'
import { countOf, formatTime } from '../../core/fleet/format.ts'
import { isGlob } from '../../core/path.ts'
import { nameTasks, type TaskSurvey, type TroubledTask } from '../../features/tasks/operator-api.ts'
import { print } from '../output.ts'
import { addRemoteFlags, plainPath, Remote, type RemoteFlags } from '../remote.ts'
import { table } from '../table.ts'

const ROUTE = '/_skerry/tasks'

const COLUMNS = {
  waiting: 'waiting',
  due: 'due',
  running: 'running',
  retrying: 'retrying',
  givenUp: 'given up',
  inDoubt: 'in doubt',
  held: 'held',
} as const

export function addTask(program: Command): void {
  const task = program.command('task').description('list scheduled tasks, and retry failed ones')
  addRemoteFlags(task.command('list'))
    .description('count the scheduled tasks, with their next times and errors')
    .option('--json', 'print JSON')
    .action(list)
  addRemoteFlags(task.command('retry <glob>'))
    .description('try the failed tasks of a glob once more, or run one task now by its path')
    .action(retry)
}

async function list(flags: RemoteFlags & { json?: true }): Promise<void> {
  const text = await new Remote(flags).text('GET', ROUTE)
  if (flags.json) return print(text, true)
  const { tasks } = JSON.parse(text) as { tasks: TaskSurvey[] }
  if (tasks.length === 0) return print('This node has no scheduled tasks.')
  const states = Object.keys(COLUMNS) as (keyof typeof COLUMNS)[]
  const rows = tasks.map((survey) => [
    survey.pattern,
    ...states.map((state) => countOf(survey[state])),
    describeTime(survey.dueSince ?? survey.nextAt),
  ])
  for (const line of table([['tasks', ...Object.values(COLUMNS), 'next'], ...rows]))
    await print(line)
  const notes = tasks.flatMap(({ pattern, whyWaiting, troubled, unbooked }) => [
    ...(whyWaiting ? [`${pattern}: ${whyWaiting}`] : []),
    ...troubled.map((each) => `${each.path}: ${describeTrouble(each)}`),
    ...(unbooked
      ? [`${unbooked.path}: cancelled, and its outcome not stored; ${unbooked.error}`]
      : []),
  ])
  if (notes.length > 0) await print('')
  for (const note of notes) await print(note)
}

function describeTime(ms: number | undefined): string {
  if (ms === undefined) return '-'
  return ms === 0 ? 'now' : formatTime(ms)
}

function describeTrouble({ state, tries, nextAt, error }: TroubledTask): string {
  if (state === 'invalid') return 'has no valid dueAt'
  const cause = error ?? 'its error is in the log of the server that ran it'
  if (state === 'inDoubt') return `in doubt, so retry it by its path, or delete it; ${cause}`
  if (state === 'running') return `is at try ${tries}; ${cause}`
  const outlook = state === 'givenUp' ? 'given up' : `next try: ${describeTime(nextAt)}`
  return `try ${tries} failed, ${outlook}; ${cause}`
}

async function retry(glob: string, flags: RemoteFlags): Promise<void> {
  const pattern = plainPath(glob)
  const body = JSON.stringify({ retry: pattern })
  const text = await new Remote(flags).text('POST', ROUTE, { body, unhurried: true })
  const { retried, whyWaiting } = JSON.parse(text) as { retried: number; whyWaiting?: string }
  if (retried > 0 && whyWaiting) return print(`Made ${nameTasks(retried)} due, but ${whyWaiting}.`)
  if (retried > 0) return print(`${nameTasks(retried)} will run now.`)
  if (isGlob(pattern)) return print(`No scheduled task under '${pattern}' has failed.`)
  process.exitCode = 1
  await print(`No scheduled task waits at '${pattern}'.`)
}
