import { ClientError } from '../../client/error.ts'
import type { Draft } from '../../client/writes.ts'
import type { Entry } from '../../core/entry.ts'
import type { Node } from '../node.ts'
import type { World } from '../world.ts'
import type { Shop } from './shop.ts'
import { type Tab, unlessRefused } from './till.ts'

/** The path of the stock counter, which some sales lower by one. */
export const STOCK = 'stock/lamp'

interface Sale {
  readonly user: string
  /** True if another user of the till may deliver the sale. */
  readonly isShared: boolean
  readonly paths: readonly string[]
  readonly photo: string | undefined
  /** The result that the client returned to the page. It stays `unknown` if the tab is killed first. */
  answer: 'unknown' | 'accepted' | 'failed'
}

/** Makes sales at tills, and keeps the record by which their arrival is checked. */
export class Sales {
  readonly #world: World
  readonly #shop: Shop
  readonly #sales: Sale[] = []
  /** The sales that a till has sent to the node. */
  readonly #sent = new Set<Sale>()

  constructor(world: World, shop: Shop) {
    this.#world = world
    this.#shop = shop
    shop.onDelivery = (user, path, data) => {
      const sale = path === STOCK ? undefined : this.#sales[numberIn(data)]
      if (sale) this.#sent.add(sale)
      if (sale && !sale.isShared && sale.user !== user)
        world.fail('privacy', `${user} delivers ${path}, which ${sale.user} wrote`)
    }
  }

  async sell(tab: Tab): Promise<void> {
    const { client, till, user } = tab
    if (user === undefined) return
    const { random } = this.#world
    const number = this.#sales.length
    const paths = random.pick([['sales/*'], ['moves/*', 'sales/*']])
    const photo = random.chance(0.2)
      ? `photo ${number}`.padEnd(random.pick([500, 5000]))
      : undefined
    const sale: Sale = { user, isShared: till.isShared, paths, photo, answer: 'unknown' }
    this.#sales.push(sale)
    this.#world.note(`${user} makes sale ${number} at ${tab.process.name}`)
    const file = photo && (await unlessRefused(client.files.put(new Blob([photo]))))
    if ((photo && !file) || tab.user !== user) return
    const drafts = paths.map((path): Draft => ({ op: 'push', path, data: { number, file } }))
    if (paths.length > 1) drafts.unshift({ op: 'add', path: STOCK, data: { left: -1 } })
    try {
      await client.batch(drafts)
      sale.answer = 'accepted'
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      // A write that the node has refused stays on the device.
      const isOfStorage = /^SKERRY_(CLIENT_ERASED|STORAGE_ENCRYPTED|USER_CHANGED)$/.test(error.code)
      sale.answer = error.status < 500 && !isOfStorage ? 'accepted' : 'failed'
    }
    this.#world.note(`sale ${number} is ${sale.answer}`)
    if (number % 4 > 0 || sale.answer !== 'accepted' || sale.isShared || tab.user !== user) return
    const isCaughtUp = await unlessRefused(client.sync.caughtUp().then(() => true))
    if (isCaughtUp && !this.#sent.has(sale))
      this.#world.fail('sales', `caughtUp() of ${user} resolves before sale ${number} is sent`)
  }

  /** Checks, after all has been delivered, that the office has each accepted sale once and no failed one. */
  check({ disk }: Node): void {
    const fail = (message: string) => this.#world.fail('sales', message)
    const stored = [...disk.visiblePaths]
      .filter((path) => /^(sales|moves)\//.test(path))
      .map((path): Entry => disk.shown(path)!)
    const moves = stored.filter(({ path }) => path.startsWith('moves/')).length
    const { left } = JSON.parse(disk.shown(STOCK)!.data!) as { left: number }
    if (left !== -moves) fail(`the stock is ${left} after ${moves} moves`)
    for (const [number, { paths, photo, answer }] of this.#sales.entries()) {
      const found = stored.filter(({ data }) => numberIn(data!) === number)
      const allowed = { accepted: [paths.length], failed: [0], unknown: [0, paths.length] }[answer]
      if (!allowed.includes(found.length))
        fail(
          `the office has ${found.length} of ${paths.length} entries of ${answer} sale ${number}`,
        )
      if (found.some(({ updated }) => updated !== 0n)) fail(`sale ${number} was written twice`)
      if (
        photo &&
        answer === 'accepted' &&
        !found.every(({ path }) => this.#shop.files.has(path, photo))
      )
        this.#world.fail('photos', `the shop lacks the photo of sale ${number}`)
    }
  }
}

function numberIn(json: string): number {
  return (JSON.parse(json) as { number: number }).number
}
