import type { CommitLevel } from '../../../src/events/placement/commit.ts'
import { quorum } from '../../../src/events/placement/commit.ts'
import { SkerryError } from '../../../src/core/errors.ts'
import { quiet, VirtualEnv } from './env.ts'
import { SimNetwork } from './network.ts'
import { SimNode, type Running } from './node.ts'
import { isPlaced, promisedCopies } from './placed.ts'

export interface ScenarioReport {
  readonly seed: number
  readonly nodes: number
  readonly puts: number
  readonly acknowledged: number
  readonly faults: number
  readonly scans: number
  /**
   * The number of acknowledged writes that needed two or more replicas within one region. It shows that this rule was
   * exercised.
   */
  readonly promises: number
  /** The number of events that nodes marked as under-replicated while other nodes were down or disks were full. */
  readonly listed: number
  /** The number of events whose only replica was on the permanently removed node. */
  readonly singleCopiesLost: number
}

interface Put {
  readonly key: string
  readonly node: SimNode
  readonly level: CommitLevel
  acknowledged: boolean
  /** The number of disks that had the event when it was acknowledged. */
  copies: number
  /**
   * The number of replicas that this write must get in each region. It is computed just before and just after the write
   * starts, since the set of peers may change in between. Meeting either result suffices.
   */
  readonly promised: ReadonlyMap<string, number>[]
}

const LEVELS: readonly CommitLevel[] = [
  'ONE',
  'QUORUM',
  'QUORUM',
  'ALL',
  'LOCAL_QUORUM',
  'EACH_QUORUM',
]
const STEPS = 60
const STEP_MS = 400
const REST_MS = 10_000
const SETTLE_MS = 900_000

/**
 * Tests events under crashes, partitions, silent peers, lost messages, joins and one removal, all from one seed.
 * - Always: no put is acknowledged below its commit level.
 * - While nodes are away or full: each event is correctly placed, or listed as under-replicated.
 * - After healing: each event has all its replicas, no hints remain, and a scan returns each event once, in order.
 */
export class EventsScenario {
  readonly #seed: number
  readonly #env: VirtualEnv
  readonly #nodes = new Map<string, SimNode>()
  readonly #dropped: SimNode[] = []
  readonly #network: SimNetwork
  readonly #puts: Put[] = []
  readonly replicationFactor: number
  readonly #options
  #faults = 0
  #scans = 0
  #promises = 0
  #nodesCreated = 0
  #listed = 0

  constructor(seed: number) {
    this.#seed = seed
    this.#env = new VirtualEnv(seed)
    this.#network = new SimNetwork(this.#env, this.#nodes)
    this.replicationFactor = 1 + this.#env.pick(4)
    this.#options = {
      replicationFactor: this.replicationFactor,
      replicationStrategy: {
        otherZoneReplicas: this.#env.pick(3),
        otherRegionReplicas: this.#env.pick(3),
      },
      pageRows: 1 + this.#env.pick(20),
      putTimeoutMs: 3_000,
      replicaTimeoutMs: 500,
      retryIntervalMs: 2_000,
      hintWindowMs: 600_000,
      sweepIntervalMs: 120_000,
    }
  }

  /** @throws at the first violation, with the seed */
  async run(): Promise<ScenarioReport> {
    const count = this.replicationFactor + this.#env.pick(4)
    for (let node = 0; node < count; node++) await this.#env.pass(this.#join())
    for (let step = 0; step < STEPS; step++) {
      this.#injectFault()
      for (let put = this.#env.pick(4); put > 0; put--) this.#put()
      if (this.#env.pick(12) === 0)
        this.#scan(this.#anyRunning()).catch((error) => this.#fail(error))
      await this.#env.advance(this.#env.random() * STEP_MS)
      this.#throwProblems()
    }
    await this.#checkPlacesWhileDegraded()
    await this.#heal()
    return this.#check()
  }

  #injectFault(): void {
    const dice = this.#env.pick(40)
    const faults: readonly (() => unknown)[] = [
      () => this.#crash(),
      () => this.#crash(),
      () => this.#restart(),
      () => this.#restart(),
      () => this.#restart(),
      () => this.#partition(),
      () => this.#network.heal(),
      () => this.#network.silent.add(this.#anyNode().id),
      () => (this.#network.loss = 0.2 * this.#env.random()),
      () => this.#join(),
      () => this.#drop(),
      () => this.#misreportAvailability(),
    ]
    const fault = faults[dice]
    if (!fault) return
    this.#faults++
    void fault()
  }

  async #join(): Promise<void> {
    if (this.#nodesCreated >= 9) return
    const place = { zone: `z${this.#env.pick(2)}`, region: `r${this.#env.pick(2)}` }
    const node = new SimNode(this.#env, this.#nodesCreated++, place)
    this.#nodes.set(node.id, node)
    await this.#start(node)
    for (const other of this.#nodes.values()) {
      if (other !== node) other.meet(node)
    }
  }

  async #start(node: SimNode): Promise<void> {
    const transport = this.#network.transport.bind(this.#network, node.id)
    const { coordinator } = await node.start(this.#options, transport)
    for (const other of this.#nodes.values()) if (other !== node) node.meet(other)
    coordinator.on('error', (error) => this.#fail(error))
  }

  #crash(): void {
    const node = this.#anyNode()
    node.crash()
    if (this.#env.pick(2) === 0) this.#announceAvailability(node.id, false)
  }

  #restart(): void {
    const down = [...this.#nodes.values()].filter(({ isUp }) => !isUp)
    const node = down[this.#env.pick(down.length)]
    if (!node) return
    this.#start(node).catch((error) => this.#fail(error))
    if (this.#env.pick(2) === 0) this.#announceAvailability(node.id, true)
  }

  #partition(): void {
    this.#network.partition(new Map([...this.#nodes.keys()].map((id) => [id, this.#env.pick(2)])))
  }

  /**
   * Permanently removes a node and its disks. This happens at most once per run, so every event with two replicas must
   * survive.
   */
  #drop(): void {
    if (this.#dropped.length > 0 || this.#nodes.size <= this.replicationFactor) return
    const node = this.#anyNode()
    node.crash()
    this.#nodes.delete(node.id)
    this.#dropped.push(node)
    for (const other of this.#nodes.values()) other.forget(node)
  }

  /** Tells one node at random that a peer is up or down, as an unreliable failure detector would. */
  #misreportAvailability(): void {
    const { coordinator } = this.#anyRunning() ?? {}
    coordinator?.setAvailable(this.#anyNode().id, this.#env.pick(2) === 0)
  }

  #announceAvailability(id: string, available: boolean): void {
    for (const { running } of this.#nodes.values()) running?.coordinator.setAvailable(id, available)
  }

  #put(): void {
    const node = this.#anyNode()
    if (!node.running) return
    const { generateKey, coordinator } = node.running
    const level = LEVELS[this.#env.pick(LEVELS.length)] as CommitLevel
    const key = generateKey()
    const put: Put = { key, node, level, acknowledged: false, copies: 0, promised: [] }
    this.#puts.push(put)
    put.promised.push(this.#promisedTo(put))
    void quiet().then(() => put.promised.push(this.#promisedTo(put)))
    coordinator.put(put.key, { key: put.key, from: node.id }, level).then(
      ({ replicas }) => this.#acknowledged(put, replicas),
      (error: unknown) => {
        if (!(error instanceof SkerryError)) this.#fail(error)
      },
    )
  }

  #acknowledged(put: Put, replicas: readonly string[]): void {
    put.acknowledged = true
    const { key, level, node } = put
    const holders = [...this.#nodes.values(), ...this.#dropped].filter((other) => other.holds(key))
    for (const id of replicas) {
      if (!holders.some((holder) => holder.id === id)) this.#fail(`${id} does not have ${key}`)
    }
    const rf = this.replicationFactor
    if (level === 'ONE' && !node.holds(key)) this.#fail(`ONE without the local copy of ${key}`)
    const needed = { ONE: 1, LOCAL_QUORUM: 1, EACH_QUORUM: 1, QUORUM: quorum(rf), ALL: rf }[level]
    if (holders.length < needed) this.#fail(`${level} of ${rf} with ${holders.length} of ${key}`)
    put.copies = holders.length
    this.#checkPromise(put, holders)
  }

  #promisedTo({ key, level, node }: Put): ReadonlyMap<string, number> {
    const { peers } = node
    return promisedCopies({ key, level, peers, region: node.place.region, ...this.#options })
  }

  #checkPromise({ key, level, promised }: Put, holders: readonly SimNode[]): void {
    const kept = promised.filter((copies) =>
      [...copies].every(([region, needed]) => {
        const there = holders.filter(({ place }) => place.region === region).length
        return there >= needed
      }),
    )
    if (kept.length === 0) {
      const told = promised.map((copies) => JSON.stringify([...copies])).join(' or ')
      const held = holders.map(({ id, place }) => `${id} in ${place.region}`).join()
      this.#fail(`${level} promised ${told} of ${key}, it is on ${held}`)
    }
    if ([...(promised[0]?.values() ?? [])].some((needed) => needed > 1)) this.#promises++
  }

  /**
   * Checks that a scan of all events is ordered, has no duplicates, and includes every quorum write. A scan may instead
   * fail as incomplete.
   */
  async #scan(running: Running | undefined): Promise<void> {
    if (!running) return
    this.#scans++
    const drops = this.#dropped.length
    const due = this.#puts.filter(
      ({ acknowledged, level }) => acknowledged && reachesMajority(level),
    )
    const seen: string[] = []
    try {
      for await (const { key } of running.coordinator.scan()) seen.push(key)
    } catch (error) {
      if (error instanceof SkerryError && error.code === 'SKERRY_EVENTS_INCOMPLETE') return
      throw error
    }
    if (running.life.isOver || drops !== this.#dropped.length || drops > 0) return
    this.#assertOrder(seen)
    const known = new Set(seen)
    for (const { key } of due) if (!known.has(key)) this.#fail(`a scan missed ${key}`)
  }

  #assertOrder(keys: readonly string[]): void {
    keys.forEach((key, index) => {
      if (index > 0 && key <= (keys[index - 1] as string)) this.#fail(`${key} twice or astray`)
    })
  }

  /**
   * Runs a repair while some nodes are down or full. Then checks that each event is either
   * correctly replicated or reported as under-replicated.
   */
  async #checkPlacesWhileDegraded(): Promise<void> {
    this.#network.heal()
    const nodes = [...this.#nodes.values()]
    for (const { id, isUp } of nodes) this.#announceAvailability(id, isUp)
    const up = nodes.filter(({ isUp }) => isUp)
    const full = up[this.#env.pick(2 * up.length)]
    if (full) full.disk.isFull = true
    await this.#env.advance(REST_MS)
    const running = up[this.#env.pick(up.length)]?.running
    if (running) {
      await this.#env.pass(running.coordinator.repair())
      const listed = await this.#env.pass(listedBy(running))
      this.#listed = listed.size
      for (const { key } of this.#puts) {
        const isKnown = up.some((node) => node.holds(key))
        const holders = nodes.filter((node) => !node.isUp || node.holds(key))
        if (isKnown && !listed.has(key)) this.#checkPlaces(key, holders)
      }
    }
    if (full) full.disk.isFull = false
    this.#throwProblems()
  }

  #checkPlaces(key: string, holders: readonly SimNode[]): void {
    const nodes = [...this.#nodes.values()]
    if (isPlaced(key, holders, { ...this.#options, nodes })) return
    const places = holders.map(({ place }) => `${place.region}/${place.zone}`)
    this.#fail(`${key} is in ${places.join()}, not where the strategy wants it, and not listed`)
  }

  async #heal(): Promise<void> {
    this.#network.heal()
    for (const node of this.#nodes.values()) if (!node.isUp) await this.#env.pass(this.#start(node))
    for (const id of this.#nodes.keys()) this.#announceAvailability(id, true)
    await this.#env.advance(SETTLE_MS)
    const [node] = this.#nodes.values() as unknown as [SimNode]
    const found = await this.#env.pass(node.running!.coordinator.repair())
    // The nodes' own handoff and repair must have left nothing to do.
    if (found.copied + found.missing + found.unconfirmed > 0) this.#fail(JSON.stringify(found))
  }

  async #check(): Promise<ScenarioReport> {
    const alive = [...this.#nodes.values()]
    let singleCopiesLost = 0
    for (const { key, acknowledged } of this.#puts) {
      const holders = alive.filter((node) => node.holds(key))
      if (holders.length === 0 && this.#dropped.some((node) => node.holds(key))) singleCopiesLost++
      else if (acknowledged && holders.length < this.replicationFactor) {
        this.#fail(`${key} is on ${holders.map(({ id }) => id).join()} only`)
      } else if (holders.length > 0) this.#checkPlaces(key, holders)
    }
    for (const { id, running, conflicts } of alive) {
      const { hints, underReplicated, inFlight } = running!.coordinator.status()
      if (hints + inFlight > 0) this.#fail(`${id} still has ${hints} hints, ${inFlight} puts`)
      if (underReplicated > singleCopiesLost)
        this.#fail(`${id} still lists ${underReplicated} events`)
      if (conflicts > 0) this.#fail(`${id} saw ${conflicts} conflicts`)
    }
    this.#checkLoss()
    await this.#checkScan(alive[0]!)
    this.#throwProblems()
    return this.#report(singleCopiesLost)
  }

  /** Checks that events acknowledged on two disks survive the loss of one. */
  #checkLoss(): void {
    const alive = [...this.#nodes.values()]
    const lost = this.#puts.filter(
      ({ key, copies }) => copies > 1 && !alive.some((node) => node.holds(key)),
    )
    if (lost.length > 0) this.#fail(`${lost.map(({ key }) => key).join()} lost`)
  }

  async #checkScan(node: SimNode): Promise<void> {
    const seen: string[] = []
    const scan = (async () => {
      for await (const { key } of node.running!.coordinator.scan()) seen.push(key)
    })()
    await this.#env.pass(scan)
    this.#assertOrder(seen)
    const known = new Set(seen)
    for (const { key } of this.#puts) {
      const isHeld = [...this.#nodes.values()].some((other) => other.holds(key))
      if (isHeld !== known.has(key)) this.#fail(`the last scan is wrong about ${key}`)
    }
  }

  #report(singleCopiesLost: number): ScenarioReport {
    return {
      ...{ seed: this.#seed, nodes: this.#nodesCreated, puts: this.#puts.length, singleCopiesLost },
      acknowledged: this.#puts.filter(({ acknowledged }) => acknowledged).length,
      ...{ faults: this.#faults, scans: this.#scans, promises: this.#promises },
      listed: this.#listed,
    }
  }

  #anyNode(): SimNode {
    const nodes = [...this.#nodes.values()]
    return nodes[this.#env.pick(nodes.length)] as SimNode
  }

  #anyRunning(): Running | undefined {
    return this.#anyNode().running
  }

  readonly #problems: string[] = []

  /** Records a broken rule. The simulation throws it after the current step. */
  #fail(problem: unknown): void {
    const text = problem instanceof Error ? (problem.stack ?? problem.message) : String(problem)
    this.#problems.push(text)
  }

  #throwProblems(): void {
    if (this.#problems.length === 0) return
    const told = this.#problems.slice(0, 5).join('\n  ')
    throw new Error(`seed ${this.#seed}, ${this.#problems.length} problems:\n  ${told}`)
  }
}

function reachesMajority(level: CommitLevel): boolean {
  return level === 'QUORUM' || level === 'ALL'
}

async function listedBy({ coordinator }: Running): Promise<ReadonlySet<string>> {
  const keys = new Set<string>()
  for await (const { key } of coordinator.underReplicated()) keys.add(key)
  return keys
}
