import type { Env } from '../../../core/env.ts'
import { sleep } from '../../../core/sleep.ts'
import type { Catalog, Header, LogEnd } from './catalog.ts'
import { parseRunFolder, RUNS } from './names.ts'

// A restored node takes over only from one that is gone. An idle node looks like a lost one, so it watches its bucket,
// and answers the run of a copy with a segment.

const WATCH_MS = 20_000

/** The time after its header for which a restored node waits for such an answer. */
const ANSWER_MS = WATCH_MS + 5000

/** The part of a restored node that ends its pause. */
export interface Successor {
  /** The end of the log that the restore has reached; undefined if there is nothing to decide. */
  readonly end: LogEnd | undefined
  confirm(): Promise<void>
  refuse(why: string): Promise<void>
}

/** A run whose header is in the bucket. */
export interface AnnouncedRun {
  readonly env: Env
  /** Repeats its requests until the bucket answers. */
  readonly catalog: Catalog
  readonly id: string
  readonly ancestors: Header['ancestors']
  readonly signal: AbortSignal
}

/**
 * Calls `answer` whenever another node has begun a run. Rejects once the signal is aborted.
 * @param hasDecisions is asked before each look, since an app without any needs none
 */
export async function watchForCopies(
  run: AnnouncedRun,
  hasDecisions: () => boolean,
  answer: () => void,
): Promise<never> {
  const { env, catalog, signal } = run
  let known = new Set([run.id, ...Object.keys(run.ancestors)])
  for (;;) {
    await sleep(env, WATCH_MS, signal)
    signal.throwIfAborted()
    if (!hasDecisions()) continue
    const folders = await catalog.bucket.list(RUNS)
    const ids = new Set(folders.flatMap((folder) => parseRunFolder(folder)?.id ?? []))
    signal.throwIfAborted()
    if (!ids.isSubsetOf(known)) answer()
    known = ids
  }
}

/**
 * Decides whether a restored node takes over. Of two copies that start together, at least one sees the other's header.
 * @param mayBeWatched false for an app without decisions, whose lost node has not watched its bucket
 */
export async function checkSuccession(
  run: AnnouncedRun,
  successor: Successor,
  mayBeWatched: boolean,
): Promise<void> {
  const { end } = successor
  if (end === undefined) return
  const dueMs = run.env.monotonicMs() + ANSWER_MS
  let objection = await findObjection(run, end)
  if (objection === undefined && mayBeWatched) {
    await sleep(run.env, dueMs - run.env.monotonicMs(), run.signal)
    objection = await findObjection(run, end)
  }
  run.signal.throwIfAborted()
  await (objection === undefined ? successor.confirm() : successor.refuse(objection))
}

async function findObjection({ catalog, id, ancestors }: AnnouncedRun, end: LogEnd) {
  const runs = await catalog.listRuns()
  if (!runs.some((run) => run.id === end.run))
    return 'this is not the backup from which the node was restored'
  if ((await catalog.listSegments(end.run, end.segments)).length > 0)
    return 'the original node has written to the backup since the restore'
  const rivals = await catalog.findRivals(runs, id, ancestors)
  return rivals.length > 0 ? 'another node has written to the backup' : undefined
}
