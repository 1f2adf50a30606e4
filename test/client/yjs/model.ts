import * as Y from 'yjs'
import { Client } from '../../../src/client/client.ts'
import { Cluster } from '../../../src/sim/cluster.ts'
import { Process } from '../../../src/sim/process.ts'
import type { Scenario } from '../../../src/sim/scenario.ts'
import { stopAll } from '../../../src/sim/settle.ts'
import { Browser } from '../../../src/sim/tills/browser.ts'
import { Databases } from '../../../src/sim/tills/databases.ts'
import { TabNetwork } from '../../../src/sim/tills/network.ts'
import { Shop } from '../../../src/sim/tills/shop.ts'
import { unlessRefused } from '../../../src/sim/tills/till.ts'
import { DEVICE } from '../../../src/sim/tills/users.ts'
import type { World } from '../../../src/sim/world.ts'
import { SkerryProvider } from '../../../src/yjs.ts'

// The model is not in src/sim, since that is shipped and must run without Yjs.

export const GLOB = 'articles/*'
const STEPS = 120
const SETTLE_MS = 120_000

/** A browser with the real client and provider, in simulated time. */
export class TextDevice {
  readonly browser: Browser
  readonly databases: Databases
  readonly #world: World
  readonly #shop: Shop
  #tab!: Process
  network!: TabNetwork
  client!: Client
  provider!: SkerryProvider

  constructor(world: World, shop: Shop) {
    this.#world = world
    this.#shop = shop
    this.browser = new Browser(world)
    this.databases = new Databases(world, Infinity)
    this.start()
  }

  get text(): Y.Text {
    return this.provider.doc.getText()
  }

  start(): void {
    const world = this.#world
    const tab = (this.#tab = new Process(world, `${this.#shop.node.name}/editor`))
    const network = (this.network = new TabNetwork(world, tab, this.#shop))
    const platform = this.browser.platformOf(tab, (url, request) => network.fetch(url, request))
    const storage = (name: string) => this.databases.open(name, tab)
    const options = { offline: 'app', token: DEVICE, WebSocket: network.WebSocket, storage }
    this.client = new Client('shop:8800', options, platform)
    this.client.sync.subscribe(({ conflicts }) => {
      if (conflicts?.length) world.fail('conflicts', `${conflicts[0]!.path} is reported`)
    })
    const doc = Object.assign(new Y.Doc(), { clientID: world.random.below(2 ** 31) })
    this.provider = new SkerryProvider(this.client, 'articles', doc, { platform })
  }

  kill(): void {
    this.browser.kill(this.#tab)
    this.network.cut(Infinity)
  }
}

/** Makes a scenario with two linked nodes. */
export function withNodes(
  play: (world: World, shops: Shop[], cluster: Cluster) => Promise<void>,
): Scenario {
  const run = async (world: World): Promise<void> => {
    const cluster = new Cluster(world, { topology: 'star', size: 2 })
    cluster.start()
    await world.runUntil(() => cluster.nodes.every(({ serving }) => serving), SETTLE_MS)
    await play(
      world,
      cluster.nodes.map((node) => new Shop(node)),
      cluster,
    )
    await stopAll(cluster)
  }
  return { name: 'text', summary: 'devices edit one Yjs document', run }
}

/**
 * Three devices insert and delete unique characters through cuts, kills, clock steps and concurrent compactions.
 * @param defect changes each new client
 */
export function textScenario(defect?: (client: Client) => void): Scenario {
  return withNodes(async (world, shops, cluster) => {
    const { random } = world
    const devices = [0, 1, 1].map((at) => new TextDevice(world, shops[at]!))
    /** For each character, whether it must be in the text. Absent while its last change is unsaved. */
    const expected = new Map<string, boolean>()
    const deleted = new Set<string>()
    let [code, compactions] = [0x4e00, 0]

    const edit = ({ text, provider }: TextDevice): void => {
      const at = random.below(text.length + 1)
      const old = random.chance(0.2) && text.toJSON()[at]
      if (old) {
        deleted.add(old)
        expected.delete(old)
        text.delete(at, 1)
        return provider.once('saved', () => expected.set(old, false))
      }
      const added = Array.from({ length: random.pick([1, 2, 5, 150]) }, () =>
        String.fromCharCode(code++),
      )
      text.insert(at, added.join(''))
      provider.once('saved', () =>
        added.forEach((each) => deleted.has(each) || expected.set(each, true)),
      )
    }
    const compact = ({ provider }: TextDevice): void =>
      void unlessRefused(provider.compact()).then((isDone) => isDone && compactions++)
    const restart = (device: TextDevice): void => {
      device.kill()
      device.start()
      defect?.(device.client)
    }

    for (const shop of shops) {
      shop.onDelivery = (_user, path, data) => {
        if (!data?.startsWith('{')) cluster.history.deleting(shop.node, path)
      }
    }
    devices.forEach(restart)
    for (let step = 0; step < STEPS; step++) {
      await world.run(random.pick([5, 100, 600, 2000]))
      const [device, shop, dice] = [random.pick(devices), random.pick(shops), random.next()]
      if (dice < 0.6) edit(device)
      else if (dice < 0.68) compact(device)
      else if (dice < 0.72) devices.forEach(compact)
      else if (dice < 0.78) device.network.cut(random.within([100, 10_000]))
      else if (dice < 0.84) cluster.isolate(shop.node, random.chance(0.6))
      else if (dice < 0.86) device.browser.clock.step(random.pick([-1, 1]) * 3_600_000)
      else if (dice < 0.98) {
        restart(device)
        if (random.chance(0.3)) device.network.cut(5000)
      } else if (shop.node.serving) {
        shop.crash()
        world.at(1000, '', () => shop.node.start())
      }
    }
    // Open editors and copies of the document hide most losses. So the last edits precede a kill, and then one side of
    // a partition compacts older versions of the other side's entries.
    cluster.network.heal()
    await world.run(SETTLE_MS)
    for (const isCut of [false, true]) {
      cluster.isolate(shops[0]!.node, isCut)
      devices.forEach(edit)
      await world.run(2000)
    }
    devices.forEach(restart)
    await world.run(2000)
    const last = random.pick(devices)
    edit(last)
    compact(last)
    await world.run(2000)
    devices.forEach(restart)
    cluster.network.heal()
    await world.run(SETTLE_MS)
    devices.push(...shops.map((shop) => new TextDevice(world, shop)))
    await world.run(5000)

    for (const { text, provider, client } of devices) {
      const found = new Set(text.toJSON())
      const wrong = [...expected].filter(([each, isKept]) => found.has(each) !== isKept)
      if (wrong.length > 0)
        world.fail('text', `${wrong.length} of ${expected.size} saved changes are lost`)
      if (
        found.size !== text.length ||
        text.toJSON() !== devices[0]!.text.toJSON() ||
        !provider.complete
      )
        world.fail('convergence', 'a text differs, repeats a character, or is incomplete')
      const { pending, refused, overruled } = client.sync.state
      if (pending + refused.length + overruled.length > 0) world.fail('outbox', 'writes are left')
    }
    if (compactions === 0 || expected.size === 0) world.fail('progress', 'nothing was compacted')
    for (const device of devices) device.kill()
  })
}
