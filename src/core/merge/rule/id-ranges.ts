import { compare } from '../../entry.ts'
import { authorOf, isKeyed, isVoid, type Ledger, type AdditionRow, type IdRange } from './ledger.ts'
import { sourceOf } from './tally.ts'

// One addition may be accepted by two nodes: a device delivers it again, or a request is retried. The id in both rows
// shows the duplicate. But a row loses its id when it folds. An id range remembers the sender and time span of folded
// rows, so that a possible duplicate marks the counter as uncertain instead of silently counting twice.

/** The most ranges that name their sender, and the most of the rest, which are one for each source. */
const MAX_RANGES = 128

const ANYBODY = '*'

/** Makes a range of each row that another node may have accepted too. */
export function idRangesOf(rows: readonly AdditionRow[]): IdRange[] {
  return rows.flatMap((row) => {
    if (row.id === 0n) return []
    const { source, serial, stamp } = row
    const sender = isKeyed(row) ? row.writer || ' ' : authorOf(row).origin
    return { source, sender, serial, voided: isVoid(row) ? serial : 0n, first: stamp, last: stamp }
  })
}

/** Joins the id ranges of each source and sender, and bounds their number. */
export function joinIdRanges(idRanges: readonly IdRange[]): IdRange[] {
  const all = combined(idRanges)
  const named = new Set(all.filter(({ sender }) => sender !== ANYBODY).slice(0, MAX_RANGES))
  const rest = all.flatMap((range) => (named.has(range) ? [] : { ...range, sender: ANYBODY }))
  return [...named, ...combined(rest).slice(0, MAX_RANGES)]
}

function combined(idRanges: readonly IdRange[]): IdRange[] {
  const all = new Map<string, IdRange>()
  for (const range of idRanges) {
    const key = `${range.source} ${range.sender}`
    const known = all.get(key) ?? range
    all.set(key, {
      ...range,
      serial: higher(known.serial, range.serial),
      voided: higher(known.voided, range.voided),
      first: lower(known.first, range.first),
      last: higher(known.last, range.last),
    })
  }
  return [...all.values()].sort(
    (a, b) => compare(b.serial, a.serial) || compare(a.source, b.source),
  )
}

/** Lists the id ranges that may stand for an offline client's addition. */
export function idRangesAround(
  idRanges: readonly IdRange[],
  names: readonly string[],
  timestamp: bigint,
) {
  return idRanges.filter(
    ({ sender, first, last }) =>
      first <= timestamp && timestamp <= last && (sender === ANYBODY || names.includes(sender)),
  )
}

/** Returns the timestamp of the latest addition that may count twice in the union of two ledgers, or 0. */
export function doubtBetween(a: Ledger, b: Ledger): bigint {
  return higher(doubtOf(a, b), doubtOf(b, a))
}

function doubtOf(folding: Ledger, other: Ledger): bigint {
  if (!folding.idRanges?.length) return 0n
  const theirs = [...(other.idRanges ?? []), ...idRangesOf(other.rows)]
  // Leave out keys that still have their rows: the node that has folded the others knows those, and compares them.
  const unchecked = idRangesOf(other.rows.filter((row) => !isKeyed(row)))
  const news = unknownTo(folding, [...(other.idRanges ?? []), ...unchecked])
  let doubt = 0n
  for (const { source, voided, last } of theirs) {
    const own = voided > 0n ? folding.idRanges.filter((each) => each.source === source) : []
    // One side has found a duplicate, after the other had folded it.
    if (own.some((each) => each.serial >= voided) && own.every((each) => each.voided < voided))
      doubt = higher(doubt, last)
  }
  // A side that knew of both has compared them already.
  for (const mine of unknownTo(other, folding.idRanges))
    for (const each of news)
      if (mayOverlap(mine, each)) doubt = higher(doubt, lower(mine.last, each.last))
  return doubt
}

/** True if one ledger has rows with keys that are yet to be compared with those that the other has folded. */
export function awaitsKeyCheck(a: Ledger, b: Ledger): boolean {
  const awaits = (folding: Ledger, other: Ledger) =>
    unknownTo(other, folding.idRanges ?? []).length > 0 &&
    unknownTo(folding, idRangesOf(other.rows.filter(isKeyed))).length > 0
  return awaits(a, b) || awaits(b, a)
}

function unknownTo({ tallies, idRanges = [], rows }: Ledger, all: readonly IdRange[]): IdRange[] {
  if (all.length === 0) return []
  const reach = new Map<string, bigint>()
  const sums = tallies.map((tally) => ({ source: sourceOf(tally), serial: tally.serial }))
  for (const { source, serial } of [...sums, ...idRanges, ...rows])
    reach.set(source, higher(serial, reach.get(source) ?? 0n))
  return all.filter(({ source, serial }) => serial > (reach.get(source) ?? 0n))
}

function mayOverlap(a: IdRange, b: IdRange): boolean {
  if (a.sender !== b.sender && a.sender !== ANYBODY && b.sender !== ANYBODY) return false
  // A retry under a key has a timestamp of its own.
  const hasKeys = a.sender.startsWith(' ') || b.sender.startsWith(' ')
  return hasKeys || (a.first <= b.last && b.first <= a.last)
}

function higher(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}

function lower(a: bigint, b: bigint): bigint {
  return a < b ? a : b
}
