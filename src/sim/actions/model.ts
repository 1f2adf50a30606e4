import {
  type ActionName,
  type Args,
  type Booking,
  FULL_TANK,
  type JobName,
  type Release,
} from './app.ts'

export const RATE_PER_DAY = 7

/** What the rental app does if one thing happens at a time. It shares no logic with the actions. */
export class Model {
  /** By their ids. */
  readonly bookings = new Map<string, Booking>()
  fuel = FULL_TANK
  receipts = 0
  #invoices = 0

  /** The reason for which a call would be refused now, if any. */
  refusalOf(name: ActionName, { id, item }: Args, release: Release): string | undefined {
    const booking = this.bookings.get(id)
    const isConfirmed = booking?.status === 'confirmed'
    if (name === 'book') {
      const booked = [...this.bookings.values()].filter((each) => each.item === item)
      return booked.length >= release.bookingsPerItem ? 'booked out' : undefined
    }
    if (name !== 'cancel' && booking === undefined) return 'gone'
    if (name === 'confirm')
      return this.#confirmed.some((each) => each.item === booking!.item) ? 'taken' : undefined
    if (name === 'undo') return isConfirmed ? undefined : 'not confirmed'
    return name !== 'price' && isConfirmed ? 'confirmed' : undefined
  }

  /** Applies a call that is not refused. */
  call(name: ActionName, { ticket, id, item }: Args, owner: string, release: Release): void {
    const days = this.bookings.get(id)?.days ?? 0
    switch (name) {
      case 'book':
        this.bookings.set(id, { item, status: 'held', owner, days: 1, note: ticket })
        return
      case 'cancel':
        this.bookings.delete(id)
        return
      case 'confirm':
        this.receipts++
        this.fuel -= release.fuelPerBooking
        return this.change(id, { status: 'confirmed', note: ticket })
      case 'undo':
        this.fuel += release.fuelPerBooking
        return this.change(id, { status: 'held' })
      case 'extend':
        return this.change(id, { days: days + 1 })
      case 'price':
        return this.change(id, { price: days * RATE_PER_DAY, note: ticket })
    }
  }

  /** Applies a job, and returns the data of the entry that it leaves. */
  job(name: JobName): object {
    if (name === 'invoices') return { number: ++this.#invoices, confirmed: this.#confirmed.length }
    const left = this.fuel
    this.fuel = FULL_TANK
    return { left }
  }

  change(id: string, fields: Partial<Booking>): void {
    this.bookings.set(id, { ...this.bookings.get(id)!, ...fields })
  }

  get #confirmed(): Booking[] {
    return [...this.bookings.values()].filter(({ status }) => status === 'confirmed')
  }
}
