import type { Action } from '../../client/action.ts'
import type { Reads } from '../../core/reads.ts'
import type { ValueWrite } from '../../state/values.ts'

export const BOOKINGS = 'bookings/*'
export const FUEL = 'stock/fuel'
export const RECEIPTS = 'stock/receipts'
export const ITEMS = ['saw', 'lift']

/** Marks what no caller may learn: the rest of an entry that an action reads, and what an action throws. */
export const SECRET = 'confidential'

export const ACTIONS = ['book', 'confirm', 'undo', 'cancel', 'extend', 'price'] as const
export type ActionName = (typeof ACTIONS)[number]

/** A version of the app. Nodes and tabs keep theirs until they start again. */
export interface Release {
  readonly bookingsPerItem: number
  readonly fuelPerBooking: number
  /** An action that has a bug. */
  readonly throwing?: ActionName
  /** An action that waits for a service that never answers. */
  readonly hanging?: ActionName
  /** An action that the node lacks. */
  readonly missing?: ActionName
}

export interface Args {
  /** Tells this call from all others. */
  readonly ticket: string
  readonly id: string
  readonly item: string
}

export interface Booking {
  readonly item: string
  readonly status: 'held' | 'confirmed'
  readonly owner: string
  readonly days: number
  readonly price?: number
  /** The ticket of the call or edit that wrote it. No rule reads it, so devices may write it directly. */
  readonly note: string
}

const CONFIRMED = { status: 'confirmed' } as const

export const HANGING: Action<Args> = { run: () => new Promise(() => undefined) }

/** The actions of a rental app. */
export function actionsOf(release: Release): Record<ActionName, Action<Args>> {
  const actions: Record<ActionName, Action<Args>> = {
    book: {
      async run(read, { ticket, id, item }, { principal, refuse }) {
        const { count } = await read.count(BOOKINGS, { where: { item } })
        if (count >= release.bookingsPerItem) refuse('booked out')
        const data = { item, status: 'held', owner: principal, days: 1, note: ticket }
        return [{ op: 'set', path: `bookings/${id}`, data }]
      },
    },
    confirm: {
      async run(read, { ticket, id }, { refuse }) {
        const { path, data } = (await read.get<Booking>(`bookings/${id}`)) ?? refuse('gone')
        const rivals = await read.list(BOOKINGS, { where: { item: data.item, ...CONFIRMED } })
        if (rivals.length > 0) refuse('taken')
        const last = (await read.get<{ last: number }>(RECEIPTS))!.data.last + 1
        return [
          { op: 'patch', path, data: { ...CONFIRMED, note: ticket } },
          { op: 'set', path: RECEIPTS, data: { last } },
          { op: 'add', path: FUEL, data: { left: -release.fuelPerBooking } },
        ]
      },
    },
    undo: {
      async run(read, { id }, { refuse }) {
        const { path, data } = (await read.get<Booking>(`bookings/${id}`)) ?? refuse('gone')
        if (data.status !== 'confirmed') refuse('not confirmed')
        return [
          { op: 'patch', path, data: { status: 'held' } },
          { op: 'add', path: FUEL, data: { left: release.fuelPerBooking } },
        ]
      },
    },
    // It does not check the id, so only the node keeps `*` from deleting all bookings.
    cancel: {
      async run(read, { id }, { refuse }) {
        const confirmed = await read.list(BOOKINGS, { where: CONFIRMED })
        if (confirmed.some(({ path }) => path === `bookings/${id}`)) refuse('confirmed')
        return [{ op: 'delete', path: `bookings/${id}` }]
      },
    },
    extend: {
      async run(read, { id }, { refuse }) {
        const { path, data } = (await read.get<Booking>(`bookings/${id}`)) ?? refuse('gone')
        if (data.status === 'confirmed') refuse('confirmed')
        return [{ op: 'patch', path, data: { days: data.days + 1 } }]
      },
    },
    // Devices may not read the rates, so they have no guess.
    price: {
      async run(read, { ticket, id }, { refuse }) {
        const rate = await read.get<{ perDay: number }>('rates/all')
        const { path, data } = (await read.get<Booking>(`bookings/${id}`)) ?? refuse('gone')
        return [{ op: 'patch', path, data: { price: rate!.data.perDay * data.days, note: ticket } }]
      },
    },
  }
  if (release.throwing)
    actions[release.throwing] = { run: () => Promise.reject(new Error(`a ${SECRET} bug`)) }
  if (release.hanging) actions[release.hanging] = HANGING
  return actions
}

export const JOBS = ['invoices', 'stocktakes'] as const
export type JobName = (typeof JOBS)[number]

export const FULL_TANK = 100

/** The function of a job's transaction. Like a call, it leaves an entry under its name. */
export async function job(name: JobName, read: Reads): Promise<ValueWrite[]> {
  const path = `${name}/*`
  if (name === 'stocktakes') {
    const fuel = await read.get<{ left: number }>(FUEL)
    return [
      { op: 'push', path, data: fuel!.data },
      { op: 'patch', path: FUEL, data: { left: FULL_TANK } },
    ]
  }
  const [last] = await read.list<{ number: number }>(path, {
    orderBy: 'number',
    order: 'desc',
    limit: 1,
  })
  const { count } = await read.count(BOOKINGS, { where: CONFIRMED })
  return [{ op: 'push', path, data: { number: (last?.data.number ?? 0) + 1, confirmed: count } }]
}
