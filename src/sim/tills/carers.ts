import { Client } from '../../client/client.ts'
import type { ClientOptions } from '../../client/options.ts'
import type { Where } from '../../core/query/options.ts'
import type { ConditionalPermission, DataVerb } from '../../core/query/permission.ts'
import { scopeOf } from '../../state/rules/scope.ts'
import { invalidRange } from '../../core/query/words.ts'
import { Cluster } from '../cluster.ts'
import { Process } from '../process.ts'
import type { Scenario } from '../scenario.ts'
import { converge, stopAll } from '../settle.ts'
import type { World } from '../world.ts'
import { Browser } from './browser.ts'
import { Databases } from './databases.ts'
import { TabNetwork } from './network.ts'
import { Shop } from './shop.ts'
import { retryHeld, unlessRefused } from './till.ts'
import { tokenOf, USERS } from './users.ts'

const GLOB = 'visits/*'
const VISITS = Array.from({ length: 9 }, (_, at) => `visits/${at}`)
const STEPS = 50

/** Time limit for a phone to catch up after all faults have ended. */
const SETTLE_MS = 600_000

/** The data that each phone syncs and lists. The last phone has only the entries that it has watched. */
const PHONES: readonly (Pick<ClientOptions, 'keep'> & { where?: Where })[] = [
  { keep: [GLOB] },
  { keep: [{ glob: GLOB, where: { day: 1 } }], where: { day: 1 } },
  {},
]

interface Visit {
  readonly carer: string
  readonly day: number
  readonly reports?: Readonly<Record<string, Readonly<Record<string, boolean>>>>
}

/** A carer reads her visits, and reports on those and on the ones that name her as a former carer. */
function permissionsOf(user: string, verb: DataVerb): ConditionalPermission[] {
  const permission = (where: Where): ConditionalPermission => ({
    paths: [GLOB],
    scope: scopeOf({ within: [GLOB], where }, invalidRange),
    fields: [['reports', user]],
  })
  const own = permission({ carer: user })
  return { read: [own], write: [own, permission({ formerCarers: { has: user } })], delete: [] }[
    verb
  ]
}

/** A carer's browser with two tabs. */
class Phone {
  readonly user: string
  readonly where: Where | undefined
  readonly databases: Databases
  readonly tabs: { client: Client; network: TabNetwork; process: Process }[] = []
  readonly #world: World
  readonly #shop: Shop
  readonly #browser: Browser
  readonly #keep: ClientOptions['keep']

  constructor(world: World, shop: Shop, at: number) {
    this.user = USERS[at]!
    this.where = PHONES[at]!.where
    this.#keep = PHONES[at]!.keep
    this.#world = world
    this.#shop = shop
    this.#browser = new Browser(world)
    this.databases = new Databases(world, Infinity)
  }

  /** Kills the tab at this place, if there is one, and opens the app anew. */
  open(place: number, isOffline = false): Client {
    this.kill(place)
    const process = new Process(this.#world, `${this.user}/${place}`)
    const network = new TabNetwork(this.#world, process, this.#shop)
    if (isOffline) network.cut(Infinity)
    const client = new Client(
      'office:8800',
      {
        ...{ offline: 'visits', token: tokenOf(this.user), WebSocket: network.WebSocket },
        ...(this.#keep && { keep: this.#keep }),
        storage: (name) => this.databases.open(name, process),
      },
      this.#browser.platformOf(process, (url, request) => network.fetch(url, request)),
    )
    this.tabs[place] = { client, network, process }
    return client
  }

  kill(place: number): void {
    const tab = this.tabs[place]
    if (tab === undefined) return
    this.#browser.kill(tab.process)
    tab.network.cut(Infinity)
  }
}

/** Simulates carers who report on their visits, while the office reassigns those at random. */
class Rounds {
  readonly #world: World
  readonly #cluster: Cluster
  readonly #shop: Shop
  readonly #phones: readonly Phone[]
  /** The reports that a phone has confirmed to its carer as saved. */
  readonly #reports: { user: string; path: string; id: string }[] = []

  constructor(world: World) {
    this.#world = world
    this.#cluster = new Cluster(world, { topology: 'star', size: 1 })
    this.#shop = new Shop(this.#office, { glob: GLOB, rightsOf: permissionsOf })
    this.#shop.onSent = (user, text) => {
      for (const [, carer] of text.matchAll(/\\?"carer\\?":\\?"(\w+)/g))
        if (carer !== user) world.fail('privacy', `${user} is sent a visit of ${carer}`)
    }
    this.#phones = PHONES.map((_, at) => new Phone(world, this.#shop, at))
  }

  async play(): Promise<void> {
    const { random } = this.#world
    this.#cluster.start()
    await this.#until('convergence', 'the office does not start', () => this.#office.serving)
    const create = (path: string) =>
      this.#office.state!.set(path, JSON.stringify({ carer: random.pick(USERS), day: 1 }))
    await this.#resultOf('visits', Promise.all(VISITS.map(create)))
    for (const phone of this.#phones) for (const place of [0, 1]) this.#open(phone, place)
    for (let step = 0; step < STEPS; step++) {
      const phone = random.pick(this.#phones)
      if (random.chance(0.6)) void this.#report(phone, `r${step}`)
      for (let left = random.below(3); left > 0; left--) this.#reassign()
      this.#injectFault(phone)
      await this.#world.run(random.pick([5, 50, 300, 3000]))
    }
    await converge(this.#cluster)
    for (const phone of this.#phones) await this.#checkVisits(phone)
    await this.#checkReports()
    for (const phone of this.#phones) for (const place of [0, 1]) phone.kill(place)
    await stopAll(this.#cluster)
  }

  get #office() {
    return this.#cluster.nodes[0]!
  }

  #open(phone: Phone, place: number): void {
    const client = phone.open(place)
    if (place === 0) client.watch(GLOB, { where: phone.where })
  }

  async #report({ user, tabs, where }: Phone, id: string): Promise<void> {
    const { random } = this.#world
    const { client } = random.pick(tabs)
    const visits = (await unlessRefused(client.list(GLOB, { where }))) ?? []
    if (visits.length === 0) return
    const { path } = random.pick(visits)
    const saved = await unlessRefused(client.patch(path, { reports: { [user]: { [id]: true } } }))
    if (saved) this.#reports.push({ user, path, id })
  }

  #reassign(): void {
    const { random } = this.#world
    const change = random.pick<object>([
      { carer: random.pick([...USERS, 'nobody']) },
      { carer: random.pick(USERS), formerCarers: [random.pick(USERS)] },
      { day: random.pick([1, 1, 2]) },
    ])
    // The node may be down, or crash first.
    this.#office.state?.patch(random.pick(VISITS), JSON.stringify(change)).catch(() => undefined)
  }

  #injectFault(phone: Phone): void {
    const { random } = this.#world
    const { node } = this.#shop
    const [dice, place] = [random.next(), random.below(2)]
    if (dice < 0.1) this.#open(phone, place)
    else if (dice < 0.25) phone.tabs[place]!.network.cut(random.pick([10, 1000, 8000]))
    else if (dice < 0.35) for (const { network } of phone.tabs) network.cut(20_000)
    else if (dice < 0.37) {
      this.#shop.crash()
      this.#world.at(random.within([0, 5000]), '', () => node.start())
    }
  }

  /** Checks the tabs as they are, since a reload or a new comparison would repair them. Then checks the storage. */
  async #checkVisits(phone: Phone): Promise<void> {
    const { user, where, tabs } = phone
    await this.#until('visits', `${user} does not connect`, () =>
      tabs.every(({ client }) => client.sync.state.online && client.sync.state.pending === 0),
    )
    await this.#world.run(30_000)
    const own = VISITS.filter((path) => this.#visitAt(path).carer === user)
    const wanted = own.filter((path) => !where || this.#visitAt(path).day === where['day'])
    const check = async (client: Client, name: string): Promise<void> => {
      const listed = await this.#resultOf('visits', client.list(GLOB, { where }))
      const shown = listed.map(({ path }) => path).sort()
      if (shown.join() !== wanted.join())
        this.#world.fail('visits', `${name} shows ${shown.join()} instead of ${wanted.join()}`)
    }
    for (const { client, process } of tabs) await check(client, process.name)
    for (const place of [0, 1]) phone.kill(place)
    await check(phone.open(0, true), `the storage of ${user}`)
    const stored = phone.databases.rows.filter((row) => row.includes('carer')).join()
    const foreign = VISITS.find((path) => !own.includes(path) && stored.includes(path))
    if (foreign) this.#world.fail('visits', `the storage of ${user} still has ${foreign}`)
  }

  /** Checks that each report reaches the office once permitted. Until then, a refused report waits on its phone. */
  async #checkReports(): Promise<void> {
    const allowed = JSON.stringify({ formerCarers: USERS })
    await this.#resultOf(
      'reports',
      Promise.all(VISITS.map((path) => this.#office.state!.patch(path, allowed))),
    )
    for (const phone of this.#phones) {
      const client = phone.open(0)
      const { sync } = client
      await this.#resultOf('reports', sync.caughtUp())
      await this.#resultOf('reports', retryHeld(client, GLOB))
      const isSent = () => sync.state.pending + sync.state.refused.length === 0
      await this.#until('reports', `${phone.user} still holds reports`, isSent)
    }
    for (const { user, path, id } of this.#reports)
      if (this.#visitAt(path).reports?.[user]?.[id] !== true)
        this.#world.fail('reports', `${path} lacks the report ${id} of ${user}`)
    await this.#world.run(0)
  }

  #visitAt(path: string): Visit {
    return JSON.parse(this.#office.disk.shown(path)!.data!) as Visit
  }

  async #resultOf<T>(rule: string, call: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([call]).then(() => (isSettled = true))
    await this.#until(rule, 'a call does not end', () => isSettled)
    return call
  }

  async #until(rule: string, failure: string, condition: () => boolean): Promise<void> {
    if (await this.#world.runUntil(condition, SETTLE_MS)) return
    this.#world.fail(rule, `${failure}, though all faults have ended`)
    // This throws the violation.
    await this.#world.run(0)
  }
}

export const carersScenario: Scenario = {
  name: 'carers',
  summary: 'visits change hands: each phone ends with exactly its own, and no report is lost',
  run: (world) => new Rounds(world).play(),
}
