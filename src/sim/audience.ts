import { isDeepStrictEqual } from 'node:util'
import { type Entry, entryJson, MISSING_ENTRY_JSON } from '../core/entry.ts'
import { intersect, isGlob, matches } from '../core/path.ts'
import type { State } from '../state/state.ts'
import type { Subscription } from '../state/live/subscription.ts'
import { visible } from '../store/stored-version.ts'
import type { Cluster } from './cluster.ts'
import { checkIndexes } from './indexes/indexes.ts'
import { records } from './records.ts'
import type { Node } from './node.ts'
import { QUERIES, type SimQuery, WHOLE } from './queries.ts'
import type { Random } from './random.ts'
import { Watcher } from './watcher.ts'

/** The path patterns that simulated subscribers watch. They cover most of the workload. */
const PATTERNS = ['users/*', 'users/*/posts/*', 'log/*', 'users/0', 'users/1', 'settings']

const MAX_WATCHING = 12

/** A send buffer size large enough to make a node treat the subscriber as too slow. */
const STALLED_BYTES = 2 ** 21

/**
 * Time within which every subscriber must have received its first snapshot, once faults have ended.
 */
const FIRST_SNAPSHOT_MS = 5000

interface Member {
  readonly pattern: string
  readonly query: SimQuery
  readonly node: Node
  /** The node's data API at the time of subscribing. It is replaced when the node restarts. */
  readonly state: State
  readonly watcher: Watcher
  readonly subscription: Subscription
}

/** A disconnected subscriber, which keeps its copy of the data. */
type Absent = Pick<Member, 'pattern' | 'query' | 'watcher'>

/**
 * Simulated subscribers at all nodes. They join, leave, stall, and resume from their last version at any node. After
 * each commit, their copies must equal the visible entries on their node's disk.
 */
export class Audience {
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #meanPauseMs: number
  readonly #followed = new WeakSet<State>()
  #members: Member[] = []
  #disconnected: Absent[] = []
  #running = false
  #comparisons = 0

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.world.random.fork()
    this.#meanPauseMs = this.#random.pick([5, 20, 100])
  }

  start(): void {
    this.#running = true
    this.#next()
  }

  /**
   * Ends the random joining and leaving. Then reconnects all subscribers, adds one at each node, and lets slow ones
   * catch up.
   */
  async gather(): Promise<void> {
    const { world, nodes } = this.#cluster
    this.#running = false
    await world.runUntil(() => nodes.every((node) => node.serving), FIRST_SNAPSHOT_MS)
    this.#removeEnded()
    for (const absent of this.#disconnected.splice(0)) this.#watch(absent)
    for (const node of nodes) this.#join(node)
    for (const member of this.#members) drain(member)
  }

  /** Checks that every subscriber's copy of the data matches its node, once writes have stopped. */
  async check(): Promise<void> {
    const { world } = this.#cluster
    await world.run(FIRST_SNAPSHOT_MS)
    this.#removeEnded()
    for (const { node, pattern, watcher } of this.#members) {
      if (watcher.version !== undefined) continue
      world.fail('views', `${node.name} shows nothing of ${pattern} to who came to watch it`)
    }
    // A resumed subscriber that got no frame must already be current.
    for (const node of this.#cluster.nodes) await this.#compare(node, () => true)
    for (const node of this.#cluster.nodes) checkIndexes(world, node, visibleEntries(node))
    world.note(`${this.#comparisons} times what was watched was compared with what there is`)
    await world.run(0)
  }

  #next(): void {
    const pauseMs = -Math.log(1 - this.#random.next()) * this.#meanPauseMs
    this.#cluster.world.at(pauseMs, '', () => {
      if (!this.#running) return
      this.#removeEnded()
      this.#act()
      this.#next()
    })
  }

  #act(): void {
    const random = this.#random
    const kind = random.below(10)
    if (kind < 4) this.#join(random.pick(this.#cluster.nodes))
    else if (kind < 6) this.#leave()
    else if (kind < 8) this.#reconnect()
    else if (kind < 9) this.#stall()
    else for (const member of this.#members) drain(member)
  }

  #join(node: Node): void {
    if (this.#members.length >= MAX_WATCHING) return this.#leave()
    const pattern = this.#random.pick(PATTERNS)
    const query = isGlob(pattern) ? this.#random.pick([WHOLE, WHOLE, ...QUERIES]) : WHOLE
    this.#watch({ pattern, query, watcher: new Watcher() }, node)
  }

  #leave(): void {
    const [member] = this.#members.splice(this.#random.below(this.#members.length), 1)
    if (member === undefined) return
    member.subscription.close()
    this.#disconnected.push(member)
  }

  #reconnect(): void {
    const [absent] = this.#disconnected.splice(this.#random.below(this.#disconnected.length), 1)
    if (absent !== undefined) this.#watch(absent)
  }

  #stall(): void {
    const member = this.#members[this.#random.below(this.#members.length)]
    if (member !== undefined) member.watcher.bufferedBytes = STALLED_BYTES
  }

  #watch(absent: Absent, node = this.#random.pick(this.#cluster.nodes)): void {
    const { state } = node
    if (state === undefined || !node.serving) return void this.#disconnected.push(absent)
    const { pattern, query } = absent
    const watcher = absent.watcher.successor()
    this.#follow(node, state)
    const subscription = state.watch(pattern, watcher, watcher.version, query.range)
    this.#members.push({ pattern, query, node, state, watcher, subscription })
  }

  /** Compares the subscribers' copies of the data with the node's disk, after each of the node's later commits. */
  #follow(node: Node, state: State): void {
    if (this.#followed.has(state)) return
    this.#followed.add(state)
    let due = false
    const { world } = this.#cluster
    // Views reload after a range delete that may spare entries. That may take as long as a first snapshot.
    const reloadedAtMs = new Map<string, number>()
    const isCurrent = (member: Member) =>
      isUpToDate(member) &&
      [...reloadedAtMs].every(
        ([glob, atMs]) => atMs < world.nowMs || !intersect(glob, member.pattern),
      )
    node.store.watch(({ spares, deleted = [] }) => {
      for (const glob of spares ? deleted : [])
        reloadedAtMs.set(glob, world.nowMs + FIRST_SNAPSHOT_MS)
      if (due) return
      due = true
      world.at(0, '', async () => {
        due = false
        await this.#compare(node, isCurrent)
      })
    })
  }

  /** Removes the subscribers whose node has stopped or has dropped them as too slow. */
  #removeEnded(): void {
    const { world } = this.#cluster
    const left = this.#members.filter(({ node, state, watcher }) => {
      return watcher.reason !== undefined || node.state !== state
    })
    for (const { node, pattern, watcher } of left) {
      if (watcher.reason === 'stuck' && watcher.bufferedBytes === 0) {
        world.fail('readers', `${node.name} gave up a subscriber of ${pattern} that had read all`)
      }
      if (watcher.reason !== 'failed') continue
      world.fail('views', `${node.name} showed something of ${pattern} that does not follow`)
    }
    this.#members = this.#members.filter((member) => !left.includes(member))
    this.#disconnected = [...this.#disconnected, ...left].slice(-MAX_WATCHING)
  }

  /** Checks that each subscriber's copy of the data matches the entries on the node's disk. */
  async #compare(node: Node, counts = isUpToDate): Promise<void> {
    this.#removeEnded()
    const members = this.#members.filter((member) => member.node === node && counts(member))
    if (members.length === 0) return
    const entries = visibleEntries(node)
    for (const { pattern, query, watcher } of members) {
      this.#comparisons++
      const truth = shown(pattern, query, entries)
      if (isDeepStrictEqual(watcher.copy, JSON.parse(truth))) continue
      const held = JSON.stringify(watcher.copy)
      this.#cluster.world.fail(
        'views',
        `who watches ${pattern} at ${node.name} holds ${held} at ${watcher.version}, it has ${truth}`,
      )
    }
    for (const member of members)
      if (member.query !== WHOLE) void this.#compareList(member, entries)
  }

  /**
   * Runs a subscriber's query as a one-off read, and checks the result against the expected `entries`. Skips the check
   * if a commit or a fault happens during the read.
   */
  async #compareList({ node, state, pattern, query }: Member, entries: Entry[]): Promise<void> {
    let isOverlapped = false
    const unwatch = node.store.watch(() => (isOverlapped = true))
    const listed = await state.list(pattern, query.range).catch((error: unknown) => {
      if (node.state === state && node.store.available) throw error
    })
    unwatch()
    if (listed === undefined || isOverlapped) return
    const [json, truth] = [`[${listed.map(entryJson).join(',')}]`, shown(pattern, query, entries)]
    if (json === truth) return
    this.#cluster.world.fail('views', `${node.name} lists ${json} of ${pattern}, it has ${truth}`)
  }
}

function visibleEntries(node: Node): Entry[] {
  return records(node.disk.copy()).flatMap((stored) => visible(stored) ?? [])
}

/** True if the subscriber has received data and is keeping up with the updates. */
function isUpToDate({ watcher }: Member): boolean {
  return watcher.texts.length > 0 && watcher.bufferedBytes === 0
}

/** Lets a stalled subscriber catch up, by emptying its send buffer. */
function drain({ watcher, subscription }: Member): void {
  watcher.bufferedBytes = 0
  subscription.drained()
}

/**
 * Computes the JSON that a subscriber of the pattern should have. Lists are ordered by creation
 * time, newest first.
 */
function shown(pattern: string, query: SimQuery, entries: readonly Entry[]): string {
  const matching = entries.filter(({ path }) => matches(pattern, path))
  if (!isGlob(pattern))
    return matching[0] === undefined ? MISSING_ENTRY_JSON : entryJson(matching[0])
  matching.sort((a, b) => {
    if (a.created !== b.created) return a.created > b.created ? -1 : 1
    return a.path < b.path ? -1 : 1
  })
  return `[${query.answer(matching).map(entryJson).join(',')}]`
}
