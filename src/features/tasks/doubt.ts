import { isSameJson } from '../../core/json.ts'
import { collectionOf } from '../../core/path.ts'
import type { RecoveredTimes } from '../../state/recovered-times.ts'
import type { Decide, Write } from '../../store/entry-store.ts'

// Devices can return what a task has written, but not the task's end. Its second run would then add or number twice.

/** Stops a task whose writes may have returned by a recovery, until an operator has looked at them. */
export class TaskInDoubt extends Error {
  constructor(pattern: string) {
    super(`it may have written '${pattern}' before a loss, and devices have returned that`)
  }
}

/**
 * Makes a write of a task fail if it would change what a recovery has brought back from a time when the task could run.
 * @param notRunUntil the last timestamp at which the task is known not to have run
 */
export function refuseIfRecovered(write: Write, notRunUntil: bigint, times: RecoveredTimes): Write {
  const { path } = write
  if (typeof path !== 'string') return write
  const decide: Decide = (stored, ...rest) => {
    const data = write.decide(stored, ...rest)
    if (data === undefined || isSameJson(data ?? 'null', stored?.data ?? 'null')) return data
    // The first run may have created the entry at another path, as by the next free number or by a push with the time.
    const patterns = stored ? [path] : [path, collectionOf(path)]
    const recovered = patterns.find((pattern) => times.read(pattern) > notRunUntil)
    if (recovered !== undefined) throw new TaskInDoubt(recovered)
    return data
  }
  return { ...write, decide }
}
