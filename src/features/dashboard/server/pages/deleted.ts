import { groupOf } from '../sorted-paths.ts'
import type { Principal } from '../../../../server/access/access.ts'
import { msOf, previewOf } from './preview.ts'
import { Matcher } from './matcher.ts'
import { isOnPage, searchIn, timeIn } from './query.ts'
import type { PagesSource } from './source.ts'

/** Deletes that are at most this far apart count as one burst, and can be restored together. */
const BURST_GAP_MS = 2000

/** The maximum number of deleted paths that the dashboard request `api=deletes` returns. */
const MAX_DELETES = 100

/** A series of deletes in quick succession. All deleted paths have the same first segment, `group`. */
interface Burst {
  readonly group: string
  fromMs: number
  readonly toMs: number
  count: number
}

/**
 * Searches the deleted entries, newest first. Also groups deletes made in quick succession, so that they can be
 * restored together.
 */
export async function deletedPage(
  { inspector }: PagesSource,
  query: URLSearchParams,
  principal: Principal,
) {
  const search = searchIn(query)
  const matcher = new Matcher(search)
  const [fromMs, toMs] = [timeIn(query, 'from', 0), timeIn(query, 'to', Infinity)]
  const latestBursts = new Map<string, Burst>()
  const bursts = new Set<Burst>()
  const entries = []
  let [held, total] = [0, 0]
  for await (const deletion of inspector.deletions(
    (path) => principal.may('read', path),
    principal,
  )) {
    const { path } = deletion
    const deletedMs = msOf(deletion.stamp)
    const burst = joinBurst(latestBursts, groupOf(path), deletedMs)
    held++
    if (deletedMs < fromMs || deletedMs > toMs || !matcher.covers(path)) continue
    const explained = matcher.needsValues ? await inspector.explain(deletion, principal) : undefined
    if (explained && !matcher.accepts(path, explained.last?.entry.data ?? '{}')) continue
    if (!isOnPage(search, total++)) continue
    const { writer: by, last } = explained ?? (await inspector.explain(deletion, principal))
    if (last) bursts.add(burst)
    const kept = last && { version: last.version, ...previewOf(last.entry, matcher) }
    entries.push({ path, deletedMs, by, ...kept })
  }
  return { entries, total, held, bursts: [...bursts].filter(({ count }) => count > 1) }
}

/**
 * Counts a delete in a burst: a series of deletes in quick succession under the path prefix `group`. A gap longer than
 * `BURST_GAP_MS` starts a new burst. Pass the deletes newest first.
 */
function joinBurst(latest: Map<string, Burst>, group: string, deletedMs: number): Burst {
  let burst = latest.get(group)
  if (burst === undefined || burst.fromMs - deletedMs > BURST_GAP_MS) {
    latest.set(group, (burst = { group, fromMs: deletedMs, toMs: deletedMs, count: 0 }))
  }
  burst.fromMs = deletedMs
  burst.count++
  return burst
}

/** Lists the last deletes without their values, newest first. */
export async function deletesPage(
  { inspector }: PagesSource,
  _query: URLSearchParams,
  principal: Principal,
) {
  const deletes = await inspector.deletes(
    MAX_DELETES,
    (path) => principal.may('read', path),
    principal,
  )
  return deletes.map(({ path, deleted, writer, version }) => {
    return { path, deletedMs: msOf(deleted), by: writer, version }
  })
}
