import { pack, readTimestamp, readText, readTuple, unpack } from '../../core/codec.ts'
import type { RevertRun } from '../../core/merge/merge.ts'
import { timestampKey } from '../../store/layout.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'

// Stores the periods that this node has reverted. A revert leaves no trace at a path whose mistake is overwritten, so a
// revert of that later write would otherwise bring the mistake back.

const MAX_RUNS = 1000

export interface StoredRun extends RevertRun {
  readonly pattern: string
  /** The last path of an unfinished run; undefined once it has done all. */
  readonly upTo: string | undefined
  /** True if a write was refused. A later revert may free the unique value that it needs. */
  readonly hasRefusals: boolean
}

/** Reads the runs, oldest first. */
export async function loadRuns(store: Store): Promise<StoredRun[]> {
  return (await store.notes(RECORD.reverted)).map(({ value }) => {
    const [pattern, since, until, by, beganAt, endedAt, upTo, hasRefusals, isInterrupted] =
      readTuple(unpack(value), 'revert')
    return {
      pattern: readText(pattern, 'pattern'),
      since: readTimestamp(since, 'time'),
      until: readTimestamp(until, 'time'),
      by: by === null ? undefined : readText(by, 'author'),
      beganAt: readTimestamp(beganAt, 'time'),
      endedAt: readTimestamp(endedAt, 'time'),
      upTo: upTo === null ? undefined : readText(upTo, 'path'),
      hasRefusals: hasRefusals === true,
      isInterrupted: isInterrupted === true,
    }
  })
}

/** Saves a run, or its further progress, and drops the oldest of `stored` beyond the limit. */
export async function saveRun(
  store: Store,
  run: StoredRun,
  stored: readonly StoredRun[],
): Promise<void> {
  const { pattern, since, until, by = null, beganAt, endedAt, upTo = null } = run
  const clamped = (time: bigint) => (time < 0n ? 0n : time > endedAt ? endedAt : time)
  const value = pack([
    pattern,
    clamped(since),
    clamped(until),
    by,
    beganAt,
    endedAt,
    upTo,
    run.hasRefusals,
    run.isInterrupted,
  ])
  const dropped = stored.slice(0, 1 - MAX_RUNS).map((old) => ({ name: nameOf(old) }))
  await store.saveNotes([...dropped, { name: nameOf(run), value }])
}

function nameOf({ beganAt }: StoredRun): string {
  return RECORD.reverted + timestampKey(beganAt)
}
