import { nsToMs } from '../../core/env.ts'
import { isGlob } from '../../core/path.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import { type Fields, PATH } from '../../core/query/key.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { StateParts } from '../../state/parts.ts'
import { queryOf } from '../../state/reads/range.ts'
import { isDueTime, readTask } from '../../state/rules/task-entry.ts'
import { DEFAULT_ATTEMPTS, INDEXED_FIELDS } from './definition.ts'
import { findDueTime } from './entries.ts'
import { TaskFailures } from './failures.ts'
import type { TaskState, TaskSurvey, TroubledTask } from './operator-api.ts'
import type { TaskRunner } from './runner.ts'
import { type Circumstances, explainWait } from './status.ts'

const MAX_EXAMPLES = 10

export interface TaskRow {
  readonly path: string
  readonly state: TaskState
  readonly dueAt: number | undefined
  readonly tries: number
}

/** Visits each task of a runner with its state. If the index gives up, `restart` is called, and all come again. */
export async function visitTasks(
  { store, search, env }: StateParts,
  runner: TaskRunner,
  visitor: (row: TaskRow) => void,
  restart: () => void,
): Promise<void> {
  const { pattern, task } = runner.declared
  const nowMs = nsToMs(store.time())
  const classify = (path: string, dueAt: unknown, tries: number): TaskState => {
    if (runner.running.has(path)) return 'running'
    if (dueAt === null) return 'held'
    if (!isDueTime(dueAt)) return 'invalid'
    if (tries > 0) return 'retrying'
    return dueAt <= nowMs ? 'due' : 'waiting'
  }
  /** Tasks that have stopped after a try. Only the entry tells why, since `attempts` may have been raised. */
  let stopped: TaskRow[] = []
  const visit = (fields: Fields): void => {
    const path = fields(PATH) as string
    const dueAt = fields('dueAt', INDEXED_FIELDS)
    const stored = fields('tries')
    const tries = typeof stored === 'number' ? stored : 0
    const state = classify(path, dueAt, tries)
    const row = { path, state, dueAt: isDueTime(dueAt) ? dueAt : undefined, tries }
    if (state === 'held' && tries > 0) stopped.push(row)
    else visitor(row)
  }
  const restartAll = (): void => {
    stopped = []
    restart()
  }
  await store.catchUp?.()
  if (isGlob(pattern))
    await search.each(pattern, queryOf({}), { members: INDEXED_FIELDS, restart: restartAll }, visit)
  else {
    const entry = await store.read(pattern)
    if (entry) visit(fieldsOf(entry))
  }
  await new TimeSlice(env).each(stopped, async (row) => {
    const { record } = readTask((await store.read(row.path))?.data)
    const isGivenUp =
      record.lastTry === row.tries || row.tries >= (task.attempts ?? DEFAULT_ATTEMPTS)
    if (record.doubtedTry === row.tries) visitor({ ...row, state: 'inDoubt' })
    else visitor(isGivenUp ? { ...row, state: 'givenUp' } : row)
  })
}

/** Counts the tasks of a runner by their state, and finds those that need an operator. */
export async function surveyTasks(
  parts: StateParts,
  runner: TaskRunner,
  circumstances: Circumstances,
): Promise<TaskSurvey> {
  const { store } = parts
  const { pattern, task } = runner.declared
  let tally = new Tally()
  await visitTasks(
    parts,
    runner,
    (row) => tally.add(row),
    () => (tally = new Tally()),
  )
  const failures = new TaskFailures(parts)
  let failed = tally.triedAgain
  // Only the server that runs a first try knows that it has yet to end, so the others go by its error.
  await new TimeSlice(parts.env).each(tally.triedOnce, async (path) => {
    if (failures.read(path, readTask((await store.read(path))?.data).record.key)) failed++
  })
  const troubled: TroubledTask[] = []
  for (const { path, state, dueAt, tries } of tally.troubled) {
    const { record } = readTask((await store.read(path))?.data)
    const error = failures.read(path, record.key)?.error
    troubled.push({ path, state, tries, nextAt: dueAt, setFor: record.dueAt, error })
  }
  const first = tally.firstDue && (await store.read(tally.firstDue.path))
  return {
    pattern,
    runsOn: task.runsOn,
    whyWaiting: explainWait(task.runsOn, circumstances),
    ...tally.counts,
    failed,
    dueSince: first && findDueTime(first),
    nextAt: tally.nextAt,
    troubled,
    unbooked: runner.unbooked,
  }
}

class Tally {
  readonly counts: Record<TaskState, number> = {
    waiting: 0,
    due: 0,
    running: 0,
    retrying: 0,
    givenUp: 0,
    inDoubt: 0,
    held: 0,
    invalid: 0,
  }
  nextAt: number | undefined
  firstDue: TaskRow | undefined
  /** The tasks that are not held: the paths of those with one try, and the number of those with more. */
  readonly triedOnce: string[] = []
  triedAgain = 0
  /** For each state that needs attention, the tasks with the most tries. */
  readonly #examples = new Map<TaskState, TaskRow[]>([
    ['givenUp', []],
    ['inDoubt', []],
    ['invalid', []],
    ['retrying', []],
    ['running', []],
  ])

  get troubled(): TaskRow[] {
    return [...this.#examples.values()].flat()
  }

  add(row: TaskRow): void {
    const { state, dueAt, tries } = row
    this.counts[state]++
    if (state !== 'held' && tries === 1) this.triedOnce.push(row.path)
    if (state !== 'held' && tries > 1) this.triedAgain++
    if (state === 'waiting' || state === 'retrying')
      this.nextAt = Math.min(this.nextAt ?? Infinity, dueAt!)
    if (state === 'due' && dueAt! < (this.firstDue?.dueAt ?? Infinity)) this.firstDue = row
    const examples = this.#examples.get(state)
    const isFirstTry = state === 'running' && tries <= 1
    if (!examples || isFirstTry || tries <= (examples[MAX_EXAMPLES - 1]?.tries ?? -1)) return
    examples.push(row)
    examples.sort((a, b) => b.tries - a.tries)
    examples.splice(MAX_EXAMPLES)
  }
}
