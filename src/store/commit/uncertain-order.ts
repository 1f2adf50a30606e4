import { type Entry, timestampOf } from '../../core/entry.ts'
import {
  additionsTo,
  assignmentsIn,
  deviceResetsBetween,
  erasedAdditions,
  foreignRowsIn,
  isDeviceWrite,
} from '../../core/merge/merge.ts'
import type { Delivery } from '../store.ts'
import { writerOf } from './edits.ts'
import type { GroupContext } from './group-context.ts'
import { correctionOf, isMoved, isWithin } from './late-delivery.ts'
import type { Staging } from './staging.ts'

// Reports the writes of devices that could not be corrected, and may be out of order with those that were.

/** The versions before and after a delivery, or a merge with the version that a peer has `offered`. */
interface Change {
  readonly before: Entry | undefined
  readonly after: Entry
  readonly delivery?: Delivery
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
  ]
  // A mark would make a deferred version visible.
  if (keys.length === 0 || (!after.members && context.clock.isAhead(timestampOf(after))))
    return after
  return writerOf({ entry: after, seq: 0, from: '' }, context).markUncertain(keys)
}

/** Remembers an uncorrected addition that another node's slow clock may have dated. */
export function noteUnconfirmedStep(
  { amounts, stamp, step = 0n }: Delivery,
  origin: string,
  commit: Staging,
  { clock, corrections }: GroupContext,
): void {
  // A step that would date the addition in the future is one of the device's own clock.
  if (amounts && step > 0n && !clock.isAhead(stamp + step))
    corrections?.saveUnconfirmedStep(commit, origin, step, stamp)
}

/** Finds the counters in which a peer's reset erases an addition that may be later. That peer may never see it. */
function uncertainByStep(
  { before, after, offered }: Change,
  commit: Staging,
  { corrections }: GroupContext,
): string[] {
  if (!offered || !before?.members || before === after) return []
  const steps = corrections?.unconfirmedSteps(commit) ?? []
  if (steps.length === 0) return []
  return erasedAdditions(before, after)
    .filter(({ author, stamp, competing }) =>
      steps.some(
        ({ origin, step, from, to }) =>
          origin === author.origin && isWithin(stamp, from, to) && stamp + step > competing,
      ),
    )
    .map(({ key }) => key)
}

/** Only the node that has corrected an entry knows by how much, so it also checks the writes that others have accepted. */
function uncertainByCorrection(
  { before, after, delivery, offered }: Change,
  commit: Staging,
  context: GroupContext,
): string[] {
  const { clock, corrections } = context
  if (!before || !(before.members ?? after.members ?? offered?.members)) return []
  const isFresh =
    delivery && !delivery.setBack && !clock.isBeyondDrift(clock.time() - delivery.stamp)
  if (isFresh || !corrections?.periods(commit).length) return []
  const saved = correctionOf(after.path, commit, context)
  if (!saved) return []
  const { shift, since, first, last } = saved
  const resets = deviceResetsBetween(before, after).filter(({ stamp, competing }) => {
    // A write that its device has set back is dated at its delivery, which follows all corrected ones.
    const mayBeWrong = stamp + shift >= since || stamp > last
    const [low, high] = shift < 0n ? [stamp + shift, stamp] : [stamp, stamp + shift]
    return mayBeWrong && competing >= first && low <= last && high >= first
  })
  const additions = delivery?.amounts ? additionsTo(after, delivery.amounts, delivery.stamp) : []
  if (offered && assignmentsIn(after).some(({ stamp }) => isWithin(stamp, first, last))) {
    for (const row of foreignRowsIn(offered, context.nodeId)) {
      if (
        !isDeviceWrite(row) ||
        !isWithin(row.stamp + shift, since, shift < 0n ? last : last + shift)
      )
        continue
      if (clock.isBeyondDrift(row.serial - row.stamp) || isMoved(row, context))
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
