import type { Hash } from '../../core/entry.ts'
import { fieldsIn, joinFields } from '../../core/json.ts'
import { isObject } from '../../core/merge/merge.ts'

// The entry of a scheduled task has the app's data with `dueAt`, and two fields that only the node writes.

/** The range of `dueAt`, from 1973 to 5138. Seconds would be due at once, and microseconds never. */
export const MIN_DUE_MS = 1e11
export const MAX_DUE_MS = 1e14

const NODE_FIELDS: readonly string[] = ['tries', '_task']

const KEY_DIGITS = 32

/** The field `_task`. */
export interface TaskRecord {
  /** It is part of the data, since a clock correction or a recovery may change the entry's timestamps. */
  readonly key?: string
  /** The time for which the task was set. `dueAt` has moved on to the next try. */
  readonly dueAt?: number
  /** The try after which the node gives the task up, whatever its `attempts` are later. */
  readonly lastTry?: number
  /** The timestamp up to which the task can't have run, as digits. A patch that holds or releases it leaves this. */
  readonly notRunUntil?: string
  /** The try that has stopped, since the task may have run before a loss. An operator's retry is not stopped again. */
  readonly doubtedTry?: number
  /** The schedule by which the node has set the task. */
  readonly cron?: string
}

/** The task whose `run`, or the call whose action, sets a task. */
export interface ParentTask {
  readonly key: string
  /** Set if it may have run before a loss: the timestamp up to which it had not. */
  readonly notRunUntil: bigint | undefined
}

export interface TaskFields {
  /** Null while the task is held or given up; undefined if the entry has no valid time. */
  readonly dueAt: number | null | undefined
  readonly tries: number
  readonly record: TaskRecord
}

export function isDueTime(value: unknown): value is number {
  return value === 0 || (typeof value === 'number' && value >= MIN_DUE_MS && value <= MAX_DUE_MS)
}

export function splitTask(data: string | null | undefined): Map<string, string> {
  return data && isObject(data) ? fieldsIn(data) : new Map<string, string>()
}

/** Reads a task. Links and imports pass no rule, so its fields may have any value. */
export function readTask(data: string | null | undefined): TaskFields {
  const fields = splitTask(data)
  const parse = (name: string): unknown => JSON.parse(fields.get(name) ?? 'false')
  const dueAt = parse('dueAt')
  const tries = parse('tries')
  return {
    dueAt: dueAt === null || isDueTime(dueAt) ? dueAt : undefined,
    tries: typeof tries === 'number' && tries > 0 ? tries : 0,
    record: { ...(parse('_task') as TaskRecord) },
  }
}

export function omitNodeFields(data: string): string {
  const fields = splitTask(data)
  const removed = NODE_FIELDS.filter((name) => fields.delete(name))
  return removed.length > 0 ? joinFields(fields) : data
}

/** Sets fields of a task, and keeps the digits of all others. */
export function assignFields(data: string, values: object): string {
  const fields = splitTask(data)
  for (const [name, value] of Object.entries(values)) fields.set(name, JSON.stringify(value))
  return joinFields(fields)
}

export const markCronTime = (ms: number): string => `at ${ms}`

/** Computes the key of a task from something that tells it from all other tasks of its path. */
export function computeKey(path: string, mark: string, hash: Hash): string {
  return hash(`${path}\n${mark}`).slice(0, KEY_DIGITS)
}
