import type { Catalog, Run } from './catalog.ts'

/** The point in a node's logs at which a restore stops. */
export interface Moment {
  readonly atMs: number
  /** The last segment that is not later. All before it belong to the restore too, even if a fast clock has dated them. */
  readonly last?: { readonly run: string; readonly number: number } | undefined
}

export const NEWEST: Moment = { atMs: Infinity }

/** @param lineage a run and its ancestors, oldest first */
export async function findMoment(
  catalog: Catalog,
  lineage: readonly Run[],
  atMs: number,
): Promise<Moment> {
  if (atMs === Infinity) return NEWEST
  const base = lineage.flatMap(({ bases }) => bases).findLast(({ endMs }) => endMs <= atMs)
  let last: Moment['last']
  let hasPassed = false
  /** The time of the last segment before the first later one. */
  let floorMs = -Infinity
  for (const { id } of lineage.filter((run) => !base || run.id >= base.run)) {
    const segments = await catalog.listSegments(id, id === base?.run ? base.until : 0)
    for (const { number, lastCommitMs } of segments) {
      hasPassed ||= lastCommitMs > atMs
      if (!hasPassed) floorMs = lastCommitMs
      // A time below the floor is that of a slow clock, and must not bring in the later writes before it.
      if (lastCommitMs >= floorMs && lastCommitMs <= atMs) last = { run: id, number }
    }
  }
  return { atMs, last }
}

/** Says whether a restore includes the segment with this number and time. */
export function isReached(
  { atMs, last }: Moment,
  run: string,
  number: number,
  timeMs: number,
): boolean {
  if (timeMs <= atMs) return true
  return last !== undefined && (run === last.run ? number <= last.number : run < last.run)
}
