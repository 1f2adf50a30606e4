import { compare, type Entry, timestampOf } from '../../core/entry.ts'
import type { HybridClock } from '../../core/hlc.ts'
import { EVERYTHING } from '../../core/path.ts'
import {
  competingWrites,
  counterResetsIn,
  deviceAssignmentsIn,
  FRESH_NS,
  isDeviceWrite,
  isUncertainMark,
  lastWriteIn,
  timestampOrigin,
} from '../../core/merge/merge.ts'
import type { Feed } from '../feed/feed.ts'
import type { Corrections, WrongPeriod } from '../commit/corrections.ts'
import type { Group } from '../commit/group.ts'
import { isWithin } from '../commit/late-delivery.ts'
import type { Submit } from '../commit/queue.ts'
import type { StoredVersion } from '../stored-version.ts'
import type { StoreEngine } from '../store-engine.ts'
import { floorOf, isOwn, type Knowledge } from '../commit/replaced.ts'
import type { WriteTimes, WrongTimes } from './write-times.ts'

interface RestampHost {
  readonly engine: Pick<StoreEngine, 'walk'>
  readonly clock: HybridClock
  readonly feed: Feed
  readonly written: WriteTimes
  readonly knowledge: Knowledge
  readonly corrections: Corrections
  /** The time before which corrections may be forgotten. */
  readonly horizon: bigint
  /** Gives the store's change feed a new epoch (identity), as part of the group commit `group`. */
  renew(group: Group): void
  readonly submit: Submit
}

/**
 * Corrects the timestamps of local versions that were written under a wrong clock and are still unacknowledged.
 * @returns the number of corrected versions
 */
export async function restamp(host: RestampHost): Promise<number> {
  const { clock, feed, engine, written } = host
  if (!clock.isAhead(clock.mark) && !written.anyWrong) return 0
  const survey = new DriftSurvey(clock)
  const wrong = new Set<string>()
  const edited = new Set<string>()
  const { firstWrongSeq } = written
  const note = (stored: StoredVersion): void => {
    const { entry } = stored
    survey.note(entry)
    if (written.correctedTimestamp(writeSeqOf(stored), timestampOf(entry)) !== undefined)
      wrong.add(entry.path)
    if (entry.members && stored.from === '' && stored.seq >= firstWrongSeq) edited.add(entry.path)
  }
  const stop = feed.watch(({ changes }) => changes.forEach(note))
  try {
    for await (const chunk of engine.walk({ by: 'path', pattern: EVERYTHING })) chunk.forEach(note)
    const expired = await host.corrections.expired(host.horizon)
    return await host.submit((group) => {
      for (const key of expired) group.keep({ key })
      for (const stored of group.records.values()) note(stored)
      const before = [...edited].flatMap((path) => group.held(path) ?? [])
      const count = restampOwn(host, survey, wrong, group)
      markMisdatedResets(host, before, group)
      return count
    })
  } finally {
    stop()
  }
}

/** Returns the sequence number at which a version got its timestamp. A backfill keeps the time of its source. */
function writeSeqOf({ seq, replaced }: StoredVersion): number {
  return replaced?.own?.sourceSeq ?? seq
}

/** Collects the paths with timestamps too far in the future, and tracks the highest acceptable timestamp. */
class DriftSurvey {
  /** The paths with a current or former version whose timestamp is too far in the future. */
  readonly ahead = new Set<string>()
  highest = 0n
  readonly #clock: HybridClock

  constructor(clock: HybridClock) {
    this.#clock = clock
  }

  note(entry: Entry): void {
    const timestamp = timestampOf(entry)
    if (this.#clock.isAhead(timestamp)) this.ahead.add(entry.path)
    else if (timestamp > this.highest) this.highest = timestamp
  }
}

/** True if a clock correction may lower this version's timestamp. Only unacknowledged local writes qualify. */
function mayLower(stored: StoredVersion, knowledge: Knowledge, clock: HybridClock): boolean {
  // A write that overrules a future-dated version needs its high timestamp, unless no peer knows that version.
  const mustStay =
    stored.entry.overrules && (!stored.replaced?.own || clock.isAhead(floorOf(stored, knowledge)))
  return !mustStay && mayRestamp(stored, knowledge)
}

function mayRestamp(stored: StoredVersion, knowledge: Knowledge): boolean {
  const { entry, seq } = stored
  // A merged version from a peer also contains other nodes' timestamps, which can't be distinguished from ours.
  const isOwnWhole = entry.members === undefined && entry.origin === knowledge.nodeId
  return (isOwnWhole || isOwn(stored, knowledge.nodeId)) && !knowledge.acknowledged(entry.path, seq)
}

/**
 * Corrects the timestamps of local writes that no peer has acknowledged, after a clock error.
 * @param wrong the paths written while the clock was wrong
 */
function restampOwn(host: RestampHost, survey: DriftSurvey, wrong: Set<string>, group: Group) {
  const { clock, knowledge, written } = host
  const due: { held: StoredVersion; stamp: bigint | undefined }[] = []
  const paths = new Set([...survey.ahead, ...wrong])
  for (const path of paths) {
    const stored = group.held(path)
    if (stored === undefined || !mayRestamp(stored, knowledge)) continue
    const timestamp = timestampOf(stored.entry)
    const right =
      timestampOrigin(stored.entry) === knowledge.nodeId
        ? written.correctedTimestamp(writeSeqOf(stored), timestamp)
        : written.correctedDelivery(writeSeqOf(stored), timestamp)
    if ((right ?? 0n) <= timestamp && !mayLower(stored, knowledge, clock)) continue
    if (right === undefined && !clock.isAhead(timestamp)) continue
    due.push({
      held: stored,
      stamp:
        right ??
        written.timeAfterStep(writeSeqOf(stored)) ??
        likelyTimestamp(timestamp, written.likelyOffset(writeSeqOf(stored)), clock),
    })
  }
  due.sort((a, b) => (timestampOf(a.held.entry) < timestampOf(b.held.entry) ? -1 : 1))
  if (clock.isAhead(clock.mark)) clock.lower(survey.highest)
  const wrongTimes = written.wrongTimes()
  const moves = due.map(({ held, stamp }): Move => {
    const keptUpTo = lastCorrectDelivery(held.entry, stamp ?? clock.time(), wrongTimes)
    return { before: held.entry, floor: group.restamp(held, stamp, keptUpTo) }
  })
  saveCorrections(host, group, moves, due.length === paths.size ? 'all' : 'some')
  // A peer may have merged versions without acknowledging them, so a full repair follows.
  if (due.length > 0) host.renew(group)
  group.afterwards(() => written.clear())
  return due.length
}

/**
 * Marks a counter as uncertain if it may have been reset under the wrong clock, and the correction has not moved that
 * reset by the clock's error. All writes of an entry move by one amount, which is exact only for the last one.
 * @param versions those written since the clock went wrong, before their correction
 */
function markMisdatedResets(
  { written, knowledge }: RestampHost,
  versions: readonly StoredVersion[],
  group: Group,
): void {
  const [periods, wrongTimes] = [written.wrongPeriods(), written.wrongTimes()]
  const isRight = (stamp: bigint, moved: bigint) =>
    moved === 0n
      ? wrongTimes.areAfter(stamp) ||
        periods.every(({ to, shift }) => shift > 0n && stamp > to + shift - FRESH_NS)
      : wrongTimes.include(stamp) &&
        periods.some(({ shift }) => isWithin(moved - shift, -FRESH_NS, FRESH_NS))
  for (const before of versions) {
    const { entry, seq, from } = before
    if (from !== '' || knowledge.acknowledged(entry.path, seq)) continue
    const after = group.held(entry.path)!
    const [floor, corrected] = [floorOf(before, knowledge), counterResetsIn(after.entry)]
    const keys = [...counterResetsIn(entry)].flatMap(([key, stamp]) =>
      stamp <= floor || isRight(stamp, (corrected.get(key) ?? stamp) - stamp) ? [] : key,
    )
    if (keys.length > 0) group.markUncertain(after, keys)
  }
}

/** An entry whose writes above `floor` have been corrected. */
interface Move {
  readonly before: Entry
  readonly floor: bigint
}

function saveCorrections(
  { corrections, written }: RestampHost,
  group: Group,
  moves: readonly Move[],
  corrected: 'some' | 'all',
): void {
  const entries = moves.flatMap(({ before, floor }) => {
    const { entry } = group.held(before.path)!
    const writes = competingWrites(entry, undefined, floor).sort((a, b) =>
      compare(a.stamp, b.stamp),
    )
    if (writes.length === 0) return []
    const [first, last] = [writes[0]!.stamp, writes.at(-1)!.stamp]
    const shift = last - lastWriteIn(before).stamp
    return { path: entry.path, shift, first, last, hasDeviceWrites: writes.some(isDeviceWrite) }
  })
  const periods = written.wrongPeriods().map((period): WrongPeriod => ({ ...period, corrected }))
  // Writes from before the last boot have no clock samples.
  if (periods.length === 0 && entries.length > 0) {
    const { shift, first, last } = entries.at(-1)!
    periods.push({ shift, from: first - shift, to: last - shift, corrected: 'some' })
  }
  if (periods.length === 0) return
  corrections.savePeriods(group, periods)
  const start = periods[0]!.from + periods[0]!.shift
  const since = entries.reduce((least, { first }) => (first < least ? first : least), start)
  for (const { path, ...entry } of entries) corrections.saveEntry(group, path, { ...entry, since })
}

/**
 * Finds the last write within an entry that a device may have dated by a correct clock; 0 if there is none.
 * @param right the corrected timestamp of the entry
 */
function lastCorrectDelivery(entry: Entry, right: bigint, wrongTimes: WrongTimes): bigint {
  if (entry.members === undefined) return 0n
  const earlier = competingWrites(entry, undefined, 0n).filter(
    (write) => isDeviceWrite(write) && wrongTimes.areAfter(write.stamp),
  )
  // If an edit that waited offline were dated too late, it would beat newer writes that it never saw.
  const raised = right > timestampOf(entry) ? deviceAssignmentsIn(entry) : []
  const newest = lastWriteIn(entry)
  // A mark is dated 1 ns after its reset.
  const last = isUncertainMark(entry, newest) ? newest.stamp - 1n : newest.stamp
  return [...earlier, ...raised.filter(({ stamp }) => !wrongTimes.include(stamp))]
    .filter(({ stamp }) => stamp < last && stamp < right)
    .reduce((most, { stamp }) => (stamp > most ? stamp : most), 0n)
}

/**
 * Estimates the correct timestamp of a write whose real time is unknown, by subtracting the clock's error.
 * Undefined if the clock is not fast, or if the estimate is still too far in the future.
 */
function likelyTimestamp(
  timestamp: bigint,
  offset: bigint,
  clock: HybridClock,
): bigint | undefined {
  const likely = timestamp + offset
  return offset < 0n && !clock.isAhead(likely) ? likely : undefined
}
