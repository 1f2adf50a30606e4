import { wallMs } from '../core/env.ts'
import { Handout } from '../features/users/handout.ts'
import { StoredUserList } from '../features/users/stored-list.ts'
import { Parts, type SharedUserList } from '../features/users/places.ts'
import { Receiver } from '../features/users/receiver.ts'
import { LONGEST_SILENCE_MS } from '../sync/link/wire.ts'
import type { SyncOptions } from '../sync/options.ts'
import { Sync } from '../sync/sync.ts'
import { Cluster } from './cluster.ts'
import type { Links } from './node.ts'
import type { Scenario } from './scenario.ts'
import type { World } from './world.ts'

/** The place that each node gives to its follower: the office to the region, and the region to the shop. */
const PLACES = ['north', 'north/shop']

const STEP_MS = 2000
const STORM_MS = 900_000
const LONGEST_ABSENCE_MS = 300_000
const CALM_MS = LONGEST_ABSENCE_MS + 120_000

/** A list may seem newer than it is by the time that it takes to notice a dead link, at each level. */
const SLACK_MS = PLACES.length * LONGEST_SILENCE_MS + STEP_MS

export const userScenario: Scenario = {
  name: 'people',
  summary: 'people go from an office through a region to a shop, which crash and are cut off',
  run: (world) => new UserRun(world).play(),
}

/** One process of a node. The list of version N has the role `vN`. */
interface Running {
  readonly handout: Handout
  /** The version in effect; 0 without a list. */
  version(): number
  isSaved(): boolean
  /** The ages that this process shows for its own list, and for that of its follower. */
  agesMs(): [own: number | undefined, follower: number | undefined]
}

class UserRun {
  readonly #world: World
  readonly #cluster: Cluster
  readonly #running = new WeakMap<Links, Running>()
  /** For each version, the time at which the next one replaced it. */
  readonly #replacedMs = new Map([[0, -Infinity]])
  /** For each node, the newest version that it has saved, and the newest that it has ever had in effect. */
  readonly #saved = [0, 0, 0]
  readonly #applied = [0, 0, 0]
  readonly #awayUntilMs = [0, 0, 0]
  #version = 1

  constructor(world: World) {
    this.#world = world
    this.#cluster = new Cluster(world, {
      ...{ topology: 'chain', size: PLACES.length + 1 },
      build: (level) => ({ links: (options) => this.#start(level, options) }),
    })
  }

  async play(): Promise<void> {
    const world = this.#world
    this.#cluster.start()
    while (world.nowMs < STORM_MS + CALM_MS) {
      await world.run(STEP_MS)
      this.#check()
      if (world.nowMs > STORM_MS) continue
      if (world.random.chance(0.05)) this.#change()
      if (world.random.chance(0.04)) this.#injectFault()
    }
    const versions = this.#cluster.nodes.map((_, level) => this.#at(level)!.version())
    const shown = [0, 1].map((level) => this.#at(level)!.handout.followers[0]?.outdated)
    if (versions.some((version) => version !== this.#version) || shown.some((is) => is !== false))
      world.fail('people-late', `in the end: versions ${versions.join()}, outdated ${shown.join()}`)
  }

  #start(level: number, options: SyncOptions): Sync {
    const { env, store } = options
    const sync = new Sync(options)
    const accept = sync.accept.bind(sync)
    sync.accept = (channel) => accept(channel, { place: PLACES[level] })
    let received: SharedUserList | undefined
    const list = () => (level === 0 ? officeList(this.#version) : received)
    const version = () => Number(list()?.people![0]!.roles![0]!.slice(1) ?? 0)
    const stored = new StoredUserList(store, env.hash, (text) => {
      if (text.includes('south')) this.#world.fail('people-place', `n${level} got ${text}`)
      received = JSON.parse(text) as SharedUserList
      if (version() < this.#saved[level]!)
        this.#world.fail('people-back', `n${level} went back to version ${version()}`)
      this.#applied[level] = Math.max(this.#applied[level]!, version())
    })
    // Only the disk of a process that has crashed fails here.
    const failed = () => undefined
    const changed = () => void handout.changed()
    const receiver = sync.use(
      new Receiver(sync, { stored, isPrivate: () => true, changed, failed }),
    )
    const asOfMs = () => (receiver.isCurrent ? undefined : stored.asOfMs)
    const parts = () => list() && new Parts(list()!, env.hash)
    const handout: Handout = sync.use(new Handout(sync.context, { parts, asOfMs, failed }))
    Promise.all([stored.load(), handout.load()]).then(changed, failed)
    const ageOf = (ms: number | undefined) => ms && wallMs(env) - ms
    this.#running.set(sync, {
      ...{ handout, version, isSaved: () => stored.digest !== '' },
      agesMs: () => [
        receiver.isCurrent ? 0 : ageOf(stored.asOfMs),
        ageOf(handout.followers[0]?.asOfMs),
      ],
    })
    return sync
  }

  #at(level: number): Running | undefined {
    const { links } = this.#cluster.nodes[level]!
    return links && this.#running.get(links)
  }

  #change(): void {
    this.#replacedMs.set(this.#version++, this.#world.nowMs)
    void this.#at(0)?.handout.changed()
  }

  #injectFault(): void {
    const world = this.#world
    const { nodes } = this.#cluster
    const node = world.random.pick(nodes)
    const level = nodes.indexOf(node)
    if (this.#awayUntilMs[level]! >= world.nowMs) return
    const lastsMs = world.random.within([100, LONGEST_ABSENCE_MS])
    this.#awayUntilMs[level] = world.nowMs + lastsMs
    if (level > 0 && world.random.chance(0.5)) {
      const part = (cut: boolean) => this.#cluster.part(node, nodes[level - 1]!, cut)
      part(true)
      world.at(lastsMs, `${node.name} is back`, () => part(false))
    } else {
      node.crash(world.random.chance(0.5))
      world.at(lastsMs, '', () => node.start())
    }
  }

  #check(): void {
    for (const level of this.#cluster.nodes.keys()) {
      const running = this.#at(level)
      if (running === undefined) continue
      if (running.isSaved()) this.#saved[level] = running.version()
      const [own, follower] = running.agesMs()
      this.#checkAge(own, running.version(), `n${level}`)
      this.#checkAge(follower, this.#applied[level + 1] ?? 0, `the follower of n${level}`)
    }
  }

  #checkAge(shownMs: number | undefined, version: number, whose: string): void {
    const realMs = this.#world.nowMs - (this.#replacedMs.get(version) ?? Infinity)
    if (shownMs === undefined || realMs <= shownMs + SLACK_MS) return
    const why = `the list of ${whose} is shown as ${shownMs} ms old, and was replaced ${realMs} ms ago`
    this.#world.fail('people-age', why)
  }
}

function officeList(version: number): SharedUserList {
  const role = `v${version}`
  const users = [['north/*', 'south/shop'], ['south/*']].map((at) => ({ at, roles: [role] }))
  return { roles: { [role]: [] }, people: users }
}
