import { stampOf } from '../src/core/entry.ts'
import { hasApplied, type RolloutNode } from '../src/core/rollout.ts'
import { nodeZlib } from '../src/sync/link/zlib.ts'
import { Cluster } from './cluster.ts'
import type { Node } from './node.ts'
import type { Scenario } from './scenario.ts'
import type { World } from './world.ts'

const PATH = 'settings/till'
const SHOPS = 43

/** The time from a report, or from the return of a shop or the office, until the rollout has to show it. */
const LIMIT_MS = 30_000

const STEP_MS = 1000
const STORM_MS = 90_000
const CALM_MS = 90_000

/** The word of a shop's program, once its node has kept that. */
interface Outcome {
  readonly version: string
  readonly state: 'applied' | 'refused'
  readonly atMs: number
}

/** @param isCareless programs name no version, so that a test sees the rule fail */
export function rolloutScenario(isCareless = false): Scenario {
  return {
    name: 'rollout',
    summary:
      'settings go to 43 shops that crash, refuse and stay away; the office knows who has applied them',
    run: (world) => new RolloutRun(world, isCareless).play(),
  }
}

class RolloutRun {
  readonly #world: World
  readonly #isCareless: boolean
  readonly #cluster: Cluster
  readonly #office: Node
  /** Each `shop version` that a program has truly applied. */
  readonly #applied = new Set<string>()
  readonly #outcomes = new Map<string, Outcome>()
  /** The version that the program of a shop has begun on since its start. */
  readonly #begun = new Map<string, string>()
  /** The end of each node's latest fault. */
  readonly #backMs = new Map<string, number>()
  #versions = 0

  constructor(world: World, isCareless: boolean) {
    this.#world = world
    this.#isCareless = isCareless
    this.#cluster = new Cluster(world, {
      ...{ topology: 'star', size: SHOPS + 1 },
      sync: (options) => ({
        ...options,
        zlib: nodeZlib,
        metered: /[13579]$/.test(options.store.nodeId),
      }),
    })
    this.#office = this.#cluster.nodes[0]!
  }

  async play(): Promise<void> {
    const world = this.#world
    this.#cluster.start()
    while (world.nowMs < STORM_MS + CALM_MS) {
      await world.run(STEP_MS)
      await this.#check()
      if (world.nowMs < STORM_MS) this.#disturb()
      for (const shop of this.#cluster.nodes.slice(1)) this.#runProgram(shop)
    }
    const { nodes } = await this.#office.rollouts!.of(PATH)
    const decided = nodes.filter((node) => hasApplied(node) || node.state === 'refused').length
    if (decided !== SHOPS)
      world.fail('rollout-late', `only ${decided} shops have decided in the end`)
  }

  #disturb(): void {
    const { random, nowMs } = this.#world
    if (this.#office.serving && (this.#versions < 3 || random.chance(0.02))) {
      const data = `{"version":${++this.#versions}}`
      this.#office.write([{ path: PATH, decide: () => data }])
    }
    const node = random.chance(0.02) ? this.#office : random.pick(this.#cluster.nodes)
    if (random.chance(0.5) || (this.#backMs.get(node.name) ?? 0) >= nowMs) return
    const lastsMs = random.within([100, 40_000])
    this.#backMs.set(node.name, nowMs + lastsMs)
    if (node !== this.#office && random.chance(0.5)) {
      this.#cluster.isolate(node)
      this.#world.at(lastsMs, `${node.name} is back`, () => this.#cluster.isolate(node, false))
      return
    }
    node.crash(node !== this.#office && random.chance(0.5))
    this.#begun.delete(node.name)
    this.#world.at(lastsMs, '', () => node.start())
  }

  /** Applies a new version, which takes so long that the next one may arrive meanwhile. */
  #runProgram(shop: Node): void {
    const world = this.#world
    const { name, rollouts } = shop
    const entry = shop.disk.shown(PATH)
    if (rollouts === undefined || entry === undefined) return
    const version = String((JSON.parse(entry.data!) as { version: number }).version)
    if (this.#begun.get(name) === version) return
    this.#begun.set(name, version)
    world.at(1.5 * STEP_MS, `${name} decides on version ${version}`, () => {
      if (shop.rollouts !== rollouts) return
      const state = world.random.chance(0.1) ? 'refused' : 'applied'
      if (state === 'applied') this.#applied.add(`${name} ${version}`)
      this.#outcomes.delete(name)
      const report = {
        version: this.#isCareless ? undefined : stampOf(entry),
        error: state === 'refused' ? 'no paper' : undefined,
      }
      void rollouts
        .report(PATH, report)
        .then(() => this.#outcomes.set(name, { version, state, atMs: world.nowMs }))
    })
  }

  async #check(): Promise<void> {
    // The office may have to read its disk, which takes simulated time.
    void this.#office.rollouts
      ?.of(PATH)
      .then(({ version, nodes }) => nodes.forEach((node) => this.#judge(node, version)))
    await this.#world.run(0)
  }

  #judge(shown: RolloutNode, version: string | undefined): void {
    const world = this.#world
    const { node, state } = shown
    if (hasApplied(shown) && !this.#applied.has(`${node} ${version}`)) {
      world.fail(
        'rollout-early',
        `${node} is shown with version ${version}, which it has not applied`,
      )
    }
    const outcome = this.#outcomes.get(node)
    if (outcome === undefined || outcome.version !== version || outcome.state === state) return
    const backMs = [node, this.#office.name].map((name) => this.#backMs.get(name) ?? 0)
    if (world.nowMs > Math.max(outcome.atMs, ...backMs) + LIMIT_MS) {
      world.fail(
        'rollout-late',
        `${node} has ${outcome.state} version ${version}, and is shown as ${state}`,
      )
    }
  }
}
