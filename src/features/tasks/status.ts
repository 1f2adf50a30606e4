import type { Finding } from '../../core/fleet/findings.ts'
import { spanOf } from '../../core/fleet/format.ts'
import { type DeclaredTask, MAX_RETRY_MS } from './definition.ts'
import { nameTasks, type TaskSurvey, type TroubledTask } from './operator-api.ts'

/** The time after which a task that is due, or fails, is reported. */
const LATE_MS = 300_000

/** The time for which an unbooked task is reported. It leaves no entry that an operator could delete. */
const UNBOOKED_MS = 86_400_000

export interface Circumstances {
  readonly node: string
  readonly nowMs: number
  readonly isPaused: boolean
  /** True if the pause ends without an operator, since the restore has every change of a task. */
  readonly isReopening: boolean
}

/** Says why this node does not run the due tasks of a glob; undefined if it does. */
export function explainWait(
  runsOn: string | undefined,
  { node, isPaused }: Pick<Circumstances, 'node' | 'isPaused'>,
): string | undefined {
  if ((runsOn ?? node) !== node) return `only the node '${runsOn!}' runs them`
  return isPaused ? 'the node is paused; see skerry status' : undefined
}

const NOT_BEGUN =
  'Look for errors in the log. On PostgreSQL, check that all servers have this option.'

const DELETE_FIRST = 'First delete those that were cancelled, or must not run again.'

const adviseOnNode = (runsOn: string) =>
  `Only the node '${runsOn}' runs them. Check that it has this id and this option, and that a link shares the glob with it.`

export function diagnoseTasks(
  { task }: DeclaredTask,
  survey: TaskSurvey,
  circumstances: Circumstances,
): Finding[] {
  const { pattern, runsOn, due, dueSince = Infinity } = survey
  const { node, nowMs, isPaused, isReopening } = circumstances
  const about = { kind: 'tasks', node, paths: [pattern], command: 'skerry task list' } as const
  const lateMs = nowMs - dueSince
  const overdue = `has ${nameTasks(due)} due under '${pattern}', since ${spanOf(Math.max(lateMs, 0))}.`
  // The node that runs the tasks reports their failures, but nothing if it does not exist.
  if ((runsOn ?? node) !== node) {
    const advice = adviseOnNode(runsOn!)
    return lateMs > LATE_MS ? [{ ...about, urgency: 'later', says: overdue, advice }] : []
  }
  if (isReopening) return []
  if (isPaused) {
    const says = `will run ${nameTasks(due + survey.retrying)} under '${pattern}' once it is resumed.`
    const command = `skerry list '${pattern}'`
    if (due + survey.retrying === 0) return []
    return [{ ...about, urgency: 'later', says, advice: DELETE_FIRST, command }]
  }
  const findings = describeFailures(survey, nowMs).map((problem): Finding => ({
    ...about,
    urgency: 'now',
    ...problem,
  }))
  if (lateMs <= LATE_MS) return findings
  // A backlog is what a rate is declared for.
  const urgency = task.rate ? 'later' : 'now'
  const advice = task.rate
    ? `Their 'rate' allows ${task.rate.count} in ${task.rate.perMs} ms. If their number does not fall, raise it or 'concurrency', and look for errors in the log.`
    : `${NOT_BEGUN} If they are only slow, raise 'concurrency'.`
  return [...findings, { ...about, urgency, says: overdue, advice }]
}

/** Reports a recurring task that no server has set. It is never due, so nothing else would show that it does not run. */
export function diagnoseMissing(
  { pattern, task }: DeclaredTask,
  missingMs: number,
  { node, isPaused }: Circumstances,
): Finding[] {
  if (missingMs <= LATE_MS || isPaused) return []
  const { runsOn = node } = task
  const says = `has no entry of the scheduled task '${pattern}', so no server seems to run it.`
  const about = { kind: 'tasks', node, paths: [pattern], says } as const
  if (runsOn === node) return [{ ...about, urgency: 'now', advice: NOT_BEGUN }]
  return [{ ...about, urgency: 'later', advice: adviseOnNode(runsOn) }]
}

function describeFailures(
  { pattern, givenUp, inDoubt, invalid, troubled, unbooked }: TaskSurvey,
  nowMs: number,
): Pick<Finding, 'says' | 'advice'>[] {
  const describe = ({ path, error }: TroubledTask) =>
    `such as '${path}'. ${error === undefined ? 'The cause is in the log.' : `Its error: ${error}`}`
  const retry = `skerry task retry '${pattern}'`
  const problems: Pick<Finding, 'says' | 'advice'>[] = []
  if (unbooked && nowMs - unbooked.atMs < UNBOOKED_MS)
    problems.push({
      says: `has not stored the outcome of '${unbooked.path}', which was cancelled after its effect had begun. Its error: ${unbooked.error}`,
      advice:
        'Check what the effect has done, such as a charge, and correct it by hand. The log names further ones. This finding ends after a day.',
    })
  const abandoned = troubled.find(({ state }) => state === 'givenUp')
  if (abandoned)
    problems.push({
      says: `has given up ${nameTasks(givenUp)}, ${describe(abandoned)}`,
      advice: `Remove the cause, and run ${retry}. Or delete those that are no longer needed.`,
    })
  const doubted = troubled.find(({ state }) => state === 'inDoubt')
  if (doubted)
    problems.push({
      says: `holds ${nameTasks(inDoubt)} that may have run before a loss, ${describe(doubted)}`,
      advice:
        'If all that it writes is there, and it sets no task, delete it. Otherwise undo what has returned of its writes, enter what its lost runs did elsewhere, such as charges, and run skerry task retry with its path.',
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
