import { Client } from '../../client/client.ts'
import { Cluster, type ClusterPlan } from '../cluster.ts'
import { Process } from '../process.ts'
import type { Scenario } from '../scenario.ts'
import { stopAll } from '../settle.ts'
import type { World } from '../world.ts'
import { Browser } from './browser.ts'
import { Databases } from './databases.ts'
import { Journal } from './journal.ts'
import { TabNetwork } from './network.ts'
import { STOCK } from './sales.ts'
import { Shop } from './shop.ts'
import { retryHeld } from './till.ts'
import { CASHIERS, tokenOf } from './users.ts'

const STEPS = 80
const MAX_PHONES = 4

/** Time limit for a phone to deliver its writes. It covers the longest backoff. */
const DELIVERY_MS = 600_000

const TOKEN = tokenOf(CASHIERS[0]!)

/** A phone whose app runs the real client. */
class Phone {
  readonly databases: Databases
  client!: Client
  network!: TabNetwork
  readonly #world: World
  readonly #number: number
  readonly #shop: Shop
  readonly #browser: Browser
  #process: Process | undefined

  constructor(world: World, number: number, shop: Shop, databases: Databases) {
    this.#world = world
    this.#number = number
    this.#shop = shop
    this.#browser = new Browser(world)
    this.databases = databases
    this.restart()
  }

  restart(): void {
    this.stop()
    const process = new Process(this.#world, `phone ${this.#number}`)
    this.#world.note(`${process.name} starts`)
    const network = new TabNetwork(this.#world, process, this.#shop)
    this.#process = process
    this.network = network
    const platform = this.#browser.platformOf(process, (url, request) =>
      network.fetch(url, request),
    )
    // Copies that write in the same millisecond can get the same timestamp, as the manual says. So none do.
    const nowMs = () => Math.floor(platform.nowMs() / MAX_PHONES) * MAX_PHONES + this.#number
    this.client = new Client(
      'shop:8800',
      {
        offline: 'app',
        token: TOKEN,
        WebSocket: network.WebSocket,
        storage: (name) => this.databases.open(name, process),
      },
      { ...platform, nowMs },
    )
  }

  stop(): void {
    if (this.#process === undefined) return
    this.#browser.kill(this.#process)
    this.network.cut(Infinity)
  }
}

/** Simulates an app whose storage is copied to further phones at any time, while all of them stay in use. */
async function play(world: World, base: Partial<ClusterPlan>): Promise<void> {
  const { random } = world
  const cluster = new Cluster(world, { topology: 'star', size: 1, ...base })
  const shop = new Shop(cluster.nodes[0]!)
  const journal = new Journal(world, shop, false)
  cluster.start()
  await world.runUntil(() => shop.node.serving, DELIVERY_MS)
  void shop.node.state!.deliver('0'.repeat(32), [
    { kind: 'set', path: STOCK, data: '{"left":0}', stamp: 1n },
  ])

  const phones = [new Phone(world, 0, shop, new Databases(world, Infinity))]
  for (let step = 0; step < STEPS; step++) {
    const phone = random.pick(phones)
    for (let left = random.below(3); left > 0; left--) void journal.write(phone.client, () => TOKEN)
    await world.run(random.within([20, random.pick([100, 500, 3000])]))
    const dice = random.next()
    if (dice < 0.3) phone.restart()
    else if (dice < 0.4) shop.forbidden = random.pick(['sales/', undefined, undefined])
    else if (dice < 0.5 && phones.length < MAX_PHONES)
      phones.push(new Phone(world, phones.length, shop, phone.databases.copy()))
    if (random.chance(0.4)) phone.network.cut(random.pick([0, 500, 10_000, 60_000]))
  }

  shop.forbidden = undefined
  for (const phone of phones) phone.restart()
  await world.runUntil(() => phones.every(({ client }) => client.sync.state.ready), DELIVERY_MS)
  for (const { client } of phones) void retryHeld(client, 'sales/*')
  const isDelivered = ({ client }: Phone): boolean => {
    const { online, pending, refused, files } = client.sync.state
    return online && pending + refused.length + files.unsent === 0
  }
  if (!(await world.runUntil(() => phones.every(isDelivered), DELIVERY_MS)))
    world.fail('progress', 'a phone keeps unsent work, though all faults have ended')
  journal.check()
  for (const phone of phones) phone.stop()
  await stopAll(cluster)
}

/** A test can inject a defect through `base`. */
export function copiesScenario(base: Partial<ClusterPlan> = {}): Scenario {
  return {
    name: 'copies',
    summary: "a phone's storage is copied, and all copies stay in use: each write arrives once",
    run: (world) => play(world, base),
  }
}
