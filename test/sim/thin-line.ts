import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { nodeZlib } from '../../src/sync/link/zlib.ts'
import type { SyncOptions } from '../../src/sync/options.ts'
import { Sync } from '../../src/sync/sync.ts'
import { simulatedEnv, WallClock } from '../../src/sim/env.ts'
import { CALM, Network } from '../../src/sim/network.ts'
import { Process } from '../../src/sim/process.ts'
import { Random } from '../../src/sim/random.ts'
import { Trace } from '../../src/sim/trace.ts'
import { World } from '../../src/sim/world.ts'

/** The settings of a slow network: 64 kbit/s each way, as on a throttled SIM card. */
const LINE = { ...CALM, bytesPerMs: 8, delayMs: [50, 60] } as const

/**
 * The bytes added to each short message by encryption, WebSocket, TLS, TCP/IPv4 and the TCP acknowledgement, in that
 * order.
 */
const HEADER_BYTES = 24 + 6 + 22 + 52 + 52

const HOUR_MS = 3_600_000
const GOODS = ['Rope', 'Green tea', 'Brass nails', 'Lamp oil', 'Oat cakes', 'Wool socks', 'Soap']

type Side = 'office' | 'shop'

/** An office and a shop on a slow simulated line, for tests and benchmarks that count bytes and seconds. */
export class ThinLine {
  readonly world = new World(new Random(1), new Trace())
  readonly network = new Network(this.world, new Random(2), LINE)
  readonly #stores = new Map<Side, LocalStore>()
  readonly #syncs = new Map<Side, Sync>()
  #written = 0

  sync(side: Side): Sync {
    return this.#syncs.get(side)!
  }

  store(side: Side): LocalStore {
    return this.#stores.get(side)!
  }

  /** Starts the office's or the shop's node, keeping any data that it had. */
  async start(side: Side, options: Partial<SyncOptions> = {}): Promise<void> {
    const { world, network } = this
    const process = new Process(world, side)
    const env = simulatedEnv(world, process, new WallClock(world), world.random.fork())
    const store =
      this.#stores.get(side) ?? (await LocalStore.open(new MemoryEngine(), env, { nodeId: side }))
    const sync = new Sync({
      ...{ store, env, transport: network.transport(process), zlib: nodeZlib },
      ...(side === 'shop' && { leader: 'office' }),
      about: () => ({ version: '1.0.0' }),
      ...options,
    })
    this.#stores.set(side, store)
    this.#syncs.set(side, sync)
    network.listen(side, { process, accept: (channel) => sync.accept(channel) })
    sync.start()
  }

  /** Starts two simulated nodes, `office` and `shop`, and lets them finish their initial sync. */
  static async linked(shop: Partial<SyncOptions>, office: Partial<SyncOptions> = {}) {
    const line = new ThinLine()
    await line.start('office', office)
    await line.start('shop', shop)
    await line.world.run(30_000)
    return line
  }

  /** Writes `count` new entries with random prices or sales at one node. */
  async write(side: Side, kind: 'prices' | 'sales', count: number): Promise<void> {
    const { random } = this.world
    for (let left = count; left > 0; left -= 1000) {
      const writes = Array.from({ length: Math.min(left, 1000) }, () => {
        const price = {
          name: random.pick(GOODS),
          cents: 10 * random.below(500) + 9,
          currency: 'EUR',
        }
        const rest =
          kind === 'prices'
            ? { unit: 'piece', vat: random.pick([7, 19]), active: true }
            : {
                till: random.below(4),
                count: 1 + random.below(5),
                paid: random.pick(['card', 'cash']),
              }
        const data = JSON.stringify({ ...price, ...rest })
        return { path: `${kind}/${4_000_000 + this.#written++}`, decide: () => data }
      })
      await this.store(side).write(writes)
    }
  }

  /**
   * Waits until `count` more entries with the path prefix `kind` have reached the node `side`. Returns the elapsed
   * seconds and the bytes transferred.
   */
  async arrival(side: Side, kind: string, count: number) {
    const { world, network } = this
    const [sinceMs, bytes] = [world.nowMs, network.carried.bytes]
    let left = count
    const unwatch = this.store(side).watch(({ changes }) => {
      left -= changes.filter(({ entry }) => entry.path.startsWith(kind)).length
    })
    if (!(await world.runUntil(() => left <= 0, HOUR_MS)))
      throw new Error(`${left} ${kind} are missing`)
    unwatch()
    return { seconds: (world.nowMs - sinceMs) / 1000, bytes: network.carried.bytes - bytes }
  }

  /**
   * Estimates the bytes that an idle replication link carries in 30 days, headers included. It simulates
   * `measuredHours` and scales the result. Meanwhile the office writes only data that is not replicated.
   * @param watch called every 30 s of simulated time
   */
  async monthAtRest(measuredHours: number, watch?: () => void): Promise<number> {
    const { carried } = this.network
    const total = (): number => carried.bytes + carried.frames * HEADER_BYTES
    const before = total()
    for (let ms = 0; ms < measuredHours * HOUR_MS; ms += 30_000) {
      await this.write('office', 'sales', 1)
      this.sync('office').fleet.look()
      watch?.()
      await this.world.run(30_000)
    }
    return ((total() - before) * 30 * 24) / measuredHours
  }
}
