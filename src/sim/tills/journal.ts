import type { Client } from '../../client/client.ts'
import { ClientError } from '../../client/error.ts'
import type { Draft } from '../../client/writes.ts'
import type { World } from '../world.ts'
import { STOCK } from './sales.ts'
import type { Shop } from './shop.ts'
import { unlessRefused } from './till.ts'
import { userOf } from './users.ts'

export interface JournalWrite {
  readonly path: string
  readonly user: string
  readonly token: string
  readonly client: Client
  readonly photo: string | undefined
  /** The earlier writes that must reach the node first. */
  readonly follows: readonly JournalWrite[]
  /** It stays `unknown` if the tab is killed first. */
  answer: 'unknown' | 'accepted' | 'failed'
  isSent: boolean
  /** True if its user has asked to erase their unsent writes. */
  mayBeErased: boolean
  /** With `device`: true once another user has had the device, who may have taken the write over. */
  mayBeTakenOver?: boolean
  /** True if the device has lacked room since then, so that a takeover may have left the write behind. */
  mayBeLeftBehind?: boolean
}

/** Makes writes under changing tokens, and checks their order, their author, and that each takes effect once. */
export class Journal {
  readonly writes: JournalWrite[] = []
  /** The tokens whose user the device is certain to know. The writes of any other may wait for that very token. */
  readonly namedTokens = new Set<string>()
  readonly #world: World
  readonly #shop: Shop

  /** @param isShared true if users deliver each other's writes */
  constructor(world: World, shop: Shop, isShared: boolean) {
    this.#world = world
    this.#shop = shop
    shop.onDelivery = (user, path) => {
      const write = this.writes.find((each) => each.path === path)
      if (write === undefined) return
      write.isSent = true
      if (write.user !== user && !isShared)
        world.fail('author', `${user} delivers ${path} of ${write.user}`)
      const overtaken = write.follows.find((each) => isWaiting(each) && !each.mayBeLeftBehind)
      if (overtaken) world.fail('order', `${path} overtakes ${overtaken.path}`)
    }
  }

  /** Lists the writes that a client with this token must treat as its user's. */
  ownedBy(token: string): JournalWrite[] {
    return this.writes.filter(
      (write) =>
        write.token === token ||
        (write.user === userOf(token) && this.namedTokens.has(write.token)),
    )
  }

  /** @param tokenNow returns the client's token, which may change while a photo is stored */
  async write(client: Client, tokenNow: () => string): Promise<void> {
    const { random } = this.#world
    const token = tokenNow()
    const photo = random.chance(0.1) ? `photo ${random.next()}` : undefined
    const file = photo && (await unlessRefused(client.files.put(new Blob([photo]))))
    if ((photo && !file) || token !== tokenNow()) return
    const path = `sales/${this.writes.length}`
    const write: JournalWrite = {
      ...{ path, user: userOf(token)!, token, client, photo },
      follows: this.ownedBy(token).filter((each) => each.client === client),
      ...{ answer: 'unknown', isSent: false, mayBeErased: false },
    }
    this.writes.push(write)
    this.#world.note(`${path} is written with ${token}`)
    const drafts: Draft[] = [
      { op: 'add', path: STOCK, data: { left: -1 } },
      { op: 'set', path, data: { file, note: ''.padEnd(random.pick([0, 0, 3000]), '.') } },
    ]
    try {
      await client.batch(drafts)
      write.answer = 'accepted'
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      // A till retries its held sales.
      write.answer = error.held ? 'accepted' : 'failed'
      if (error.code === 'SKERRY_USER_CHANGED' && token === tokenNow())
        this.#world.fail('sales', `${path} fails for a change of user, though its token stays`)
    }
    this.#world.note(`${path} is ${write.answer}`)
  }

  /** Checks the node after all has been delivered. */
  check(): void {
    const [world, { node, files }] = [this.#world, this.#shop]
    const stored = this.writes.filter(({ path }) => node.disk.shown(path))
    const { left } = JSON.parse(node.disk.shown(STOCK)!.data!) as { left: number }
    if (left !== -stored.length)
      world.fail('sales', `the stock is ${left} after ${stored.length} sales`)
    for (const write of this.writes) {
      const { path, answer, photo, mayBeErased } = write
      if (answer === 'failed' && stored.includes(write))
        world.fail('sales', `${path} has failed, but took effect`)
      if (answer !== 'accepted' || mayBeErased) continue
      if (!stored.includes(write)) world.fail('sales', `${path} of ${write.token} is lost`)
      if (photo && !files.has(path, photo)) world.fail('photos', `${path} lacks its photo`)
    }
  }
}

/** True if only the device has this write. */
export function isWaiting({ answer, isSent, mayBeErased }: JournalWrite): boolean {
  return answer === 'accepted' && !isSent && !mayBeErased
}
