import { intersect } from '../../../core/path.ts'
import { invalid } from '../../../server/options/kinds.ts'
import type { ResolvedOptions } from '../../../server/options/resolve.ts'
import type { Rules } from '../../../state/rules/rules.ts'
import type { AnyTask, DeclaredTask, Schedule } from '../definition.ts'

/** @throws SKERRY_OPTION_INVALID */
export async function declareTasks({ tasks, allKeys }: ResolvedOptions): Promise<DeclaredTask[]> {
  const declared: DeclaredTask[] = []
  for (const [pattern, task] of Object.entries(tasks)) {
    const schedule = await createSchedule(`tasks['${pattern}']`, task)
    const isShared = allKeys.some(({ path }) => intersect(path, pattern) !== undefined)
    declared.push({ pattern, task, schedule, isShared })
  }
  return declared
}

async function createSchedule(name: string, task: AnyTask): Promise<Schedule | undefined> {
  const { cron, timeZone } = task
  if (cron === undefined) return undefined
  const { Cron } = await import('croner')
  // By croner's default rule, a list or range of times is an interval, which daylight saving time skips or repeats.
  const options = { mode: '5-part', timezone: timeZone!, fixedTimeRule: 'no-wildcard' } as const
  if (!Cron.validate('0 0 * * *', options).valid)
    invalid(`${name}.timeZone`, timeZone, 'use a name such as Europe/Berlin')
  const refuse = (reason: string) =>
    invalid(`${name}.cron`, cron, `use five fields, such as '0 2 * * *' (${reason})`)
  // With a colon, it would be read as one date.
  if (cron.includes(':')) refuse('a pattern has no colon')
  const validation = Cron.validate(cron, options)
  if (!validation.valid) refuse(validation.message.replace(/^CronPattern: /, ''))
  const times = new Cron(cron, options)
  if (!times.nextRun()) refuse('this time never comes')
  return {
    text: `${cron} ${timeZone!}`,
    findNext: (ms) => times.nextRun(new Date(ms))!.getTime(),
  }
}

/**
 * Refuses the settings under which a task would run twice, or never.
 * @throws SKERRY_OPTION_INVALID
 */
export function assertRunnable(
  { pattern, task }: DeclaredTask,
  options: ResolvedOptions,
  rules: Rules,
): void {
  const overlaps = (other: string) => intersect(other, pattern) !== undefined
  const refuse = (why: string) => invalid('tasks', pattern, why)
  const isLinked = options.leader !== undefined || options.peers.length > 0
  if (isLinked && task.runsOn === undefined)
    refuse("this node has a leader or peers, so name the one node that runs it in 'runsOn'")
  const rival = Object.keys(options.tasks).find((other) => other !== pattern && overlaps(other))
  if (rival) refuse(`it overlaps the scheduled task '${rival}'; give each its own glob`)
  const action = rules.actions.all.find((each) => overlaps(each.pattern))
  if (action) refuse(`it overlaps the action '${action.pattern}'; give each its own glob`)
  if (rules.mayApply(['ttlMs', 'limit'], pattern))
    refuse("a filter's ttlMs or limit would delete its entries before they run; narrow that filter")
  if (rules.reader(pattern))
    refuse('a read filter applies to it, so no index finds what is due; narrow that filter')
  if ([...options.evictAfterMs.keys()].some(overlaps))
    refuse("this node would evict its entries; narrow the option 'evict'")
  const key = options.allKeys.find((each) => (each.direction ?? each.store) && overlaps(each.path))
  if (key) refuse(`'${key.path}' replicates one way or has a store of its own; share it both ways`)
}
