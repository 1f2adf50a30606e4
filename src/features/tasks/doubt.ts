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
 * @param pendingAt the last timestamp at which the task is known not to have run
 */
export function refuseIfRecovered(write: Write, pendingAt: bigint, times: RecoveredTimes): Write {
  const { path, isKeyedPath } = write
  if (typeof path !== 'string') return write
  // The path of a push depends on its data, which may differ from that of the first run.
  const pattern = isKeyedPath ? collectionOf(path) : path
  if (times.read(pattern) <= pendingAt) return write
  const decide: Decide = (stored, ...rest) => {
    const data = write.decide(stored, ...rest)
    const isUnchanged = data === undefined || isSameJson(data ?? 'null', stored?.data ?? 'null')
    if (!isUnchanged) throw new TaskInDoubt(pattern)
    return data
  }
  return { ...write, decide }
}
