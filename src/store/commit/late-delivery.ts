import { compare, type Entry } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import {
  alignedShift,
  assignmentsIn,
  competingWrites,
  foreignRowsIn,
  FRESH_NS,
  isDeviceWrite,
  type Timestamped,
} from '../../core/merge/merge.ts'
import type { Delivery } from '../store.ts'
import type { StoredVersion } from '../stored-version.ts'
import type { EntryCorrection, WrongPeriod } from './corrections.ts'
import { editOf, horizonAt, idOf, mintedTimestamp } from './edits.ts'
import type { GroupContext } from './group-context.ts'
import type { Staging } from './staging.ts'

// A write that waited on a device through a clock correction is still dated by the wrong clock. It must keep its order
// both with the writes that were corrected, and with those that could not be.

/**
 * How far from a clock error a write may be dated, and still be attributed to it. Errors such as a whole hour recur, so
 * a matching step at another time is more likely one of the device's own clock.
 */
const MARGIN_NS = 86_400_000n * NS_PER_MS

export interface DeliveryTime {
  readonly stamp: bigint
  /** The entry's correction, extended by this write. */
  readonly correction?: EntryCorrection
}

/** Finds the timestamp with which a device's write is merged. */
export function deliveryTime(
  delivery: Delivery,
  stored: StoredVersion | undefined,
  commit: Staging,
  context: GroupContext,
): DeliveryTime {
  const { clock, corrections } = context
  const { stamp, step, setBack, path } = delivery
  if (step === 0n && !setBack) return { stamp }
  const periods = corrections.periods(commit)
  if (periods.length === 0 && !step) return { stamp }
  const saved = correctionOf(path, commit, context)
  const minted = mintedTimestamp(delivery)
  const late = new LateWrite(delivery, stored, context)
  // A device can't tell a step of the node's time from one of its own clock, so the node has to confirm it.
  const isStep = (shift: bigint) => !!step && !clock.isBeyondDrift(shift - step)
  const period = periods.findLast(
    ({ shift, from, to }) => isStep(shift) && isWithin(minted, from - FRESH_NS, to + MARGIN_NS),
  )
  if (period) {
    const isOfPeriod = saved && saved.last >= period.from + period.shift
    return late.datedIn(period, isOfPeriod ? saved : undefined)
  }
  if (saved && isStep(saved.shift) && minted + saved.shift <= saved.last + MARGIN_NS)
    return extended(saved, late.shiftedBy(saved.shift))
  // The device may come from another node, whose corrected additions have arrived here.
  if (step && step < 0n && late.hasForeignShift(isStep)) return { stamp: late.shiftedBy(step) }
  return saved ? late.orderedWithin(saved) : { stamp }
}

/** False for a device's addition that still has the timestamp from which its id was made, however long it has waited. */
export function isMoved(
  { id, author, stamp }: Timestamped & { id: bigint },
  context: GroupContext,
): boolean {
  return id !== idOf(`${author.origin} ${stamp}`, context)
}

/** Ignores an expired record, which stays in the store until the next correction. */
export function correctionOf(
  path: string,
  commit: Staging,
  context: GroupContext,
): EntryCorrection | undefined {
  const saved = context.corrections.ofEntry(commit, path)
  return saved && saved.last >= horizonAt(context.clock.time(), context) ? saved : undefined
}

class LateWrite {
  readonly #delivery: Delivery
  readonly #stored: StoredVersion | undefined
  readonly #context: GroupContext
  readonly #minted: bigint

  constructor(delivery: Delivery, stored: StoredVersion | undefined, context: GroupContext) {
    this.#delivery = delivery
    this.#stored = stored
    this.#context = context
    this.#minted = mintedTimestamp(delivery)
  }

  /** Corrects the timestamp. Leaves it if the result is in the future, as when the device's clock was set too. */
  shiftedBy(shift: bigint): bigint {
    const right = this.#minted + alignedShift(shift)
    return this.#context.clock.isAhead(right) ? this.#delivery.stamp : right
  }

  /** True if another node has moved an addition by the step. A row's serial number keeps the time of its arrival. */
  hasForeignShift(isStep: (shift: bigint) => boolean): boolean {
    const rows = this.#stored ? foreignRowsIn(this.#stored.entry, this.#context.nodeId) : []
    return rows.some(
      (row) =>
        isStep(row.stamp - row.serial) &&
        this.#minted <= row.serial + MARGIN_NS &&
        isMoved(row, this.#context),
    )
  }

  /** Corrects a write that the clock of `period` has dated, unless it would pass one that keeps a date of that clock. */
  datedIn(period: WrongPeriod, saved: EntryCorrection | undefined): DeliveryTime {
    // The entry's own shift keeps the order to the nanosecond.
    const isSame = saved && isWithin(saved.shift - period.shift, -FRESH_NS, FRESH_NS)
    const { shift } = isSame ? saved : period
    const right = this.shiftedBy(shift)
    const isBlocked =
      (shift < 0n && period.corrected === 'none') ||
      this.#passedBy(right, saved).some((write) => this.#mayBeUncorrected(write, period, saved))
    if (isBlocked) return { stamp: this.#delivery.stamp }
    const since = period.from + shift
    return extended(saved ?? { shift, since, first: right, last: right }, right)
  }

  /** Keeps a write whose clock is unknown in the order that it had with the entry's writes before their correction. */
  orderedWithin(saved: EntryCorrection): DeliveryTime {
    const { clock } = this.#context
    const { stamp, setBack, amounts } = this.#delivery
    const { shift, since, first, last, hasDeviceWrites } = saved
    const right = this.shiftedBy(shift)
    const age = clock.time() - stamp
    if (!setBack && age > -FRESH_NS && !clock.isBeyondDrift(age)) return { stamp }
    if (shift > 0n) {
      if (stamp > last || right < first) return { stamp }
      const mayRise = amounts ?? (hasDeviceWrites && this.#passedBy(right, saved).length === 0)
      return mayRise ? extended(saved, right) : { stamp }
    }
    const mayBeFast = setBack
      ? right < stamp && right >= since - MARGIN_NS
      : hasDeviceWrites && right >= since
    if (!mayBeFast || right > last) return { stamp }
    const floor = this.#lastAssignmentPassedBy(right, saved)
    return floor === undefined ? extended(saved, right) : { stamp: floor + 1n }
  }

  #mayBeUncorrected(write: Timestamped, period: WrongPeriod, saved?: EntryCorrection): boolean {
    const { amounts, seen } = this.#delivery
    const { shift, from, to, corrected } = period
    const isOfPeriod = corrected !== 'all' && isWithin(write.stamp, from, to)
    if (shift < 0n) return isOfPeriod && (saved === undefined || write.stamp < saved.first)
    if (seen && write.stamp <= seen.stamp) return false
    const { nodeId } = this.#context
    const { origin, via = isDeviceWrite(write) ? nodeId : origin } = write.author
    if (amounts) return via === nodeId && isOfPeriod
    // A slow node dates a write after the version that it replaces, which may be beyond the period.
    return isOfPeriod || (via === nodeId && (corrected !== 'all' || isDeviceWrite(write)))
  }

  /** Lists the uncorrected writes with which this one would change its order. */
  #passedBy(right: bigint, saved: EntryCorrection | undefined): Timestamped[] {
    const [stored, delivery] = [this.#stored, this.#delivery]
    if (stored === undefined) return []
    const [low, high] = right < delivery.stamp ? [right, delivery.stamp] : [delivery.stamp, right]
    return competingWrites(stored.entry, delivery.amounts ?? editOf(delivery, stored), low).filter(
      ({ stamp }) => stamp <= high && !(saved && isWithin(stamp, saved.first, saved.last)),
    )
  }

  #lastAssignmentPassedBy(right: bigint, saved: EntryCorrection): bigint | undefined {
    const passed = new Set(this.#passedBy(right, saved).map(({ stamp }) => stamp))
    const assigned = this.#stored ? assignmentsIn(this.#stored.entry) : []
    return assigned
      .map(({ stamp }) => stamp)
      .sort(compare)
      .findLast((stamp) => passed.has(stamp))
  }
}

/**
 * True if a clock correction must leave a delivered write alone. A client that reports no steps may send the same
 * write, or an earlier one, to another node. That node would date it after the corrected writes, and so erase them.
 */
export function keepsTimestamp(
  { step, amounts }: Delivery,
  origin: string,
  before: Entry | undefined,
): boolean {
  const isOnlyWriter = before === undefined || before.origin === origin
  return step === undefined && (amounts !== undefined || !isOnlyWriter)
}

function extended(saved: Omit<EntryCorrection, 'hasDeviceWrites'>, stamp: bigint): DeliveryTime {
  const first = stamp < saved.first ? stamp : saved.first
  const last = stamp > saved.last ? stamp : saved.last
  return { stamp, correction: { ...saved, first, last, hasDeviceWrites: true } }
}

export function isWithin(value: bigint, least: bigint, most: bigint): boolean {
  return least <= value && value <= most
}
