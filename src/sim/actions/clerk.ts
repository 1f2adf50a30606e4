import { type Action, runAction } from '../../client/action.ts'
import type { Entry } from '../../client/entry.ts'
import type { Draft } from '../../client/writes.ts'
import type { Shop } from '../tills/shop.ts'
import { type Tab, Till, unlessRefused } from '../tills/till.ts'
import type { World } from '../world.ts'
import {
  type ActionName,
  actionsOf,
  type Args,
  type Booking,
  BOOKINGS,
  FUEL,
  HANGING,
  ITEMS,
  type Release,
} from './app.ts'
import type { Ledger, Operation } from './ledger.ts'

type Choice = ActionName | 'edit'

/** What a user does with a booking, by its status on the screen. */
const CHOICES: Record<Booking['status'], readonly Choice[]> = {
  held: ['confirm', 'confirm', 'confirm', 'cancel', 'cancel', 'extend', 'price', 'edit', 'edit'],
  confirmed: ['undo', 'undo', 'undo', 'price', 'edit', 'edit'],
}

/** The time in which a call must be stored or fail, even if guesses hang. */
const STORE_MS = 3000

/** A user of the rental app, with a device of their own. */
export class Clerk {
  readonly user: string
  readonly till: Till
  readonly #world: World
  readonly #ledger: Ledger
  readonly #pages = new Map<Tab, { release: Release; bookings: readonly Entry[] }>()
  /** Users stay with a booking for a while, so that their writes build on each other. */
  #lastPath = ''

  constructor(world: World, user: string, shop: Shop, ledger: Ledger) {
    this.user = user
    this.till = new Till(world, user, shop, false)
    this.till.kept = [BOOKINGS, 'stock/*']
    this.till.databases.quotaCharacters = Infinity
    this.till.databases.onRow = (row) => ledger.stored(user, row)
    this.#world = world
    this.#ledger = ledger
  }

  /** Loads the app anew in the tab at this place. */
  open(place: number, release: Release): void {
    const tab = this.till.open(place, this.user)
    const page = { release, bookings: [] as readonly Entry[] }
    this.#pages.set(tab, page)
    tab.client.watch(BOOKINGS, {}, (bookings) => (page.bookings = bookings))
  }

  /** The bookings that a tab shows. */
  screenOf(tab: Tab): readonly Entry[] {
    return this.#pages.get(tab)!.bookings
  }

  /** Begins one operation in one of the tabs. */
  work(): void {
    const { random } = this.#world
    const tab = random.pick(this.till.tabs)
    const shown = this.screenOf(tab)
    if (shown.length === 0 || random.chance(0.2)) return this.#call(tab, 'book')
    const last = random.chance(0.7) ? shown.find(({ path }) => path === this.#lastPath) : undefined
    const { path, data } = last ?? random.pick(shown)
    const id = path.slice('bookings/'.length)
    this.#lastPath = path
    if (random.chance(0.06)) return this.#misuse(tab, id)
    const choice = random.pick(CHOICES[(data as Booking).status])
    if (choice === 'edit') this.#edit(tab, id)
    else if (random.chance(0.05)) this.callHanging(tab, choice, id)
    else this.#call(tab, choice, id)
  }

  #call(tab: Tab, name: ActionName, id?: string): void {
    const action = actionsOf(this.#pages.get(tab)!.release)[name]
    const operation = this.#begin(tab, name, id)
    this.#lastPath = `bookings/${operation.args.id}`
    this.#run(tab, operation, {
      run: async (...given) => {
        const writes = await action.run(...given)
        if (operation.place === undefined) operation.writes = writes as Draft[]
        return writes
      },
    })
  }

  /** Makes a call that the device can't guess, since its function never returns there. */
  callHanging(tab: Tab, name: ActionName, id?: string): Operation {
    const operation = this.#begin(tab, name, id)
    this.#run(tab, operation, HANGING)
    return operation
  }

  #edit(tab: Tab, id: string): void {
    const operation = this.#begin(tab, 'edit', id)
    const { ticket } = operation.args
    const data = { note: ticket, [ticket]: true }
    operation.writes = [{ op: 'patch', path: `bookings/${id}`, data }]
    void unlessRefused(tab.client.patch(`bookings/${id}`, data))
  }

  /** Makes a call as a faulty app would: with a glob for an id, without an action, or with a guess of its own. */
  #misuse(tab: Tab, id: string): void {
    const dice = this.#world.random.next()
    if (dice < 0.2) return this.#run(tab, this.#begin(tab, 'cancel', '*'), { run: () => [] })
    if (dice < 0.4) return this.#run(tab, this.#begin(tab, 'unknown'), { run: () => [] })
    const operation = this.#begin(tab, 'extend', id)
    operation.writes = [
      { op: 'patch', path: `bookings/${id}`, data: { price: 0 } },
      { op: 'add', path: FUEL, data: { left: 1000 } },
      { op: 'set', path: `invoices/${operation.args.ticket.slice(1, -1)}`, data: { number: 0 } },
    ]
    this.#run(tab, operation, { run: () => operation.writes })
  }

  #begin(tab: Tab, name: Operation['name'], id?: string): Operation {
    const item = this.#world.random.pick(ITEMS)
    const operation = this.#ledger.begin({ user: this.user, tab, name }, item, id)
    this.#world.note(`${this.user} begins ${name} ${JSON.stringify(operation.args)}`)
    return operation
  }

  #run({ client, process }: Tab, operation: Operation, action: Action<Args>): void {
    const { name, args } = operation
    const glob = name === 'unknown' ? BOOKINGS : `${name}/*`
    const cancel = process.at(STORE_MS, '', () => {
      if (operation.place === undefined)
        this.#world.fail('progress', `${name} ${args.ticket} is not stored`)
    })
    void unlessRefused(runAction(client, glob, action, args)).then(cancel)
  }
}
