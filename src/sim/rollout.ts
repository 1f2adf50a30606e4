import { timestampOf } from '../core/entry.ts'
import {
  hasApplied,
  type Rollout,
  type RolloutNode,
  trialPath,
} from '../features/rollouts/rollout.ts'
import { Rollouts } from '../features/rollouts/rollouts.ts'
import type { Write } from '../store/store.ts'
import { nodeZlib } from '../sync/link/zlib.ts'
import { Sync } from '../sync/sync.ts'
import { Cluster } from './cluster.ts'
import type { Links, Node } from './node.ts'
import { override } from './override.ts'
import type { Scenario } from './scenario.ts'
import type { World } from './world.ts'

const PATH = 'settings/till'
const SHOPS = 43

/** The longest time that the rollout status may take to show a change, such as new settings or a shop going offline. */
const LIMIT_MS = 30_000

const STEP_MS = 1000
const STORM_MS = 120_000

/**
 * The longest outage of a simulated shop. It is long enough for the connection to time out and the reconnect backoff to
 * reach its maximum.
 */
const LONGEST_ABSENCE_MS = 150_000
const LONGEST_OFFICE_CRASH_MS = 40_000

/** Time allowed after the last injected fault for all simulated nodes to reconnect and get the newest settings. */
const CALM_MS = LONGEST_ABSENCE_MS + 2 * LIMIT_MS

/** A shop's report that it has applied or refused a version of the settings. */
interface Outcome {
  readonly version: string
  readonly state: 'applied' | 'refused'
  readonly atMs: number
}

/** The start and end of a node's latest outage. */
interface Absence {
  readonly fromMs: number
  readonly untilMs: number
}

const NEVER_ABSENT: Absence = { fromMs: 0, untilMs: 0 }

/**
 * Creates the scenario that rolls settings out to many shops.
 * @param isCareless injects a defect: shops don't say which version they have applied
 */
export function rolloutScenario(isCareless = false): Scenario {
  return {
    name: 'rollout',
    summary:
      'settings go to 43 shops that crash, refuse and stay away; the office knows who has applied them',
    run: (world) => new RolloutRun(world, isCareless).play(),
  }
}

/**
 * Simulates rolling out settings to shops that crash and go offline. Checks the office's rollout
 * status every second.
 */
class RolloutRun {
  readonly #world: World
  readonly #isCareless: boolean
  readonly #cluster: Cluster
  readonly #office: Node
  readonly #rollouts = new WeakMap<Links, Rollouts>()
  /** The settings versions applied so far by the simulated shop nodes, as strings `<shop name> <version>`. */
  readonly #applied = new Set<string>()
  readonly #outcomes = new Map<string, Outcome>()
  /** The version of a setting that each simulated node has started to apply, by node and the setting's path. */
  readonly #applying = new Map<Node, Map<string, string>>()
  readonly #absences = new Map<string, Absence>()
  /** Maps each canary release of a setting to the names of its canary nodes, which must apply it first. */
  readonly #trials = new Map<string, readonly string[]>()
  /** The time at which each version first appeared in the rollout status. */
  readonly #shownMs = new Map<string, number>()
  #versions = 0
  #lastAnswer: Rollout | undefined

  constructor(world: World, isCareless: boolean) {
    this.#world = world
    this.#isCareless = isCareless
    this.#cluster = new Cluster(world, {
      ...{ topology: 'star', size: SHOPS + 1 },
      build: () => ({
        links: (options) => {
          const sync = new Sync(options)
          this.#rollouts.set(sync, sync.use(new Rollouts(sync)))
          return sync
        },
      }),
      sync: (options) => ({
        ...options,
        zlib: nodeZlib,
        metered: /[13579]$/.test(options.store.nodeId),
        store: override(options.store, {
          // The entries of a trial are deleted when it ends, so the checker must expect those deletes.
          write: (store, writes: readonly Write[]) => {
            const ofTrials = writes.map(({ path }) => String(path)).filter((path) => path !== PATH)
            for (const path of ofTrials) this.#cluster.history.deleting(this.#office, path)
            return store.write(writes)
          },
        }),
      }),
    })
    this.#office = this.#cluster.nodes[0]!
  }

  async play(): Promise<void> {
    const world = this.#world
    this.#cluster.start()
    while (world.nowMs < STORM_MS + CALM_MS) {
      await world.run(STEP_MS)
      void this.#rolloutsOf(this.#office)
        ?.of(PATH)
        .then((rollout) => this.#check(rollout))
      if (world.nowMs < STORM_MS) {
        this.#change()
        this.#injectFault()
      }
      for (const shop of this.#cluster.nodes.slice(1)) {
        for (const path of [PATH, trialPath(PATH, shop.name)]) this.#runProgram(shop, path)
      }
    }
    const { nodes, trial } = this.#lastAnswer!
    const decided = nodes.filter((node) => hasApplied(node) || node.state === 'refused').length
    if (decided !== SHOPS)
      world.fail('rollout-late', `only ${decided} shops have decided in the end`)
    if (trial?.state === 'running') world.fail('rollout-late', 'a trial still runs in the end')
  }

  /** Occasionally writes a new version of the settings: for all shop nodes, or as a canary release for two. */
  #change(): void {
    const { random } = this.#world
    if (!this.#office.serving || (this.#versions >= 3 && !random.chance(0.03))) return
    const version = String(++this.#versions)
    const data = `{"version":${version}}`
    if (this.#versions <= 3 || random.chance(0.5))
      return this.#office.write([{ path: PATH, decide: () => data }])
    const shops = [0, 1].map(() => random.pick(this.#lastAnswer!.nodes).node)
    this.#trials.set(version, shops)
    void this.#rolloutsOf(this.#office)!.beginTrial(PATH, data, shops)
  }

  #injectFault(): void {
    const { random, nowMs } = this.#world
    const node = random.chance(0.02) ? this.#office : random.pick(this.#cluster.nodes)
    if (random.chance(0.6) || this.#absenceOf(node.name).untilMs >= nowMs) return
    const isShop = node !== this.#office
    const lastsMs = random.within([100, isShop ? LONGEST_ABSENCE_MS : LONGEST_OFFICE_CRASH_MS])
    this.#absences.set(node.name, { fromMs: nowMs, untilMs: nowMs + lastsMs })
    if (isShop && random.chance(0.5)) {
      this.#cluster.part(node, this.#office)
      this.#world.at(lastsMs, `${node.name} is back`, () =>
        this.#cluster.part(node, this.#office, false),
      )
      return
    }
    node.crash(isShop && random.chance(0.5))
    this.#applying.delete(node)
    this.#world.at(lastsMs, '', () => node.start())
  }

  #rolloutsOf({ links }: Node): Rollouts | undefined {
    return links && this.#rollouts.get(links)
  }

  #absenceOf(name: string): Absence {
    return this.#absences.get(name) ?? NEVER_ABSENT
  }

  /**
   * Simulates a shop's application: it applies or refuses a new version after a delay, and reports
   * that.
   */
  #runProgram(shop: Node, path: string): void {
    const world = this.#world
    const { name } = shop
    const rollouts = this.#rolloutsOf(shop)
    const entry = shop.disk.shown(path)
    if (rollouts === undefined || entry === undefined) return
    const version = String(versionAt(shop, path))
    const begun = this.#applying.get(shop) ?? new Map<string, string>()
    if (begun.get(path) === version) return
    this.#applying.set(shop, begun.set(path, version))
    world.at(1.5 * STEP_MS, `${name} decides on version ${version} of ${path}`, () => {
      // The trial may have ended meanwhile.
      if (this.#rolloutsOf(shop) !== rollouts || shop.disk.shown(path) === undefined) return
      const state = world.random.chance(0.1) ? 'refused' : 'applied'
      if (state === 'applied') this.#applied.add(`${name} ${version}`)
      if (path === PATH) this.#outcomes.delete(name)
      const report = {
        version: this.#isCareless ? undefined : timestampOf(entry),
        error: state === 'refused' ? 'no paper' : undefined,
      }
      void rollouts.report(path, report).then(() => {
        if (path === PATH) this.#outcomes.set(name, { version, state, atMs: world.nowMs })
      })
    })
  }

  #check(rollout: Rollout): void {
    const { version, nodes } = rollout
    this.#lastAnswer = rollout
    if (version === undefined) return
    this.#shownMs.getOrInsert(version, this.#world.nowMs)
    for (const shop of this.#trials.get(version) ?? []) {
      if (this.#applied.has(`${shop} ${version}`)) continue
      this.#world.fail('rollout-trial', `version ${version} went to all before ${shop} applied it`)
    }
    for (const node of nodes) {
      const early = this.#claimTooEarly(node, version)
      if (early) this.#world.fail('rollout-early', `${node.node} ${early} version ${version}`)
      const late = this.#missedEvent(node, version)
      if (late) this.#world.fail('rollout-late', `${late}, and shown as ${JSON.stringify(node)}`)
    }
  }

  #claimTooEarly(shown: RolloutNode, version: string): string | undefined {
    const { node, state } = shown
    if (hasApplied(shown) && !this.#applied.has(`${node} ${version}`)) return 'has not applied'
    const shop = this.#cluster.nodes.find(({ name }) => name === node)!
    const hasIt = versionAt(shop, PATH) >= Number(version)
    return state === 'waiting' || hasIt ? undefined : 'has not received'
  }

  /**
   * Describes a change at a shop, such as a disconnect, that the rollout status has failed to show in time. Returns
   * undefined if there is none.
   */
  #missedEvent({ node, state, linked }: RolloutNode, version: string): string | undefined {
    const { nowMs } = this.#world
    const { fromMs, untilMs } = this.#absenceOf(node)
    if (nowMs < untilMs) return linked && nowMs > fromMs + LIMIT_MS ? 'a shop is away' : undefined
    const backMs = Math.max(untilMs, this.#absenceOf(this.#office.name).untilMs)
    const isDue = (atMs: number): boolean => nowMs > Math.max(atMs, backMs) + LIMIT_MS
    if (!linked && isDue(0)) return 'a shop is back'
    if (state === 'waiting' && isDue(this.#shownMs.get(version)!)) return `${version} is out`
    const outcome = this.#outcomes.get(node)
    const isMissed = outcome?.version === version && outcome.state !== state && isDue(outcome.atMs)
    return isMissed ? `a shop has ${outcome.state} ${version}` : undefined
  }
}

/** The version number of the settings on a node's disk; 0 if there is none. */
function versionAt({ disk }: Node, path: string): number {
  return (JSON.parse(disk.shown(path)?.data ?? '{"version":0}') as { version: number }).version
}
