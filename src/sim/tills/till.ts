import { Client } from '../../client/client.ts'
import type { Entry } from '../../client/entry.ts'
import { ClientError } from '../../client/error.ts'
import { isFinal } from '../../client/offline/outbox/guesses.ts'
import { partsOf } from '../../client/offline/parts.ts'
import { matches } from '../../core/path.ts'
import { Process } from '../process.ts'
import type { World } from '../world.ts'
import { Browser } from './browser.ts'
import { Databases } from './databases.ts'
import { TabNetwork } from './network.ts'
import type { Shop } from './shop.ts'
import { notesOf, tokenOf, USERS } from './users.ts'

export const KEPT = 'articles/*'

/** The quotas of a browser, in characters: too small for the kept entries, too small for their pictures, and ample. */
const QUOTAS = [8000, 25_000, 1_000_000]

/** A simulated point-of-sale device: a browser with up to two tabs. */
export class Till {
  readonly world: World
  readonly name: string
  readonly shop: Shop
  /** The option `device`: true if each user delivers the pending writes of the others. */
  readonly isShared: boolean
  readonly browser: Browser
  readonly databases: Databases
  readonly tabs: Tab[] = []
  /** The globs that new tabs keep. */
  kept = [KEPT]
  /** Counts the reloads and sign-ins of all tabs. */
  userChanges = 0
  /** Once it is set, new tabs encrypt with it. */
  key: Uint8Array | undefined

  constructor(world: World, name: string, shop: Shop, isShared: boolean) {
    this.world = world
    this.name = name
    this.shop = shop
    this.isShared = isShared
    this.browser = new Browser(world)
    this.databases = new Databases(world, world.random.pick(QUOTAS))
  }

  /** Kills the tab at this place, if there is one, and opens the page anew for a user. */
  open(place: number, user: string): Tab {
    this.userChanges++
    this.tabs[place]?.kill()
    return (this.tabs[place] = new Tab(this, `${this.name}/${place}`, user))
  }
}

/** A page that runs the real client, from its load until it is killed. */
export class Tab {
  readonly till: Till
  readonly client: Client
  readonly network: TabNetwork
  readonly process: Process
  /** The signed-in user; undefined while that changes, and after a sign-out. */
  user: string | undefined
  /** The last list that each listener got, by the owner of its notes. */
  readonly #screen = new Map<string, readonly Entry[]>()
  /** The same for observers, which have `reset`. */
  readonly #observed = new Map<string, readonly Entry[]>()
  #token: string

  constructor(till: Till, name: string, user: string) {
    const { world, browser, databases, key } = till
    world.note(`${name} opens for ${user}`)
    this.till = till
    this.user = user
    this.#token = tokenOf(user)
    this.process = new Process(world, name)
    this.network = new TabNetwork(world, this.process, till.shop)
    this.client = new Client(
      'shop:8800',
      {
        ...{ offline: 'till', keep: till.kept, device: till.isShared, token: () => this.#token },
        ...(key && { encryption: { key: () => key } }),
        WebSocket: this.network.WebSocket,
        storage: (storageName) => databases.open(storageName, this.process),
      },
      browser.platformOf(this.process, (url, request) => this.network.fetch(url, request)),
    )
    for (const owner of USERS) {
      const watch = this.client.watch(notesOf(owner), {}, (notes) => {
        this.#screen.set(owner, notes)
        this.#checkShown(owner, notes)
      })
      watch.subscribe({
        next: (notes) => this.#observed.set(owner, notes),
        reset: () => this.#observed.delete(owner),
      })
    }
  }

  kill(): void {
    this.till.browser.kill(this.process)
    this.network.cut(Infinity)
  }

  /** Changes the user without a reload, by a sign-in or by swapping the app's token. */
  async signIn(name: string): Promise<void> {
    const before = this.user
    if (before === undefined) return
    this.till.world.note(`${name} signs in at ${this.process.name}`)
    this.user = undefined
    this.till.userChanges++
    const signsIn = this.till.userChanges % 2 === 0
    if (!signsIn) this.#token = tokenOf(name)
    const change = signsIn ? this.client.signIn({ name, password: '' }) : this.client.refreshUser()
    this.user = (await unlessRefused(change.then(() => name))) ?? before
    for (const [owner, notes] of this.#observed) this.#checkShown(owner, notes)
    // A read waits until the storage of the new user is open.
    await unlessRefused(this.client.list(KEPT))
    for (const [owner, notes] of this.#screen) this.#checkShown(owner, notes)
  }

  /** Tries to read the notes of all users. */
  async snoop(): Promise<void> {
    for (const owner of USERS) {
      const { user } = this
      const notes = await unlessRefused(this.client.list(notesOf(owner)))
      if (user === this.user) this.#checkShown(owner, notes ?? [])
    }
  }

  #checkShown(owner: string, notes: readonly Entry[]): void {
    if (this.user === undefined || this.user === owner || notes.length === 0) return
    this.till.world.fail('privacy', `${this.process.name} shows ${notes[0]!.path} to ${this.user}`)
  }
}

/** Resolves to undefined if a call fails in a way that the client documents. */
export function unlessRefused<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error
    return undefined
  })
}

/** Sends the held writes at a pattern again, as a user would, unless an action has refused them. All other refused writes must arrive by themselves. */
export async function retryHeld({ sync }: Client, pattern: string): Promise<void> {
  for (const { write, held } of sync.state.refused.filter((each) => !isFinal(each)))
    if (held && partsOf(write).some(({ path }) => matches(pattern, path)))
      await sync.retry(partsOf(write).at(-1)!.path)
}
