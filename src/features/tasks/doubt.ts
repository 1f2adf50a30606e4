import { isSameJson } from '../../core/json.ts'
import { collectionOf } from '../../core/path.ts'
import type { StateParts } from '../../state/parts.ts'
import type { TaskRepeats } from '../../state/losses/task-repeats.ts'
import { isAddition } from '../../state/writes/once.ts'
import type { WriteRequest } from '../../state/writes/writing.ts'
import type { Decide, Write } from '../../store/entry-store.ts'

// Devices can return what a task has written, but not the task's end. Its second run would then add or number twice.

const OTHER_KEYS =
  'it may have run several times before a loss, and would set the tasks of those runs under new keys'

/** Stops a task that may repeat its work from before a loss, until an operator has looked at it. */
export class TaskInDoubt extends Error {}

/** A task that may have run before a loss. */
export interface PossibleRepeat {
  /** The timestamp after which that run would have been. */
  readonly notRunUntil: bigint
  /** True for a cron of which several times came before the loss. This run has the key of only the first. */
  readonly hasSeveralRuns: boolean
  /** True if an operator has retried it after it was in doubt. */
  readonly isConfirmed: boolean
}

/**
 * Returns the writes of a task's `run`, which fail if they could repeat recovered ones. Also records them, so that a
 * copy which returns later can't repeat them either.
 * @throws TaskInDoubt
 */
export async function guardRepeat(
  parts: StateParts,
  path: string,
  { notRunUntil, hasSeveralRuns, isConfirmed }: PossibleRepeat,
  { requests, writes }: { requests: readonly WriteRequest[]; writes: readonly Write[] },
): Promise<readonly Write[]> {
  const { rules, taskRepeats } = parts
  const setsTask = ({ op, path: target }: WriteRequest) =>
    (op === 'set' || op === 'push') && target !== path && rules.tasks.has(target)
  if (hasSeveralRuns && !isConfirmed && requests.some(setsTask)) throw new TaskInDoubt(OTHER_KEYS)
  const patterns = await listCumulative(parts, requests)
  if (patterns.length > 0) await taskRepeats.noteRepeat(patterns, notRunUntil)
  if (isConfirmed) return writes
  return writes.map((write) => refuseIfRecovered(write, notRunUntil, taskRepeats))
}

/** Lists where writes add to a counter or to a collection. Any other write replaces that of the first run. */
async function listCumulative(
  { store }: StateParts,
  requests: readonly WriteRequest[],
): Promise<string[]> {
  const patterns: string[] = []
  for (const request of requests) {
    const { op, path } = request
    if (op === 'push' || isAddition(request)) patterns.push(path)
    else if (op === 'set' && !(await store.read(path))) patterns.push(collectionOf(path))
  }
  return patterns
}

/** Makes a write fail if it would change what a recovery has brought back from a time when its task could run. */
function refuseIfRecovered(write: Write, notRunUntil: bigint, repeats: TaskRepeats): Write {
  const { path } = write
  if (typeof path !== 'string') return write
  const decide: Decide = (stored, ...rest) => {
    const data = write.decide(stored, ...rest)
    if (data === undefined || isSameJson(data ?? 'null', stored?.data ?? 'null')) return data
    // The first run may have created the entry at another path, as by the next free number or by a push with the time.
    const patterns = stored ? [path] : [path, collectionOf(path)]
    const recovered = patterns.find((pattern) => repeats.readRecovered(pattern) > notRunUntil)
    if (recovered === undefined) return data
    throw new TaskInDoubt(
      `it may have written '${recovered}' before a loss, and devices have returned that`,
    )
  }
  return { ...write, decide }
}
