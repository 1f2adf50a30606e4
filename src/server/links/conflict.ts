import type { Conflict } from '../../sync/options.ts'
import { type Logger, silent } from '../log.ts'

interface ConflictHook {
  readonly onConflict?: ((conflict: Conflict) => unknown) | undefined
  readonly logger?: Logger | undefined
}

/** Wraps `onConflict` to run asynchronously, outside the merge. Its errors are only logged. */
export function conflictHook({
  onConflict,
  logger = silent,
}: ConflictHook): (conflict: Conflict) => void {
  if (onConflict === undefined) return () => undefined
  return (conflict) => {
    const { path } = conflict.winner
    Promise.resolve(conflict)
      .then(onConflict)
      .catch((error: unknown) => logger.warn({ err: error, path }, 'a hook of conflicts failed'))
  }
}
