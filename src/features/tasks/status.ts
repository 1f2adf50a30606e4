import type { Finding } from '../../core/fleet/findings.ts'
import { counted, spanOf } from '../../core/fleet/format.ts'
import { MAX_RETRY_MS } from './definition.ts'

/** The time after which a task that is due, or fails, is reported. */
const LATE_MS = 300_000

/**
 * - `waiting`, `due`: not tried yet
 * - `retrying`: waits for another try
 * - `givenUp`: has had its last try
 * - `held`: has `dueAt: null` by a write
 * - `invalid`: has no valid `dueAt`, as after an import
 */
export type TaskState = 'waiting' | 'due' | 'running' | 'retrying' | 'givenUp' | 'held' | 'invalid'

export interface TroubledTask {
  readonly path: string
  readonly state: TaskState
  readonly tries: number
  /** The time of its next try. All times are Unix milliseconds. */
  readonly nextAt: number | undefined
  /** The time for which it was set. */
  readonly setFor: number | undefined
  /** The cause of its last failure, if that was in this process. */
  readonly error: string | undefined
}

/** The scheduled tasks of one glob or path, with their number in each state. */
export interface TaskSurvey extends Readonly<Record<TaskState, number>> {
  readonly pattern: string
  readonly runsOn: string | undefined
  /** The time since which an untried task is due. */
  readonly dueSince: number | undefined
  /** The soonest time of the tasks that wait. */
  readonly nextAt: number | undefined
  /** Examples of the tasks that have failed or can't run. */
  readonly troubled: readonly TroubledTask[]
}

export interface Circumstances {
  readonly node: string
  readonly nowMs: number
  readonly isPaused: boolean
}

export const nameTasks = (count: number) => counted(count, 'scheduled task')

export function diagnoseTasks(survey: TaskSurvey, circumstances: Circumstances): Finding[] {
  const { pattern, runsOn, due, dueSince = Infinity } = survey
  const { node, nowMs, isPaused } = circumstances
  const about = { kind: 'tasks', node, paths: [pattern], command: 'skerry task list' } as const
  const lateMs = nowMs - dueSince
  const overdue = `has ${nameTasks(due)} due under '${pattern}', since ${spanOf(Math.max(lateMs, 0))}.`
  // The node that runs the tasks reports their failures, but nothing if it does not exist.
  if ((runsOn ?? node) !== node) {
    const advice = `Only the node '${runsOn!}' runs them. Check that it has this id and this option, and that a link shares the glob with it.`
    return lateMs > LATE_MS ? [{ ...about, urgency: 'later', says: overdue, advice }] : []
  }
  if (isPaused) {
    const says = `will run ${nameTasks(due + survey.retrying)} under '${pattern}' once it is resumed.`
    const advice = 'First delete those that were cancelled, or must not run again.'
    return due + survey.retrying > 0 ? [{ ...about, urgency: 'later', says, advice }] : []
  }
  const problems = describeFailures(survey, nowMs)
  if (lateMs > LATE_MS) {
    const advice = "Look for errors in the log. If they are only slow, raise 'concurrency'."
    problems.push({ says: overdue, advice })
  }
  return problems.map((problem) => ({ ...about, urgency: 'now', ...problem }))
}

function describeFailures(
  { pattern, givenUp, invalid, troubled }: TaskSurvey,
  nowMs: number,
): Pick<Finding, 'says' | 'advice'>[] {
  const describe = ({ path, error }: TroubledTask) =>
    `such as '${path}'. ${error === undefined ? 'The cause is in the log.' : `Its error: ${error}`}`
  const retry = `skerry task retry '${pattern}'`
  const problems: Pick<Finding, 'says' | 'advice'>[] = []
  const abandoned = troubled.find(({ state }) => state === 'givenUp')
  if (abandoned)
    problems.push({
      says: `has given up ${nameTasks(givenUp)}, ${describe(abandoned)}`,
      advice: `Remove the cause, and run ${retry}. Or delete those that are no longer needed.`,
    })
  // A clock that ran ahead may have put the next try far into the future.
  const failing = troubled.find(
    ({ state, setFor = nowMs, nextAt = 0 }) =>
      (state === 'retrying' || state === 'running') &&
      (nowMs - setFor > LATE_MS || nextAt - nowMs > MAX_RETRY_MS),
  )
  if (failing)
    problems.push({
      says: `has scheduled tasks that keep failing, ${describe(failing)}`,
      advice: `Remove the cause. The node tries again by itself, or at once after ${retry}.`,
    })
  const timeless = troubled.find(({ state }) => state === 'invalid')
  if (timeless)
    problems.push({
      says: `can't run ${nameTasks(invalid)} without a valid dueAt, such as '${timeless.path}'.`,
      advice: 'Set dueAt to a time in milliseconds, or delete them.',
    })
  return problems
}
