import { Client } from '../../client/client.ts'
import { Quota } from '../../state/quota.ts'
import { Cluster, type ClusterPlan } from '../cluster.ts'
import { HOUR_MS } from '../plans.ts'
import { Process } from '../process.ts'
import type { Scenario } from '../scenario.ts'
import { stopAll } from '../settle.ts'
import type { World } from '../world.ts'
import { Browser } from './browser.ts'
import { Databases } from './databases.ts'
import { isWaiting, Journal } from './journal.ts'
import { TabNetwork } from './network.ts'
import { STOCK } from './sales.ts'
import { Shop } from './shop.ts'
import { retryHeld, unlessRefused } from './till.ts'
import { CASHIERS, notesOf, opaqueToken, userOf } from './users.ts'

const STEPS = 80
const PLACES = 3

/** Time limit for a call. It covers the longest backoff. */
const CALL_MS = 600_000

/** More writes than one user makes in a run. */
const MOST_WRITES = 300

interface Tab {
  readonly client: Client
  readonly network: TabNetwork
  readonly process: Process
  token: string
  /** The writes whose calls have not ended. */
  writing: Promise<unknown>
}

/** Simulates a browser whose users get new opaque tokens, while its tabs miss messages, lack room, freeze and are killed. */
class RotatingTokens {
  readonly #world: World
  readonly #cluster: Cluster
  readonly #shop: Shop
  readonly #journal: Journal
  readonly #browser: Browser
  readonly #databases: Databases
  readonly #tabs: Tab[] = []
  readonly #tokens: string[] = []
  /** The option `device`, with which any user delivers and may erase the work of all. */
  readonly #isShared: boolean
  readonly #key: Uint8Array | undefined
  /** The users whose unsent files an unfinished erase may have left without their bytes. */
  readonly #halfErased = new Set<string>()
  /** Counts the erases and the changes of the quota. Across either, the device may forget whose a token is. */
  #upsets = 0
  readonly #callMs: number
  #quota: Quota | undefined

  /** @param writesPerMinute the quota of each user; default none */
  constructor(world: World, writesPerMinute?: number) {
    const { random } = (this.#world = world)
    this.#callMs = CALL_MS + (60_000 * MOST_WRITES) / (writesPerMinute ?? Infinity)
    const state: ClusterPlan['state'] = (options) => {
      if (writesPerMinute) this.#quota = new Quota({ writesPerMinute }, options.env, () => false)
      return { ...options, quota: this.#quota }
    }
    this.#cluster = new Cluster(world, { topology: 'star', size: 1, state })
    this.#shop = new Shop(this.#cluster.nodes[0]!)
    this.#isShared = random.chance(0.3)
    this.#key = random.chance(0.25) ? new Uint8Array(32).fill(1) : undefined
    this.#journal = new Journal(world, this.#shop, this.#isShared)
    this.#databases = new Databases(world, Infinity)
    this.#databases.onFull = () => {
      for (const write of this.#journal.writes) write.mayBeLeftBehind = write.mayBeTakenOver
    }
    this.#browser = new Browser(world)
    this.#browser.messageLoss = random.pick([0, 0.5, 1])
    this.#browser.hasLocks = random.chance(0.75)
    this.#browser.clock.step(random.pick([0, 0, -5000, 5000, -HOUR_MS, HOUR_MS]))
    world.note(`locks: ${this.#browser.hasLocks}, lost messages: ${this.#browser.messageLoss}`)
    world.note(`device: ${this.#isShared}, encrypted: ${this.#key !== undefined}`)
  }

  /** The number of deliveries that a quota has delayed. */
  get delays(): number {
    return this.#quota?.delays ?? 0
  }

  async play(): Promise<void> {
    const [world, { node }] = [this.#world, this.#shop]
    this.#cluster.start()
    await world.runUntil(() => node.serving, this.#callMs)
    void node.state!.deliver('0'.repeat(32), [
      { kind: 'set', path: STOCK, data: '{"left":0}', stamp: 1n },
    ])
    for (const user of CASHIERS) void node.state!.set(`notes/${user}/pay`, `"secret of ${user}"`)
    for (let step = 0; step < STEPS; step++) {
      // With `device`, a tab would take over the writes that another is counting. The scenario `tills` has such tabs.
      await this.#step(this.#isShared ? 0 : world.random.below(PLACES))
      await world.run(world.random.within([0, world.random.pick([10, 200, 600, 3000])]))
    }
    await this.#deliverAll()
    this.#journal.check()
    await stopAll(this.#cluster)
  }

  async #step(place: number): Promise<void> {
    const { random } = this.#world
    let tab = this.#tabs[place]
    if (tab?.process.paused) return
    if (!tab?.process.alive || tab.client.sync.state.lastError?.code === 'SKERRY_CLIENT_ERASED') {
      tab = this.#open(place, this.#tokenFor(random.pick(CASHIERS)))
      if (random.chance(0.5)) tab.network.cut(20_000)
      await this.#world.run(10)
    }
    this.#write(tab)
    const dice = random.next()
    if (dice < 0.3) await this.#changeToken(tab, userOf(tab.token)!)
    else if (dice < 0.38) await this.#changeToken(tab, random.pick(CASHIERS))
    else if (dice < 0.5) tab.network.cut(random.pick([500, 5000, 30_000]))
    else if (dice < 0.58) tab.network.heal()
    else if (dice < 0.68) this.#killSoon(tab)
    else if (dice < 0.78) this.#setRoom(random.pick([0, 600, 2500, 6000, Infinity, Infinity]))
    else if (dice < 0.83) await this.#erase(tab, random.chance(0.5))
    else if (dice < 0.87) await this.#close(tab)
    else if (dice < 0.9) this.#shop.forbidden = random.pick(['sales/', undefined, undefined])
    else void this.#catchUp(tab)
    if (random.chance(0.15)) this.#freezeSoon(tab)
  }

  /** Returns the user's newest token, which other tabs may have too, or issues another. */
  #tokenFor(user: string, isNew = this.#world.random.chance(0.4)): string {
    const newest = this.#tokens.findLast((token) => userOf(token) === user)
    if (newest && !isNew) return newest
    this.#tokens.push(opaqueToken(user, this.#tokens.length))
    return this.#tokens.at(-1)!
  }

  #open(place: number, token: string): Tab {
    const [world, key] = [this.#world, this.#key]
    if (this.#tabs[place]) this.#kill(this.#tabs[place])
    const process = new Process(world, `tab ${place}`)
    const network = new TabNetwork(world, process, this.#shop)
    world.note(`${process.name} opens with ${token}`)
    const state = { process, network, token, writing: Promise.resolve() }
    const client = new Client(
      'shop:8800',
      {
        ...{ offline: 'till', device: this.#isShared, token: () => state.token },
        ...(key && { encryption: { key: () => key } }),
        WebSocket: network.WebSocket,
        storage: (name) => this.#databases.open(name, process),
      },
      this.#browser.platformOf(process, (url, request) => network.fetch(url, request)),
    )
    const tab = (this.#tabs[place] = Object.assign(state, { client }))
    for (const user of CASHIERS) client.watch(notesOf(user), () => undefined)
    this.#noteNamedTokens(tab)
    this.#noteUser(token)
    return tab
  }

  #noteUser(token: string): void {
    for (const write of this.#journal.writes)
      write.mayBeTakenOver ||= this.#isShared && write.user !== userOf(token)
  }

  /** Records the tokens whose user the device knows: a tab went online with them, and had room to store the user. */
  #noteNamedTokens(tab: Tab): void {
    let before: { token: string; upsets: number } | undefined
    tab.client.sync.subscribe(({ online }) => {
      const hasRoom = this.#databases.quotaCharacters === Infinity
      if (online && hasRoom && before?.token === tab.token && before.upsets === this.#upsets)
        this.#journal.namedTokens.add(tab.token)
      before = online ? undefined : (before ?? { token: tab.token, upsets: this.#upsets })
    })
  }

  #write(tab: Tab): void {
    for (let left = this.#world.random.below(3); left > 0; left--)
      tab.writing = Promise.all([tab.writing, this.#journal.write(tab.client, () => tab.token)])
  }

  async #changeToken(tab: Tab, user: string): Promise<void> {
    // The unfinished calls of a token that no node has seen go on under the next one, whoever has that.
    if (user !== userOf(tab.token) || !this.#journal.namedTokens.has(tab.token))
      await this.#finish(tab, tab.writing)
    const token = (tab.token = this.#tokenFor(user))
    this.#world.note(`${tab.process.name} gets ${token}`)
    this.#noteUser(token)
    const other = CASHIERS.find((each) => each !== user)!
    const snooping = tab.client.refreshUser().then(() => tab.client.list(notesOf(other)))
    void unlessRefused(snooping).then((notes) => {
      if (notes?.length && tab.token === token)
        this.#world.fail('privacy', `${user} reads the notes of ${other}`)
    })
    this.#write(tab)
  }

  #setRoom(characters: number): void {
    this.#world.note(`the device has room for ${characters} characters`)
    this.#upsets++
    this.#databases.quotaCharacters = this.#databases.rows.join('').length + characters
  }

  #killSoon(tab: Tab): void {
    this.#world.at(this.#world.random.within([0, 400]), '', () => this.#kill(tab))
  }

  #freezeSoon({ process }: Tab): void {
    const world = this.#world
    const wake = (): void => {
      if (process.alive) this.#browser.wake(process)
    }
    world.at(world.random.within([0, 100]), '', () => {
      if (!process.alive || process.paused) return
      this.#browser.freeze(process)
      world.at(world.random.pick([100, 2000, 8000]), '', wake)
    })
  }

  #kill({ process, network }: Tab): void {
    if (process.alive) this.#world.note(`${process.name} ends`)
    this.#browser.kill(process)
    network.cut(Infinity)
  }

  async #catchUp(tab: Tab): Promise<void> {
    const { client, token } = tab
    const wasNamed = this.#journal.namedTokens.has(token)
    const made = this.#journal.ownedBy(token).filter((write) => write.client === client)
    const isCaughtUp = await unlessRefused(client.sync.caughtUp().then(() => true))
    // Another tab may name the replaced token just as the call ends. Its writes then follow with the next move.
    const isRaced =
      !wasNamed && tab.token !== token && this.#tabs.some((other) => other?.token === token)
    const left =
      isCaughtUp && made.find((write) => isWaiting(write) && !(isRaced && write.token === token))
    if (left) this.#world.fail('sales', `caughtUp() resolves before ${left.path} is sent`)
  }

  async #close(tab: Tab): Promise<void> {
    const { client, token } = tab
    this.#world.note(`${tab.process.name} closes`)
    const count = await this.#finish(tab, client.close())
    const left = this.#journal.writes.filter(
      (write) => write.client === client && write.token === token && isWaiting(write),
    )
    if (
      count !== undefined &&
      count < left.length &&
      !client.sync.state.lastError?.code.endsWith('_ERASED')
    )
      this.#world.fail('sales', `close() counts ${count} of ${left.length} unsent writes`)
    this.#kill(tab)
  }

  /** An erase that succeeds leaves no write of its user. That it spares all others shows in the end. */
  async #erase(tab: Tab, unsent: boolean): Promise<void> {
    const [world, journal, user] = [this.#world, this.#journal, userOf(tab.token)!]
    const affected = this.#isShared ? CASHIERS : [user]
    world.note(`${tab.process.name} erases, with unsent: ${unsent}`)
    const owned = journal
      .ownedBy(tab.token)
      .filter(({ answer, mayBeTakenOver }) => answer === 'accepted' && !mayBeTakenOver)
    const forget = (): void => {
      this.#upsets++
      for (const token of this.#tokens)
        if (userOf(token) === user) journal.namedTokens.delete(token)
      for (const write of journal.writes)
        if (affected.includes(write.user)) write.mayBeErased ||= unsent
    }
    forget()
    if (world.random.chance(0.2)) this.#killSoon(tab)
    const erasing = unlessRefused(tab.client.erase({ unsent }).then(() => true))
    const isErased = await this.#finish(tab, erasing)
    forget()
    if (unsent && !isErased) for (const each of affected) this.#halfErased.add(each)
    this.#kill(tab)
    const rows = this.#databases.rows.join()
    const left = isErased && owned.find(({ path }) => rows.includes(`"${path}"`))
    if (left) world.fail('erase', `${user} has signed out, and left ${left.path}`)
  }

  /** Ends all faults. A new token must then deliver the writes of all tokens that were named. */
  async #deliverAll(): Promise<void> {
    for (const tab of this.#tabs.filter(Boolean)) this.#kill(tab)
    this.#setRoom(Infinity)
    this.#shop.forbidden = undefined
    for (const token of this.#tokens.filter((each) => !this.#journal.namedTokens.has(each)))
      await this.#deliver(token)
    for (const user of CASHIERS) {
      const tab = await this.#deliver(this.#tokenFor(user, true))
      await this.#finish(tab, tab.client.erase())
      const left = this.#databases.rows.find((row) => row.includes(`secret of ${user}`))
      if (left) this.#world.fail('erase', `${user} has signed out, and left their notes`)
    }
    const left = this.#databases.rows.find((row) => /sales\/|"places":\{"/.test(row))
    if (left) this.#world.fail('erase', `all have signed out, and left ${left.slice(0, 200)}`)
  }

  async #deliver(token: string): Promise<Tab> {
    const tab = this.#open(0, token)
    const { sync } = tab.client
    await this.#finish(tab, sync.caughtUp())
    await this.#finish(tab, retryHeld(tab.client, 'sales/*'))
    await this.#finish(tab, sync.caughtUp())
    const isDamaged = () => sync.state.files.error?.code === 'SKERRY_FILE_DAMAGED'
    while (
      await this.#world.runUntil(() => sync.state.files.unsent === 0 || isDamaged(), this.#callMs)
    ) {
      if (sync.state.files.unsent === 0) break
      if (!this.#halfErased.has(userOf(token)!))
        this.#world.fail('photos', `an unsent file of ${token} has lost its bytes`)
      await this.#finish(tab, sync.dismiss('**', 'files'))
    }
    return tab
  }

  /** Runs the simulation until a call has ended. Resolves to undefined if its tab is killed first. */
  async #finish<T>({ process }: Tab, call: Promise<T>): Promise<T | undefined> {
    let isSettled = false
    void Promise.allSettled([call]).then(() => (isSettled = true))
    if (!(await this.#world.runUntil(() => isSettled || !process.alive, this.#callMs)))
      this.#world.fail('progress', `a call of ${process.name} does not end`)
    return isSettled ? call : undefined
  }
}

export const tokensScenario: Scenario = {
  name: 'tokens',
  summary: 'tabs with rotating opaque tokens: each write arrives once, in order and by its author',
  run: (world) => new RotatingTokens(world).play(),
}

/** @param onDelays gets the number of deliveries that had to wait */
export function delayedTokensScenario(onDelays?: (count: number) => void): Scenario {
  return {
    name: 'delayed-tokens',
    summary: 'the same tabs write faster than their quotas allow, and keep their order',
    async run(world) {
      const tabs = new RotatingTokens(world, world.random.pick([5, 10]))
      await tabs.play()
      onDelays?.(tabs.delays)
    },
  }
}
