import type { Connection } from '../../core/commitment.ts'
import { Shop } from '../tills/shop.ts'
import { ACTIONS, BOOKINGS } from './app.ts'
import { isOfCans } from './cans.ts'

/** The permissions of the rental app. Users may call actions and edit bookings, but write no fuel and read no rates. */
export class RentalShop extends Shop {
  override readableBy(user: string): string[] {
    return [...super.readableBy(user), BOOKINGS]
  }

  /** Calls must race, and must not hold up the jobs. */
  override connectionOf(user: string): Connection {
    return { caller: user, ended: new Set() }
  }

  override mayWrite(_user: string, path: string): boolean {
    return (
      [...ACTIONS, 'bookings', 'claim'].some((name) => path.startsWith(`${name}/`)) ||
      isOfCans(path)
    )
  }
}
