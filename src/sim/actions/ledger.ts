import type { Draft } from '../../client/writes.ts'
import { type ActionName, type Args, RECEIPTS } from './app.ts'

const TICKET = /#\d+#/g

/** A call or a direct edit that a user has made. */
export interface Operation {
  /** `unknown` is a call of a path that never has an action. */
  readonly name: ActionName | 'edit' | 'unknown'
  readonly args: Args
  /** Each device has one user. */
  readonly user: string
  readonly tab: object
  /** The writes of an edit, or the guess of a call. */
  writes: readonly Draft[]
  /** Its place in the order in which the devices have stored operations; undefined until then. */
  place?: number
  /** The calls on whose guesses it builds. */
  bases: readonly Operation[]
  /** The held calls whose guesses it touches. It does not wait for them, but shares the refusal of their retry. */
  heldBases: readonly Operation[]
  /** True once the device has stored a final refusal. */
  isRefused: boolean
  /** True if the user has sent an edit again by its path, in spite of its refusal. */
  isNamed: boolean
  /** True while the call has failed for its user, and waits for a retry without its guess. */
  isHeld: boolean
  wasHeld: boolean
  /** True once the device has stored an error for it, so that later operations may go on. */
  hasHadError: boolean
  hasTakenEffect: boolean
  /** The reasons for which the model would have refused it at some time. */
  readonly reasons: Set<string>
}

export function ticketsIn(text: string): string[] {
  return text.match(TICKET) ?? []
}

/** True for a call that no release can run. */
export function isHopeless({ name, args }: Operation): boolean {
  return name === 'unknown' || args.id === '*'
}

/** True for a queued call that has yet to run or to be refused. */
export function isOpenCall(operation: Operation): boolean {
  const { name, place, hasTakenEffect, isRefused } = operation
  if (name === 'edit' || place === undefined || isHopeless(operation)) return false
  return !hasTakenEffect && !isRefused
}

/** All operations of a run. It learns from the devices' storages which were queued, and in which order. */
export class Ledger {
  readonly #byTicket = new Map<string, Operation>()
  #places = 0

  get all(): Operation[] {
    return [...this.#byTicket.values()]
  }

  get(ticket: string): Operation | undefined {
    return this.#byTicket.get(ticket)
  }

  /** @param id the booking; default a new one */
  begin(
    { user, tab, name }: Pick<Operation, 'user' | 'tab' | 'name'>,
    item: string,
    id?: string,
  ): Operation {
    const serial = this.#byTicket.size
    const operation: Operation = {
      name,
      args: { ticket: `#${serial}#`, id: id ?? `b${serial}`, item },
      user,
      tab,
      writes: [],
      bases: [],
      heldBases: [],
      isRefused: false,
      isNamed: false,
      isHeld: false,
      wasHeld: false,
      hasHadError: false,
      hasTakenEffect: false,
      reasons: new Set(),
    }
    this.#byTicket.set(operation.args.ticket, operation)
    return operation
  }

  /** Notes a retry that names a booking. It also sends the edits there that share the refusal of a call. */
  noteRetry(user: string, path: string): void {
    for (const edit of this.all) {
      if (edit.name !== 'edit' || edit.user !== user || edit.writes[0]!.path !== path) continue
      edit.isNamed ||= edit.isRefused
    }
  }

  /** Takes a row that the user's device has stored. */
  stored(user: string, row: string): void {
    for (const ticket of ticketsIn(row)) {
      const operation = this.get(ticket)!
      if (operation.user !== user) continue
      if (row.includes('SKERRY_ACTION_REFUSED')) operation.isRefused = true
      const hasError = row.includes('"error":')
      operation.isHeld = hasError && row.includes('"hasFailed":true')
      operation.wasHeld ||= operation.isHeld
      operation.hasHadError ||= hasError
      if (operation.place !== undefined) continue
      // The device has given up on the guess.
      if (operation.name !== 'edit' && !row.includes('"kind":"batch"')) operation.writes = []
      const touched = this.all.filter((earlier) => buildsOn(operation, earlier))
      operation.bases = touched.filter(({ isHeld }) => !isHeld)
      operation.heldBases = touched.filter(({ isHeld }) => isHeld)
      operation.place = this.#places++
    }
  }
}

/** True if an operation must share the refusal of a call on whose guess it builds. An action can judge all but a new entry. */
export function sharesRefusal({ name, writes }: Operation, base: Operation): boolean {
  const created = base.writes.filter(({ op, path }) => op === 'set' && path !== RECEIPTS)
  return name === 'edit' || created.some((guess) => writes.some(({ path }) => path === guess.path))
}

/** Tells whether an operation that is being queued builds on the guess of another one. */
function buildsOn({ user, writes }: Operation, call: Operation): boolean {
  if (call.user !== user || call.name === 'edit' || call.place === undefined || call.isRefused)
    return false
  return call.writes.some((guess) => writes.some((write) => touches(write, guess)))
}

function touches(write: Draft, guess: Draft): boolean {
  if (guess.op === 'add' || write.path !== guess.path) return false
  if (guess.op !== 'patch' || write.op === 'set' || write.op === 'delete') return true
  return Object.keys(write.data as object).some((field) => field in (guess.data as object))
}
