import type { Entry } from '../../core/entry.ts'
import type { StateParts } from '../../state/parts.ts'
import { readTask } from '../../state/rules/task-entry.ts'
import { findDueTime } from './entries.ts'
import { TaskFailures } from './failures.ts'
import type { TaskRunner } from './runner.ts'
import { type ListedTask, MAX_LISTED_TASKS, TASK_STATES, type TaskPage } from './operator-api.ts'
import { type TaskRow, visitTasks } from './survey.ts'

export interface TaskSearch {
  readonly accepts: (row: TaskRow) => boolean
  /** Returns the version of an entry as the caller sees it. */
  readonly versionOf: (entry: Entry) => string
  /** Counts from 1. */
  readonly page: number
  readonly limit: number
}

/** Lists a page of the tasks of all runners, by their state and then by their time. */
export async function listTasks(
  parts: StateParts,
  runners: readonly TaskRunner[],
  { accepts, versionOf, page, limit }: TaskSearch,
): Promise<Pick<TaskPage, 'rows' | 'total'>> {
  const found: FirstRows[] = []
  for (const runner of runners) {
    let first = new FirstRows()
    await visitTasks(
      parts,
      runner,
      (row) => accepts(row) && first.add(row),
      () => (first = new FirstRows()),
    )
    found.push(first)
  }
  const chosen = keepFirst(found.flatMap(({ rows }) => rows)).slice(
    (page - 1) * limit,
    page * limit,
  )
  const failures = new TaskFailures(parts)
  const rows: ListedTask[] = []
  for (const { path, state } of chosen) {
    const entry = await parts.store.read(path)
    if (!entry) continue
    const { dueAt, tries, record } = readTask(entry.data)
    const failure = failures.read(path, record.key)
    rows.push({
      path,
      state,
      tries,
      version: versionOf(entry),
      nextAt: typeof dueAt === 'number' ? findDueTime(entry) : undefined,
      setFor: record.dueAt,
      error: failure?.error,
      failedAt: failure?.atMs,
    })
  }
  return { rows, total: found.reduce((sum, { count }) => sum + count, 0) }
}

/** Counts rows, and holds at least the first ones, so that a million tasks need no long sort. */
class FirstRows {
  rows: TaskRow[] = []
  count = 0

  add(row: TaskRow): void {
    this.count++
    if (this.rows.push(row) === 2 * MAX_LISTED_TASKS) this.rows = keepFirst(this.rows)
  }
}

function keepFirst(rows: TaskRow[]): TaskRow[] {
  return rows.sort(compareRows).slice(0, MAX_LISTED_TASKS)
}

function compareRows(a: TaskRow, b: TaskRow): number {
  return (
    TASK_STATES.indexOf(a.state) - TASK_STATES.indexOf(b.state) ||
    (a.dueAt ?? 0) - (b.dueAt ?? 0) ||
    (a.path < b.path ? -1 : 1)
  )
}
