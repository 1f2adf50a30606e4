import type { Entry } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { isSameJson } from '../../core/json.ts'
import { isObject } from '../../core/merge/merge.ts'
import { matches } from '../../core/path.ts'
import type { Writer } from '../../store/entry-store.ts'
import {
  assignFields,
  markCronTime,
  omitNodeFields,
  type ParentTask,
  readTask,
  splitTask,
  type TaskRecord,
} from './task-entry.ts'

const NEEDS_TIME =
  "it needs 'dueAt': milliseconds as from Date.now(), 0 for at once, or null to hold it"

const HAS_BEGUN = "it has begun, so a patch can't move it; set it, which makes a new task"

interface TaskWrite {
  readonly before?: Entry | undefined
  readonly isPatch?: boolean | undefined
  /** True for an earlier version of the entry, which brings its own `tries` and key. */
  readonly isRestored?: boolean | undefined
  readonly notBeforeMs?: number | undefined
  readonly parent?: ParentTask | undefined
}

/** @param mark makes the key repeatable. Without it, the key is a new one. */
type CreateKey = (path: string, mark: string | undefined) => string

/** Decides who may change scheduled tasks, and what their entries must contain. */
export class TaskRules {
  readonly patterns: readonly string[]
  readonly #createKey: CreateKey
  readonly #now: () => bigint

  constructor(patterns: readonly string[], createKey: CreateKey, now: () => bigint) {
    this.#now = now
    this.patterns = patterns
    this.#createKey = createKey
  }

  has(path: string): boolean {
    for (const pattern of this.patterns) if (matches(pattern, path)) return true
    return false
  }

  /**
   * A task runs with the permissions of the node, so a broad `write` must not reach it. The writer of an action's
   * effects has every permission.
   * @throws SKERRY_TASK_FORBIDDEN
   */
  assertMayChange(path: string, by: Writer | undefined): void {
    if (by && this.has(path) && !by.may('admin', path)) throw skerryError('TASK_FORBIDDEN', path)
  }

  /**
   * Returns the data to store for a task. A `set` makes a new task, with a new key.
   * @param check applies the app's filter and schema, which don't know the fields of the node
   * @throws SKERRY_TASK_INVALID, and what `check` throws
   */
  admit(path: string, data: string, write: TaskWrite, check: (own: string) => string): string {
    const { before, isPatch, isRestored, notBeforeMs = 0, parent } = write
    const given = splitTask(data)
    const stored = splitTask(before?.data)
    const assertKept = (name: string) => {
      if (!isSameJson(given.get(name) ?? 'null', stored.get(name) ?? 'null'))
        throw skerryError('TASK_INVALID', path, `only the node writes '${name}'; leave it out`)
    }
    // A `set` may repeat what it has read.
    if (!isRestored && (isPatch || given.has('tries'))) assertKept('tries')
    if (!isRestored && isPatch) assertKept('_task')
    let own = omitNodeFields(data)
    // In a merge patch, `dueAt: null` removes the field.
    if (isPatch && isObject(own) && !given.has('dueAt')) own = assignFields(own, { dueAt: null })
    own = omitNodeFields(check(own))
    const { dueAt } = readTask(own)
    if (dueAt === undefined) throw skerryError('TASK_INVALID', path, NEEDS_TIME)
    const { tries, record: kept } = readTask(isPatch || isRestored ? data : undefined)
    const record = { ...kept, ...(isPatch && this.#keepDueRun(path, before)) }
    // A task that runs again after a restore must set its tasks under their former keys, or each would charge twice.
    const key = record.key ?? this.#createKey(path, parent?.key)
    const isMoved = dueAt && !isRestored && (!isPatch || dueAt !== readTask(before?.data).dueAt)
    const notRunUntil = `${this.#findEarliestRunTime(dueAt ?? 0, parent)}`
    if (!isMoved) {
      const _task = isPatch || isRestored ? { ...record, key } : { key, notRunUntil }
      return assignFields(own, { ...(tries > 0 && { tries }), _task })
    }
    // The end of the try would delete the moved task, and a new key could repeat a payment.
    if (tries > 0) throw skerryError('TASK_INVALID', path, HAS_BEGUN)
    if (dueAt >= notBeforeMs) return assignFields(own, { _task: { key, notRunUntil } })
    return assignFields(own, { dueAt: notBeforeMs, _task: { key, dueAt, notRunUntil } })
  }

  /** A cron that is due keeps that run's time and key through a patch, since the run may have been before a loss. */
  #keepDueRun(path: string, before: Entry | undefined): TaskRecord | undefined {
    const { dueAt, record } = readTask(before?.data)
    if (!record.cron || record.key || !dueAt || dueAt > this.#now() / NS_PER_MS) return undefined
    return { dueAt, key: this.#createKey(path, markCronTime(dueAt)) }
  }

  /** If a parent runs for the second time, its first run may have set this task too, with the same delay. */
  #findEarliestRunTime(dueAt: number, parent: ParentTask | undefined): bigint {
    const now = this.#now()
    const delay = BigInt(Math.floor(dueAt)) * NS_PER_MS - now
    return (parent?.notRunUntil ?? now) + (delay > 0n ? delay : 0n)
  }
}

export const NO_TASKS = new TaskRules(
  [],
  () => '',
  () => 0n,
)
