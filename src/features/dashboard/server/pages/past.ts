import type { Entry } from '../../../../core/entry.ts'
import { skerryError } from '../../../../core/errors.ts'
import type { JournalPage } from '../../journal.ts'
import { joinFields } from '../../../../core/json.ts'
import { valuesOf } from '../../../../core/merge/merge.ts'
import { EVERYTHING } from '../../../../core/path.ts'
import { TimeSlice } from '../../../../core/time-slice.ts'
import { assertMay, type Principal } from '../../../../server/access/access.ts'
import {
  type LoggedConflict,
  type LoggedVersion,
  MAX_VALUE_CHARACTERS,
} from '../journal/conflicts.ts'
import { sideOf } from './preview.ts'
import { Matcher } from './matcher.ts'
import { isOnPage, searchIn, timeIn } from './query.ts'
import type { PagesSource } from './source.ts'

const DAY_MS = 86_400_000

/** Reads up to 24 hours of recorded outages, metrics and write conflicts; by default the last 24 hours. */
export async function journalPage(
  source: PagesSource,
  query: URLSearchParams,
  principal: Principal,
): Promise<JournalPage> {
  assertMay(principal, 'monitor', EVERYTHING)
  const { journal, inspector } = source
  await journal.refresh()
  const toMs = Math.min(timeIn(query, 'to', Infinity), journal.nowMs)
  const fromMs = timeIn(query, 'from', toMs - DAY_MS)
  if (fromMs >= toMs || toMs - fromMs > DAY_MS) {
    throw skerryError(
      'RANGE_INVALID',
      'from',
      fromMs,
      "use a past time within 24 hours before 'to'",
    )
  }
  const conflicts = [...journal.conflicts.records.values()]
    .filter(({ atMs }) => atMs >= fromMs && atMs <= toMs)
    .map(({ atMs, path }) => {
      const isNamed = principal.may('read', path) && !inspector.isFiltered(path)
      return isNamed ? { atMs, path } : { atMs }
    })
  const samples = journal.samples.between(fromMs, toMs)
  return { fromMs, toMs, ...journal.incidents.between(fromMs, toMs), samples, conflicts }
}

/** Lists a page of the conflicts, newest first, with both values. */
export async function conflictsPage(
  source: PagesSource,
  query: URLSearchParams,
  principal: Principal,
) {
  assertMay(principal, 'monitor', EVERYTHING)
  const search = searchIn(query)
  const matcher = new Matcher(search)
  await source.journal.refresh()
  const slice = new TimeSlice(source.env)
  const conflicts = []
  let total = 0
  for (const logged of [...source.journal.conflicts.records.values()].reverse()) {
    if (slice.isOver) await slice.next()
    const { path } = logged
    if (!principal.may('read', path) || !matcher.covers(path)) continue
    const conflict = await shownConflict(source, logged, principal)
    if (conflict === undefined) continue
    const sides = [conflict.winner, conflict.loser]
    if (!sides.some(({ text }) => matcher.accepts(path, text ?? '{}'))) continue
    if (isOnPage(search, total++)) conflicts.push(conflict)
  }
  return { conflicts, total }
}

/** Prepares a logged write conflict for display. Returns undefined if a read filter hides one of its versions. */
async function shownConflict(
  { state, inspector }: PagesSource,
  logged: LoggedConflict,
  principal: Principal,
) {
  const { atMs, path, members } = logged
  const winner = inspector.shown(entryOf(path, logged.winner))
  const loser = inspector.shown(entryOf(path, logged.loser))
  if (winner === undefined || loser === undefined) return undefined
  const current = await state.peek(path)
  if (current === undefined && inspector.isFiltered(path)) return undefined
  const present = current === undefined ? null : current.data!
  const isSmall = (present?.length ?? 0) <= MAX_VALUE_CHARACTERS
  const showsPast = inspector.history.showsPast(path, principal)
  const side = (entry: Entry, { data, origin }: LoggedVersion) => {
    const written = { ...sideOf(inspector, entry, principal), origin, text: undefined }
    if (data === undefined) return written
    const text = only(members, entry.data)
    const stands = isSmall && text === only(members, present)
    return { ...written, ...((stands || showsPast) && { text }), stands }
  }
  // Writing a filtered value back would erase the fields that the filter hides.
  const restorable =
    showsPast &&
    loser.data !== null &&
    loser.data === logged.loser.data &&
    (members === undefined || (present !== null && winner.data !== null))
  const counts = restorable ? await state.countsSetBack(path, loser.data) : []
  return {
    atMs,
    path,
    winner: side(winner, logged.winner),
    loser: side(loser, logged.loser),
    partial: members !== undefined,
    current: current && state.versionOf(current),
    restorable,
    ...(counts.length > 0 && members === undefined && { counts }),
  }
}

/** Returns the JSON object `data` with only the fields named in `fields`, or whole if `fields` is undefined. */
function only(fields: readonly string[] | undefined, data: string | null): string | null {
  if (fields === undefined || data === null) return data
  const names = new Set(fields)
  return joinFields(new Map([...valuesOf(data)].filter(([name]) => names.has(name))))
}

function entryOf(path: string, { created, updated, data = null, ...author }: LoggedVersion): Entry {
  return { path, created: BigInt(created), updated: BigInt(updated), data, ...author }
}
