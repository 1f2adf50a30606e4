import { type Entry, timestampOf } from '../../core/entry.ts'
import { backoffSpanMs } from '../../core/backoff.ts'
import { NS_PER_MS, nsToMs } from '../../core/env.ts'
import { wholeTimestamp } from '../../core/merge/merge.ts'
import { EVERYTHING, isGlob } from '../../core/path.ts'
import type { StateParts } from '../../state/parts.ts'
import { queryOf } from '../../state/reads/range.ts'
import { Selection } from '../../state/reads/selection.ts'
import {
  assignFields,
  computeKey,
  markCronTime,
  MAX_DUE_MS,
  MIN_DUE_MS,
  readTask,
} from '../../state/rules/task-entry.ts'
import { PatchEdit } from '../../state/writes/patch-edit.ts'
import type { Decide, Write } from '../../store/entry-store.ts'
import {
  DEFAULT_ATTEMPTS,
  type DeclaredTask,
  FIRST_RETRY_MS,
  MAX_JITTER_MS,
  MAX_RETRY_MS,
  type Schedule,
} from './definition.ts'
import type { PossibleRepeat } from './doubt.ts'

/**
 * A try patches only these fields, and the key if there is none. A whole write would undo a cancel that is on its way
 * from another node, and give this key to a task that replaces the entry there.
 */
const PATCHED_FIELDS = '{"dueAt":0,"tries":0,"_task":{"dueAt":0}}'
const PATCHED_WITH_KEY = '{"dueAt":0,"tries":0,"_task":{"dueAt":0,"key":0}}'
const PATCHED_BY_DOUBT = '{"dueAt":0,"_task":{"doubtedTry":0}}'

/** The number of tasks with `dueAt: 0` that are put in order at a time. */
const MAX_QUEUED = 10_000

/** A try as its entry records it. */
export interface RecordedTry {
  readonly entry: Entry
  readonly key: string
  readonly attempt: number
  readonly dueAt: number
  readonly now: number
}

/** Returns the time from which a task is due. `dueAt: 0` counts from its write. */
export function findDueTime(entry: Entry): number {
  return readTask(entry.data).dueAt || nsToMs(timestampOf(entry))
}

/** Reads and updates the entries of one kind of scheduled task. These are the node's own writes, and pass no filter. */
export class TaskEntries {
  readonly #parts: StateParts
  readonly #declared: DeclaredTask
  /** The paths of tasks with `dueAt: 0`, the oldest last. The index has them by path, which may be a hash. */
  #queue: string[] = []

  constructor(parts: StateParts, declared: DeclaredTask) {
    this.#parts = parts
    this.#declared = declared
  }

  get nowMs(): number {
    return nsToMs(this.#parts.store.time())
  }

  /** Lists at least the first `limit` tasks that have a time, soonest first. The index finds them without a scan. */
  async listSoonest(limit: number): Promise<Entry[]> {
    const { pattern } = this.#declared
    if (!isGlob(pattern)) {
      const entry = await this.#parts.store.read(pattern)
      return entry && typeof readTask(entry.data).dueAt === 'number' ? [entry] : []
    }
    let atOnce = await this.#readQueue(limit)
    if (atOnce.length < limit) {
      await this.#fillQueue()
      atOnce = await this.#readQueue(limit)
    }
    const timed = await this.#listTimed(limit)
    return [...atOnce, ...timed].sort((a, b) => findDueTime(a) - findDueTime(b))
  }

  /**
   * Counts a try and sets the time of the next one, before anything runs. So a crash needs no cleanup, and a task that
   * ends the process is given up too. Resolves to undefined if the task is no longer due.
   * @throws SKERRY_ACTIONS_PAUSED
   */
  async recordTry(path: string): Promise<RecordedTry | undefined> {
    const { env, pause } = this.#parts
    let recorded: Omit<RecordedTry, 'entry'> | undefined
    const entry = await this.#patch(path, (stored) => {
      pause?.assertRunning()
      const now = this.nowMs
      const { dueAt: time, tries, record } = readTask(stored?.data)
      if (!stored || typeof time !== 'number' || time > now) return undefined
      // A time of a schedule keeps its key if it comes again after a wrong clock. Other tasks without a key have come by
      // an import, or from a node that lacks the option.
      const mark = record.cron ? markCronTime(time) : `${wholeTimestamp(stored)}`
      const key = record.key ?? computeKey(path, mark, env.hash)
      const dueAt = record.dueAt ?? Math.min(findDueTime(stored), now)
      const attempt = tries + 1
      recorded = { key, attempt, dueAt, now }
      const retryAt = this.#findRetryTime(attempt)
      return assignFields(stored.data!, {
        dueAt: retryAt,
        tries: attempt,
        _task: { ...record, key, dueAt, ...(retryAt === null && { lastTry: attempt }) },
      })
    })
    return entry && { ...recorded!, entry }
  }

  /** True if the task was cancelled or replaced, so that no further try follows. */
  async isGone({ entry, key }: RecordedTry): Promise<boolean> {
    return readTask((await this.#parts.store.read(entry.path))?.data).record.key !== key
  }

  /** Counts the pause before the next try from the failure, unless somebody has changed the task meanwhile. */
  async postpone({ entry, attempt }: RecordedTry): Promise<void> {
    const dueAt = this.#findRetryTime(attempt)
    if (dueAt === null) return
    await this.#patch(entry.path, (stored) =>
      stored?.data === entry.data ? assignFields(entry.data!, { dueAt }) : undefined,
    )
  }

  /** Returns undefined unless a loss or a recovered write is later than the time from which the task could run. */
  findPossibleRepeat({ entry, dueAt }: RecordedTry): PossibleRepeat | undefined {
    const { taskRepeats } = this.#parts
    const { record } = readTask(entry.data)
    // The entry of a cron has none, and a link or an import may have brought any value.
    const earliest = /^\d+$/.test(record.notRunUntil ?? '')
      ? BigInt(record.notRunUntil!)
      : BigInt(Math.floor(dueAt)) * NS_PER_MS
    // A recovered task still existed at the time of its copy.
    const recoveredAt = taskRepeats.readRecovered(entry.path)
    const notRunUntil = recoveredAt > earliest ? recoveredAt : earliest
    const { lostUntil } = taskRepeats
    if (notRunUntil >= lostUntil && notRunUntil >= taskRepeats.readRecovered(EVERYTHING))
      return undefined
    const secondRunMs = this.#declared.schedule?.findNext(dueAt) ?? Infinity
    return {
      notRunUntil,
      hasSeveralRuns: secondRunMs <= nsToMs(lostUntil),
      isConfirmed: record.doubtedTry !== undefined,
    }
  }

  /** Holds a task until an operator retries or deletes it. */
  async holdInDoubt({ entry, key, attempt }: RecordedTry): Promise<void> {
    const decide: Decide = (stored) => {
      const { record } = readTask(stored?.data)
      if (record.key !== key) return undefined
      return assignFields(stored!.data!, { dueAt: null, _task: { ...record, doubtedTry: attempt } })
    }
    await this.#patch(entry.path, decide, PATCHED_BY_DOUBT)
  }

  /** Makes the write that ends a task, unless it was cancelled or replaced. A recurring one gets its next time. */
  planEnd({ entry, key, dueAt, now }: RecordedTry): Write {
    const { schedule } = this.#declared
    const decide: Decide = (stored) => {
      if (readTask(stored?.data).record.key !== key) return undefined
      // A time that has come during the run is due at once.
      return schedule ? printNextRun(schedule, Math.max(now, dueAt)) : null
    }
    return { path: entry.path, decide }
  }

  /** Sets the entry of a recurring task if it is missing, of another schedule, or was set by a clock that ran ahead. */
  async keepScheduled(schedule: Schedule): Promise<void> {
    const { store } = this.#parts
    const { pattern: path } = this.#declared
    const decide: Decide = (stored) => {
      const now = this.nowMs
      const { dueAt, tries, record } = readTask(stored?.data)
      // Once a run has begun, `dueAt` is the time of its next try.
      const isOutdated = tries === 0 && (record.cron ?? schedule.text) !== schedule.text
      const latest = isOutdated ? now : schedule.findNext(schedule.findNext(now))
      const isKept = dueAt === null || (dueAt !== undefined && dueAt <= latest)
      return isKept ? undefined : printNextRun(schedule, now)
    }
    if (decide(await store.read(path)) !== undefined) await store.write([{ path, decide }])
  }

  /** Returns null after the last try. */
  #findRetryTime(attempt: number): number | null {
    const { task, schedule } = this.#declared
    const now = this.nowMs
    const spanMs = backoffSpanMs(attempt - 1, FIRST_RETRY_MS, MAX_RETRY_MS)
    // Tasks that have failed together must not retry together, or a provider with a limit refuses most of them again.
    const jitterMs = Math.floor(this.#parts.env.random() * Math.min(spanMs / 2, MAX_JITTER_MS))
    const retryAt = now + spanMs - jitterMs
    if (schedule) return Math.min(retryAt, schedule.findNext(now))
    return attempt < (task.attempts ?? DEFAULT_ATTEMPTS) ? retryAt : null
  }

  async #fillQueue(): Promise<void> {
    const query = queryOf({ where: { dueAt: 0 }, order: 'asc' })
    const oldest = new Selection(query.compare, MAX_QUEUED)
    const options = { members: [], restart: () => oldest.clear() }
    await this.#parts.search.each(this.#declared.pattern, query, options, (fields, place) =>
      oldest.add(query.placeOf(place!, fields)),
    )
    this.#queue = Array.from(oldest.places(), ({ path }) => path).reverse()
  }

  /** Reads the oldest tasks of the queue, and drops those that have begun or gone. */
  async #readQueue(limit: number): Promise<Entry[]> {
    const found: Entry[] = []
    while (found.length < limit && this.#queue.length > 0) {
      const entry = await this.#parts.store.read(this.#queue.pop()!)
      if (entry && readTask(entry.data).dueAt === 0) found.push(entry)
    }
    this.#queue.push(...found.map(({ path }) => path).reverse())
    return found
  }

  async #listTimed(limit: number): Promise<Entry[]> {
    const where = { dueAt: { gte: MIN_DUE_MS, lte: MAX_DUE_MS } }
    const query = queryOf({ where, orderBy: 'dueAt', order: 'asc', limit })
    const selection = new Selection(query.compare, limit)
    await this.#parts.search.select(this.#declared.pattern, query, selection)
    return selection.entries()!
  }

  /** Resolves to the entry if it has changed. */
  async #patch(path: string, decide: Decide, fields?: string): Promise<Entry | undefined> {
    const edit = (stored: Entry) => {
      const data = fields ?? (readTask(stored.data).record.key ? PATCHED_FIELDS : PATCHED_WITH_KEY)
      return new PatchEdit({ data }, false).of(stored)
    }
    // The data is not the node's own, so the write must attach none of its files.
    const [written] = await this.#parts.store.write([{ path, decide, edit, relayed: true }])
    return written!.changed ? written!.entry : undefined
  }
}

function printNextRun({ text, findNext }: Schedule, afterMs: number): string {
  return JSON.stringify({ dueAt: findNext(afterMs), _task: { cron: text } })
}
