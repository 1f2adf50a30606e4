import { type Entry, timestampOf } from '../../core/entry.ts'
import {
  additionsTo,
  assignmentsIn,
  counterResetsIn,
  deviceAssignmentsIn,
  deviceResetsBetween,
  erasedAdditions,
  foreignRowsIn,
  FRESH_NS,
  isDeviceWrite,
  overruledAdditions,
  overruledSet,
  replacedValues,
  wholeTimestamp,
} from '../../core/merge/merge.ts'
import type { ConflictVersions } from '../replication.ts'
import type { Delivery } from '../store.ts'
import type { StoredVersion } from '../stored-version.ts'
import type { EntryCorrection } from './corrections.ts'
import { writerOf } from './edits.ts'
import type { GroupContext } from './group-context.ts'
import { correctionOf, isMoved, isWithin } from './late-delivery.ts'
import { floorOf } from './replaced.ts'
import type { Staging } from './staging.ts'

// Reports the writes of devices that could not be corrected, and may be out of order with those that were.

/** The versions before and after a delivery, or a merge with the version that a peer has `offered`. */
interface Change {
  readonly before: Entry | undefined
  readonly after: Entry
  readonly delivery?: Delivery
  /** The version that the delivery has met. */
  readonly stored?: StoredVersion | undefined
  readonly offered?: Entry
}

/** Marks the counters as uncertain whose value depends on whether a device's write was dated by the wrong clock. */
export function withUncertainCounters(
  change: Change,
  commit: Staging,
  context: GroupContext,
): Entry {
  const { after } = change
  const keys = [
    ...uncertainByCorrection(change, commit, context),
    ...uncertainByStep(change, commit, context),
    ...uncertainBySetBack(change, commit, context),
    ...uncertainByInexactCorrection(change, commit, context),
    ...uncertainByFutureReset(change, context),
    ...uncertainByFutureAdditions(change, context),
  ]
  // A mark would make a deferred version visible.
  const mayBeDeferred = !after.members && !after.overrules
  if (keys.length === 0 || (mayBeDeferred && context.clock.isAhead(timestampOf(after))))
    return after
  return markedUncertain(after, keys, context)
}

export function markedUncertain(
  entry: Entry,
  keys: readonly string[],
  context: GroupContext,
): Entry {
  const marked = writerOf({ entry, seq: 0, from: '' }, context).markUncertain(keys)
  return marked !== entry && entry.overrules ? { ...marked, overrules: true } : marked
}

/** Finds the corrected values that a device's write has replaced, though by the fast clock it would be the earlier one. */
export function conflictWithCorrected(
  change: Change,
  commit: Staging,
  context: GroupContext,
): ConflictVersions | undefined {
  const { before, after, delivery } = change
  if (!before || before === after) return undefined
  const saved = relevantCorrection(change, commit, context)
  if (!saved || saved.shift > 0n) return undefined
  const loss = replacedValues(
    before,
    after,
    (loser, winner) =>
      isDeviceWrite(winner) &&
      (!delivery || winner.stamp === delivery.stamp) &&
      mayBeUncorrected(winner.stamp, saved) &&
      isWithin(loser.stamp, saved.first, saved.last) &&
      winner.stamp + saved.shift < loser.stamp,
  )
  return loss && { winner: after, loser: before, ...loss }
}

/**
 * Finds the writes that a merge overrules after their devices were told that they took effect. A slow clock may have
 * dated them, which this node can't know, and the node that does know may never see them.
 */
export function overruledDeliveries(
  before: Entry,
  offered: Entry,
  winner: Entry,
  context: GroupContext,
): ConflictVersions[] {
  if (winner === before) return []
  // A `set` that has already been replaced here is left to its sender to report.
  const isNewSet =
    winner !== offered && winner.members && wholeTimestamp(offered) > wholeTimestamp(before)
  const losses = [
    [before, overruledAdditions(before, winner, context) ?? overruledSet(before, offered, winner)],
    [offered, isNewSet && overruledSet(offered, before, winner)],
  ] as const
  return losses.flatMap(([loser, loss]) => (loss ? { winner, loser, ...loss } : []))
}

/**
 * Remembers an uncorrected write that may be dated too early: an addition by another node's slow clock, or another write
 * that its device has set back to this node's time.
 */
export function noteUnconfirmedStep(
  { amounts, stamp, setBack, step = 0n }: Delivery,
  origin: string,
  commit: Staging,
  { clock, corrections }: GroupContext,
): void {
  // A step that would date the addition in the future is one of the device's own clock.
  if (amounts && step > 0n && !clock.isAhead(stamp + step))
    corrections.saveUnconfirmedStep(commit, origin, step, stamp)
  if (!amounts && setBack) corrections.saveUnconfirmedStep(commit, origin, 0n, stamp)
}

/** Finds the counters in which a peer's reset erases an addition that may be later. That peer may never see it. */
function uncertainByStep(
  { before, after, offered }: Change,
  commit: Staging,
  context: GroupContext,
): string[] {
  const { corrections, nodeId } = context
  if (!offered || !before?.members || before === after) return []
  const steps = corrections.unconfirmedSteps(commit)
  const slowPeriods = corrections.periods(commit).filter(({ shift }) => shift > 0n)
  if (steps.length === 0 && slowPeriods.length === 0) return []
  const erased = erasedAdditions(before, after).filter(isDeviceWrite)
  const saved = erased.length > 0 && correctionOf(after.path, commit, context)
  return erased
    .filter(({ author, stamp, competing }) => {
      const mayBeLater = (from: bigint, to: bigint, shift: bigint) =>
        isWithin(stamp, from, to) && stamp + shift > competing
      // A correction skips the additions that a slow clock has dated before a write which a peer has.
      const isSkipped = author.via === nodeId && !(saved && stamp >= saved.first)
      return (
        steps.some(
          ({ origin, from, to, step }) => origin === author.origin && mayBeLater(from, to, step),
        ) ||
        (isSkipped && slowPeriods.some(({ from, to, shift }) => mayBeLater(from, to, shift)))
      )
    })
    .map(({ key }) => key)
}

/** Finds the counters in which a peer's addition stays on top of a reset that was set back to this node's slow time. */
function uncertainBySetBack(
  { before, after, offered }: Change,
  commit: Staging,
  { corrections, nodeId }: GroupContext,
): string[] {
  if (!offered || !after.members || before === after) return []
  const slowPeriods = corrections.periods(commit).filter(({ shift }) => shift > 0n)
  if (slowPeriods.length === 0) return []
  return corrections.unconfirmedSteps(commit).flatMap(({ origin, step, to: last }) => {
    const period = slowPeriods.find(({ from, to }) => isWithin(last, from, to + FRESH_NS))
    if (step !== 0n || !period) return []
    const latest = last + period.shift
    const resets = deviceAssignmentsIn(after).flatMap(({ author, stamp }) =>
      author.origin === origin && isWithin(stamp, period.from, latest) ? stamp : [],
    )
    if (resets.length === 0) return []
    return foreignRowsIn(after, nodeId)
      .filter(({ stamp }) => stamp <= latest)
      .flatMap(({ fields, stamp }) => additionsTo(after, fields, stamp))
      .filter(({ stamp, competing }) => stamp > competing && resets.includes(competing))
      .map(({ key }) => key)
  })
}

/**
 * Finds the counters that a peer has reset before a wrong clock's end or the last corrected write, unless their entry
 * was moved by the clock's error.
 */
function uncertainByInexactCorrection(
  { before, after, offered }: Change,
  commit: Staging,
  context: GroupContext,
): string[] {
  if (!offered || !before?.members || before === after) return []
  const periods = context.corrections.periods(commit)
  if (periods.length === 0) return []
  const old = counterResetsIn(before)
  const resets = [...counterResetsIn(before, after)].filter(
    ([key, stamp]) => stamp !== old.get(key),
  )
  if (resets.length === 0) return []
  const { shift: moved = 0n, last = 0n } = correctionOf(after.path, commit, context) ?? {}
  const inexact = periods.filter(
    ({ from, shift }) =>
      timestampOf(before) > from + shift + FRESH_NS &&
      !isWithin(moved - shift, -FRESH_NS, FRESH_NS),
  )
  return resets.flatMap(([key, stamp]) =>
    inexact.some(({ to, shift }) => stamp < to + shift || stamp < last) ? key : [],
  )
}

/** Finds the counters in which an uncorrectable addition meets a future-dated reset that is unacknowledged or unseen. */
function uncertainByFutureReset(
  { after, delivery, stored }: Change,
  context: GroupContext,
): string[] {
  const { clock } = context
  if (!delivery?.amounts || delivery.step !== undefined || !clock.isAhead(timestampOf(after)))
    return []
  if (stored?.from !== '' || context.acknowledged(after.path, stored.seq)) return []
  const floor = floorOf(stored, context)
  const seen = delivery.seen?.stamp ?? floor
  return additionsTo(after, delivery.amounts, delivery.stamp)
    .filter(({ competing }) => (competing > floor || competing > seen) && clock.isAhead(competing))
    .map(({ key }) => key)
}

/**
 * Finds the counters in which a device's reset meets future-dated additions. Either they stay on top of it, or it is
 * future-dated too, and erases what disconnected nodes add until then. Those can't tell once that time has passed.
 */
function uncertainByFutureAdditions(
  { before, after, delivery }: Change,
  { clock }: GroupContext,
): string[] {
  if (!delivery || !before?.members || !clock.isAhead(timestampOf(before))) return []
  return deviceResetsBetween(before, after)
    .filter(({ competing }) => clock.isAhead(competing))
    .map(({ key }) => key)
}

/** Only the node that has corrected an entry knows by how much, so it also checks the writes that others have accepted. */
function uncertainByCorrection(change: Change, commit: Staging, context: GroupContext): string[] {
  const { before, after, delivery, offered } = change
  if (!before || !(before.members ?? after.members ?? offered?.members)) return []
  const saved = relevantCorrection(change, commit, context)
  if (!saved) return []
  const { shift, since, first, last } = saved
  const resets = deviceResetsBetween(before, after).filter(({ stamp, competing }) => {
    const [low, high] = shift < 0n ? [stamp + shift, stamp] : [stamp, stamp + shift]
    return mayBeUncorrected(stamp, saved) && competing >= first && low <= last && high >= first
  })
  const additions = delivery?.amounts ? additionsTo(after, delivery.amounts, delivery.stamp) : []
  if (offered && assignmentsIn(after).some(({ stamp }) => isWithin(stamp, first, last))) {
    for (const row of foreignRowsIn(offered, context.nodeId)) {
      if (
        !isDeviceWrite(row) ||
        !isWithin(row.stamp + shift, since, shift < 0n ? last : last + shift)
      )
        continue
      if (context.clock.isBeyondDrift(row.serial - row.stamp) || isMoved(row, context))
        additions.push(...additionsTo(after, row.fields, row.stamp))
    }
  }
  const misplaced = additions.filter(
    ({ stamp, competing }) =>
      isWithin(competing, first, last) &&
      stamp + shift >= since &&
      stamp > competing !== stamp + shift > competing,
  )
  return [...resets, ...misplaced].map(({ key }) => key)
}

/** Returns the entry's correction, unless the change is the write of a connected device. */
function relevantCorrection(
  { after, delivery }: Change,
  commit: Staging,
  context: GroupContext,
): EntryCorrection | undefined {
  const { clock, corrections } = context
  const isFresh =
    delivery && !delivery.setBack && !clock.isBeyondDrift(clock.time() - delivery.stamp)
  if (isFresh || corrections.periods(commit).length === 0) return undefined
  return correctionOf(after.path, commit, context)
}

/** A write that its device has set back is dated at its delivery, which follows all corrected ones. */
function mayBeUncorrected(stamp: bigint, { shift, since, last }: EntryCorrection): boolean {
  return stamp + shift >= since || stamp > last
}
