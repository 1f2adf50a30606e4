import { takeOver } from '../../client/offline/device.ts'
import type { Draft } from '../../client/writes.ts'
import { type Engine, MemoryEngine } from '../../client/offline/engine.ts'
import { ClientError, clientError } from '../../client/error.ts'
import { Outbox } from '../../client/offline/outbox.ts'
import type { Platform } from '../../client/platform.ts'
import { system } from '../../client/system.ts'
import { SyncStatus } from '../../client/status.ts'
import { Storage } from '../../client/offline/storage.ts'
import { WallClock } from '../env.ts'
import { Process } from '../process.ts'
import type { World } from '../world.ts'
import type { Shop } from './shop.ts'

/**
 * The user name of the point-of-sale device itself. Under this name it delivers the writes left queued by signed-out
 * users.
 */
export const DEVICE = 'device'

/** The longest time that one operation on a simulated browser's local storage takes. */
const STEP_MS = 10
const MESSAGE_MS = 60

const RECONNECT_MS = 3000

/**
 * A simulated point-of-sale device. Its clock and each user's local storage survive page reloads.
 */
export class Till {
  readonly name: string
  readonly shop: Shop
  readonly clock: WallClock
  readonly engines = new Map<string, Engine>()
  readonly world: World
  page: Page | undefined

  constructor(world: World, name: string, shop: Shop) {
    this.world = world
    this.name = name
    this.shop = shop
    this.clock = new WallClock(world)
  }

  /**
   * Signs a user in: kills the current browser page at any point of its work, and opens a new one.
   */
  signIn(person: string): void {
    this.world.note(`${person} signs in at ${this.name}`)
    this.page?.process.kill()
    if (!this.engines.has(person)) this.engines.set(person, new MemoryEngine())
    this.page = new Page(this, person)
  }
}

/**
 * The web page of a point-of-sale device, from one load until it is killed. It runs the real client's offline write
 * queue.
 */
class Page {
  readonly process: Process
  readonly status = new SyncStatus(() => Promise.resolve(), false)
  readonly #till: Till
  readonly #person: string
  readonly #platform: Platform
  readonly #opening: Promise<{ storage: Storage; outbox: Outbox }>
  /** Functions that fail the requests in flight; undefined while disconnected. */
  #rejectors: ((error: Error) => void)[] | undefined

  constructor(till: Till, person: string) {
    const { world, name, clock } = till
    this.#till = till
    this.#person = person
    this.process = new Process(world, name)
    this.#platform = {
      ...system,
      globals: {},
      nowMs: () => Number(clock.now() / 1_000_000n),
      monotonicMs: () => world.nowMs,
      after: (delayMs, callback) => this.process.at(delayMs, '', callback),
      randomHex: (length) =>
        Array.from({ length }, () => world.random.below(16).toString(16)).join(''),
    }
    this.#opening = this.#open()
    void this.#connect()
  }

  /** Writes a sale. Resolves once the node has accepted or rejected it, or the offline client has queued it. */
  async sell(drafts: readonly Draft[]): Promise<void> {
    const { outbox } = await this.#opening
    await outbox.write(drafts).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.status >= 500) throw error
    })
  }

  /** Cuts the connection. Messages on their way still reach the node, and their answers are lost. */
  async cut(forMs = RECONNECT_MS): Promise<void> {
    const rejectors = this.#rejectors
    if (rejectors === undefined) return
    this.#rejectors = undefined
    const { outbox } = await this.#opening
    for (const reject of rejectors) reject(clientError('CONNECTION_LOST'))
    outbox.lost()
    this.process.at(forMs, '', () => void this.#connect())
  }

  async #open() {
    const storage = await this.#storageOf(this.#person)
    const outbox = await Outbox.open(storage, {
      name: this.#person,
      status: this.status,
      platform: this.#platform,
      ask: (members) => this.#ask(members),
      reconnect: () => void this.cut(),
      changed: () => undefined,
    })
    return { storage, outbox }
  }

  async #connect(): Promise<void> {
    const { storage, outbox } = await this.#opening
    const hello = this.#till.shop.hello()
    if (hello === undefined) {
      this.process.at(RECONNECT_MS, '', () => void this.#connect())
      return
    }
    this.#rejectors = []
    void outbox.opened(hello)
    if (this.#person !== DEVICE) return
    for (const person of this.#till.engines.keys()) {
      if (person !== DEVICE) await takeOver(await this.#storageOf(person), storage, this.#platform)
    }
    await outbox.adopted()
  }

  #ask(members: string): Promise<string> {
    const { world, shop } = this.#till
    const wayMs = (): number => world.random.within([1, MESSAGE_MS])
    return new Promise((resolve, reject) => {
      if (this.#rejectors === undefined) return reject(clientError('CONNECTION_LOST'))
      this.#rejectors.push(reject)
      const answered = (json: string | undefined): void => {
        this.process.at(wayMs(), '', () => (json === undefined ? void this.cut() : resolve(json)))
      }
      world.at(wayMs(), '', () => void shop.deliver(this.#person, members).then(answered))
    })
  }

  /**
   * Opens a user's local storage. Each operation takes time, so that the page can be killed between
   * any two.
   */
  async #storageOf(person: string): Promise<Storage> {
    const { engines, world } = this.#till
    const engine = engines.get(person)!
    let turn = Promise.resolve()
    const change: Engine['change'] = async (names, step) => {
      const delayMs = world.random.within([0, STEP_MS])
      await (turn = turn.then(() => new Promise((done) => this.process.at(delayMs, '', done))))
      return engine.change(names, step)
    }
    const storage = new Storage(this.#platform, (begin) =>
      begin({ lasts: true, change, read: change, close: () => undefined }),
    )
    const client = this.#platform.randomHex(32)
    await storage.open(() => ({ client, mark: 0n, delivered: 0n, offset: 0n }))
    return storage
  }
}
