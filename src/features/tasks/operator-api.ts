// What the routes of scheduled tasks answer, for the node, the commands and the dashboard.

import { counted } from '../../core/fleet/format.ts'

/**
 * - `waiting`, `due`: not tried yet
 * - `retrying`: waits for another try
 * - `givenUp`: has had its last try
 * - `inDoubt`: may have made its writes before a loss, so it waits for an operator
 * - `held`: has `dueAt: null` by a write
 * - `invalid`: has no valid `dueAt`, as after an import
 */
export type TaskState = (typeof TASK_STATES)[number]

/** In the order of a list, which begins with the tasks that need an operator. */
export const TASK_STATES = [
  'givenUp',
  'inDoubt',
  'invalid',
  'retrying',
  'running',
  'due',
  'held',
  'waiting',
] as const

export interface TroubledTask {
  readonly path: string
  readonly state: TaskState
  readonly tries: number
  /** The time of its next try. All times are Unix milliseconds. */
  readonly nextAt: number | undefined
  /** The time for which it was set. */
  readonly setFor: number | undefined
  /** The cause of its last failure, if that was on this node. */
  readonly error: string | undefined
}

/** A row of `GET /_skerry/tasks/list`. */
export interface ListedTask extends TroubledTask {
  /** The version of its entry, for a retry or delete that must not hit another task at its path. */
  readonly version: string
  /** The time of `error`. */
  readonly failedAt: number | undefined
}

export interface TaskPage {
  readonly tasks: readonly TaskSurvey[]
  readonly rows: readonly ListedTask[]
  /** The number of tasks that were found. Only the first {@link MAX_LISTED_TASKS} are on a page. */
  readonly total: number
}

export const MAX_LISTED_TASKS = 1000

/** A task whose effect has happened, but whose writes never will. */
export interface UnbookedTask {
  readonly path: string
  readonly error: string
  readonly atMs: number
}

/** The scheduled tasks of one glob or path, with their number in each state. */
export interface TaskSurvey extends Readonly<Record<TaskState, number>> {
  readonly pattern: string
  readonly runsOn: string | undefined
  /** Set if this node does not run the due tasks now. */
  readonly whyWaiting: string | undefined
  /** The number of tasks that have failed a try and are not held, also while the next one runs. */
  readonly failed: number
  /** The time since which an untried task is due. */
  readonly dueSince: number | undefined
  /** The soonest time of the tasks that wait. */
  readonly nextAt: number | undefined
  /** Examples of the tasks that have failed or can't run. */
  readonly troubled: readonly TroubledTask[]
  readonly unbooked: UnbookedTask | undefined
}

export const nameTasks = (count: number) => counted(count, 'scheduled task')
