import { isDeepStrictEqual } from 'node:util'
import type { Refusal } from '../../client/error.ts'
import type { Entry } from '../../client/entry.ts'
import type { OverruledWrite, PendingWrite, RefusedWrite } from '../../client/writes.ts'
import type { World } from '../world.ts'
import { isHopeless, type Operation, sharesRefusal } from './ledger.ts'
import type { Model } from './model.ts'

interface Lists {
  readonly user: string
  readonly refused: readonly RefusedWrite[]
  readonly overruled: readonly OverruledWrite[]
  /** True if the node has dated some of the device's writes by a wrong clock. */
  readonly wasMisdated: boolean
}

/** Checks that each operation that a device has queued has taken effect, or is listed there with a true reason. */
export function checkOutcomes(
  world: World,
  { user, refused, overruled, wasMisdated }: Lists,
  all: readonly Operation[],
  model: Model,
): void {
  for (const operation of all.filter((each) => each.user === user && each.place !== undefined)) {
    const { name, args, hasTakenEffect, wasHeld, hasHadError } = operation
    const what = `${name} ${args.ticket}`
    const listsIt = ({ write }: { write: PendingWrite }) =>
      JSON.stringify(write.data).includes(args.ticket)
    const later = all.slice(all.indexOf(operation) + 1)
    if (
      later.some(({ tab, place = Infinity }) => tab === operation.tab && place < operation.place!)
    )
      world.fail('order', `${what} is stored after a later operation of its tab`)
    const error = refused.find(listsIt)?.error
    if (error !== undefined) {
      // A held write keeps a wrong date, by which it may seem to build on a later call.
      const mayShare = wasMisdated && wasHeld && error.reason === 'built-on-action'
      if (hasTakenEffect) world.fail('once', `${what} took effect, but has ${error.code}`)
      else if (!mayShare && !isJustified(operation, error, model))
        world.fail('reason', `${what} stays with ${JSON.stringify(error)}`)
    } else if (name !== 'edit') {
      if (!hasTakenEffect) world.fail('once', `${what} is lost`)
      if (overruled.some(listsIt)) world.fail('reason', `${what} is listed as overruled`)
    } else if (!hasTakenEffect && model.bookings.has(args.id)) {
      // Only edits of bookings that remain count, since a cancellation removes the traces of an edit.
      if (!overruled.some(listsIt)) world.fail('once', `${what} is lost`)
      // A retry goes by its date. An earlier edit may have been dated after its call's effects while this one was held,
      // or a wrong clock has set this one back.
      else if (
        !wasHeld &&
        !(wasMisdated && hasHadError) &&
        !all.some((other) => competes(other, operation))
      )
        world.fail('later', `${what} is overruled, though only its own device has written before`)
    }
  }
}

/** True if an operation has written the note of an edit's booking, and is no earlier one of the same device. */
function competes(
  { name, args, user, place, hasTakenEffect }: Operation,
  edit: Operation,
): boolean {
  const writesNote = ['book', 'confirm', 'price', 'edit'].includes(name)
  const isEarlier = user === edit.user && place! < edit.place!
  return hasTakenEffect && writesNote && args.id === edit.args.id && !isEarlier
}

function isJustified(operation: Operation, error: Refusal, model: Model): boolean {
  const { name, args, bases, heldBases, reasons } = operation
  const { code, reason, message } = error
  const isFinal = code === 'SKERRY_ACTION_REFUSED'
  if (reason === 'built-on-action')
    return (
      isFinal &&
      [...bases, ...heldBases].some((base) => base.isRefused && sharesRefusal(operation, base))
    )
  // The user's retry of a held call may have made the booking since the edit was last tried.
  const wasMissing = !model.bookings.has(args.id) || heldBases.some((base) => base.name === 'book')
  if (name === 'edit') return code === 'SKERRY_NOT_FOUND' && wasMissing
  if (isHopeless(operation)) return code === 'SKERRY_ACTION_FAILED'
  return isFinal && reasons.has(message)
}

/** Checks that a tab shows the node's data, and so nothing of a guess. */
export function checkShown(
  world: World,
  tab: string,
  { bookings, fuel }: { bookings: readonly Entry[]; fuel: unknown },
  model: Model,
): void {
  const shown = Object.fromEntries(bookings.map(({ index, data }) => [index, data]))
  const expected = Object.fromEntries(model.bookings)
  if (!isDeepStrictEqual(shown, expected))
    world.fail('guess', `${tab} shows ${JSON.stringify(shown)}, not ${JSON.stringify(expected)}`)
  if (!isDeepStrictEqual(fuel, { left: model.fuel }))
    world.fail('guess', `${tab} shows the fuel ${JSON.stringify(fuel)}, not ${model.fuel}`)
}
