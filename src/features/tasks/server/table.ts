import { NODE_ID } from '../../../core/entry.ts'
import { isGlob } from '../../../core/path.ts'
import { isRecord } from '../../../core/value.ts'
import {
  invalid,
  keyedByPattern,
  type Kind,
  object,
  text,
  value,
  whole,
} from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'
import type { AnyTask, TaskRate, Tasks } from '../definition.ts'

const DAY_MS = 86_400_000

const callback = value<unknown>('a function', (given) => typeof given === 'function')

const rate = object<TaskRate>(
  { count: whole('<count>', 1, 10_000), perMs: whole('<ms>', 1, DAY_MS) },
  ['count', 'perMs'],
)

const task = object<AnyTask>(
  {
    effect: callback,
    run: callback,
    cron: text('<pattern>', "five fields, such as '0 2 * * *'"),
    timeZone: text('<zone>', 'a name such as Europe/Berlin'),
    runsOn: text('<id>', 'the id of a node', NODE_ID),
    attempts: whole('<count>', 1, 10_000),
    timeoutMs: whole('<ms>', 1, DAY_MS),
    concurrency: whole('<count>', 1, 1000),
    rate,
  },
  [],
)

function readTask(name: string, pattern: string, given: AnyTask): AnyTask {
  const read = task.read(name, given)
  const { effect, run, cron, timeZone, attempts, concurrency } = read
  const refuse = (why: string) => invalid(name, given, why)
  if (!effect && !run) refuse("it needs the function 'effect' or 'run'")
  if (cron === undefined) {
    if (!isGlob(pattern)) refuse("name it by a glob such as 'mails/*', or give it 'cron'")
    if (timeZone !== undefined) refuse("'timeZone' needs 'cron'")
    return read
  }
  if (isGlob(pattern)) refuse("with 'cron', name it by a path such as 'jobs/nightly'")
  if (timeZone === undefined) refuse("'cron' needs a 'timeZone', such as Europe/Berlin or UTC")
  if ((attempts ?? concurrency ?? read.rate) !== undefined)
    refuse(
      "with 'cron', leave out 'attempts', 'concurrency' and 'rate': it runs alone, until it succeeds",
    )
  return read
}

const tasks: Kind<Tasks, Tasks> = {
  read(name, given) {
    if (!isRecord(given)) invalid(name, given, 'use scheduled tasks by their glob or path')
    return Object.fromEntries(
      Object.entries(given).map(([pattern, one]) => [
        pattern,
        readTask(`${name}['${pattern}']`, pattern, one),
      ]),
    )
  },
}

export const taskOptions = group('Data', {
  tasks: {
    kind: keyedByPattern(tasks),
    text: '[Scheduled tasks](guides/scheduled-tasks.md) by the glob of their entries.',
    default: {},
  },
})
