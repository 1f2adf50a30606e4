import { isDeepStrictEqual } from 'node:util'
import type { Entry } from '../../core/entry.ts'
import type { Disk } from '../disk.ts'
import type { World } from '../world.ts'
import {
  type ActionName,
  ACTIONS,
  type Args,
  type Booking,
  FUEL,
  type JobName,
  JOBS,
  RECEIPTS,
  type Release,
} from './app.ts'
import { isOfCans } from './cans.ts'
import { isHopeless, type Ledger, type Operation, sharesRefusal, ticketsIn } from './ledger.ts'
import { Model } from './model.ts'
import { isOfPrizes } from './prizes.ts'

/**
 * Replays the calls and jobs of each commit on the model, in the order of their entries. The node must then have
 * exactly the model's data.
 */
export class SerialOrder {
  readonly model = new Model()
  readonly #world: World
  readonly #ledger: Ledger
  readonly #disk: Disk
  /** The entries of calls and jobs that the node has. It stores them again when it corrects its clock. */
  readonly #replayed = new Set<string>()
  #release: Release
  #seq = 0

  constructor(world: World, ledger: Ledger, disk: Disk, release: Release) {
    this.#world = world
    this.#ledger = ledger
    this.#disk = disk
    this.#release = release
  }

  /** Skips the entries with which the run begins. */
  begin(seq: number): void {
    this.#seq = seq
  }

  /** A kill may have hidden the last commit, which the former release has made. */
  restarted(release: Release): void {
    this.committed(this.#disk.visiblePaths)
    this.#release = release
    this.noteReasons()
  }

  committed(paths: Iterable<string>): void {
    for (const path of this.#replayed) if (!this.#disk.shown(path)) this.#replayed.delete(path)
    const records = [...new Set(paths)]
      .flatMap((path) => this.#disk.record(path) ?? [])
      .filter(({ seq, entry }) => seq > this.#seq && entry.data !== null)
      .sort((a, b) => a.seq - b.seq)
    const notesBefore = new Map([...this.model.bookings].map(([id, { note }]) => [id, note]))
    for (const { seq, entry } of records) {
      this.#seq = seq
      this.#replay(entry)
      this.noteReasons()
    }
    for (const { entry } of records)
      if (entry.path.startsWith('bookings/')) this.#takeEdits(entry, notesBefore)
    this.#compare()
  }

  #replay({ path, data, by }: Entry): void {
    if (this.#replayed.has(path)) return
    this.#replayed.add(path)
    const name = path.split('/')[0]!
    if (ACTIONS.includes(name as ActionName)) {
      const operation = this.#ledger.get((JSON.parse(data!) as Args).ticket)!
      if (by !== operation.user) this.#world.fail('gain', `${path} bears the name ${by}`)
      this.#call(name as ActionName, operation)
    } else if (JOBS.includes(name as JobName))
      this.#expect(path, JSON.parse(data!), this.model.job(name as JobName))
    else if (
      name !== 'bookings' &&
      ![FUEL, RECEIPTS].includes(path) &&
      !isOfCans(path) &&
      !isOfPrizes(path)
    )
      this.#world.fail('gain', `${path} is written, which no function returns`)
  }

  #call(name: ActionName, operation: Operation): void {
    const { args, user } = operation
    const release = this.#release
    this.#takeEffect(operation)
    if (
      isHopeless(operation) ||
      [release.throwing, release.hanging, release.missing].includes(name)
    )
      return this.#world.fail('gain', `${name} ${args.ticket} is stored, though it can't run`)
    const reason = this.model.refusalOf(name, args, release)
    if (reason === undefined) this.model.call(name, args, user, release)
    else this.#world.fail('serial', `${name} ${args.ticket} ran, but in its turn it is '${reason}'`)
  }

  #takeEffect(operation: Operation): void {
    const what = `${operation.name} ${operation.args.ticket}`
    if (operation.hasTakenEffect) this.#world.fail('once', `${what} takes effect again`)
    operation.hasTakenEffect = true
    if (operation.isNamed) return
    if (operation.isRefused) this.#world.fail('once', `${what} takes effect after its refusal`)
    const base = operation.bases.find(
      (each) => !each.hasTakenEffect && (!each.isRefused || sharesRefusal(operation, each)),
    )
    if (base)
      this.#world.fail('guess', `${what} takes effect without ${base.name} ${base.args.ticket}`)
    const passed = this.#ledger.all.find((call) => isUndecidedBefore(call, operation))
    if (passed) this.#world.fail('order', `${what} overtakes ${passed.name} ${passed.args.ticket}`)
  }

  /** An edit sets the note, which may lose by its time. It also sets a field named by its ticket, which can't. */
  #takeEdits({ path, data }: Entry, notesBefore: ReadonlyMap<string, string>): void {
    const id = path.slice('bookings/'.length)
    const stored = JSON.parse(data!) as Booking
    const expected = this.model.bookings.get(id)
    if (expected === undefined) return
    const edits = ticketsIn(Object.keys(stored).join())
      .filter((ticket) => !(ticket in expected))
      .map((ticket) => this.#ledger.get(ticket)!)
    for (const edit of edits) {
      const { ticket } = edit.args
      this.#takeEffect(edit)
      this.model.change(id, { [ticket]: true, ...(stored.note === ticket && { note: ticket }) })
    }
    // The order within one commit is unknown.
    if (edits.length !== 1 || notesBefore.get(id) !== expected.note) return
    const { user, place, args } = edits[0]!
    const last = this.#ledger.get(expected.note)!
    const followsOwnCall = last.name !== 'edit' && last.user === user && last.place! < place!
    if (followsOwnCall && stored.note !== args.ticket)
      this.#world.fail('later', `edit ${args.ticket} loses to its device's call ${expected.note}`)
  }

  #compare(): void {
    const { bookings, fuel, receipts } = this.model
    const shown = (path: string): unknown => JSON.parse(this.#disk.shown(path)?.data ?? 'null')
    const paths = new Set([...bookings.keys()].map((id) => `bookings/${id}`))
    for (const path of this.#disk.visiblePaths) if (path.startsWith('bookings/')) paths.add(path)
    for (const path of paths)
      this.#expect(path, shown(path), bookings.get(path.slice('bookings/'.length)) ?? null)
    this.#expect(FUEL, shown(FUEL), { left: fuel })
    this.#expect(RECEIPTS, shown(RECEIPTS), { last: receipts })
  }

  #expect(path: string, stored: unknown, expected: unknown): void {
    if (isDeepStrictEqual(stored, expected)) return
    const [is, serial] = [stored, expected].map((value) => JSON.stringify(value))
    this.#world.fail('serial', `${path} is ${is}, but ${serial} in the serial order`)
  }

  /** Notes why each open call could be refused now. */
  noteReasons(): void {
    for (const { name, args, reasons, hasTakenEffect, isRefused } of this.#ledger.all) {
      if (hasTakenEffect || isRefused || name === 'edit' || name === 'unknown') continue
      const reason = this.model.refusalOf(name, args, this.#release)
      if (reason !== undefined) reasons.add(reason)
    }
  }
}

/** True for an earlier call of the same device that has not run, and whose error the device has not stored. */
function isUndecidedBefore(call: Operation, { user, place }: Operation): boolean {
  const isEarlier = call.user === user && call.place !== undefined && call.place < place!
  return isEarlier && call.name !== 'edit' && !call.hasTakenEffect && !call.hasHadError
}
