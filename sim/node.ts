import { LocalStore } from '../src/store/local.ts'
import type { Env } from '../src/core/env.ts'
import type { CommitAsked, Commitment, CommitPlace } from '../src/core/commitment.ts'
import type { Entry } from '../src/core/entry.ts'
import type { NodeReport } from '../src/core/fleet/report.ts'
import type { CollectionRule } from '../src/store/replication.ts'
import type { Listing, Store, Write, Written } from '../src/store/store.ts'
import type { EngineRange } from '../src/store/engine.ts'
import type { StoreEngine, StoreStep, Walk } from '../src/store/store-engine.ts'
import { type SkerryError, messageOf } from '../src/core/errors.ts'
import { changesOf } from '../src/state/writes/commitment.ts'
import type { StateOptions } from '../src/state/options.ts'
import { State } from '../src/state/state.ts'
import type { SyncStatus } from '../src/sync/status.ts'
import type { Channel, Transport } from '../src/sync/protocol/transport.ts'
import { LONGEST_SILENCE_MS } from '../src/sync/link/wire.ts'
import type { Disk } from './disk.ts'
import { simulatedEnv, type WallClock } from './env.ts'
import { checkDeleted } from './glob-deletes.ts'
import type { History } from './history.ts'
import type { Network } from './network.ts'
import { override } from './override.ts'
import { Process } from './process.ts'
import type { Random } from './random.ts'
import { heldBy } from './records.ts'
import { OpenScans } from './scans.ts'
import { stopwatch } from './stopwatch.ts'
import type { World } from './world.ts'

/** The part of `Sync` that a simulated node uses. */
export interface Links {
  readonly fleet?: { readonly reports: readonly NodeReport[] }
  start(): void
  accept(channel: Channel): void
  stop(): Promise<void>
  forget(nodeId: string): Promise<void>
  reserve(asked: CommitAsked): Promise<CommitPlace>
  status(): SyncStatus
}

/** Configuration of a simulated node. */
export interface NodePlan {
  readonly name: string
  /** The id that it is started with; by default its name. Two nodes of one id are clones. */
  readonly id?: string
  readonly url: string
  readonly disk: Disk
  readonly clock: WallClock
  /** Makes the links of one run of the node. */
  readonly links?: (parts: { store: Store; env: Env; transport: Transport }) => Links
  /** Opens the store; a canary puts a broken one here. */
  readonly open?: (engine: StoreEngine, env: Env, options: { nodeId: string }) => Promise<Store>
  /** Alters the state options, so that a canary can inject faults. */
  readonly state?: (options: StateOptions) => StateOptions
  /** False for the store of another version, which this version's state can't use. Default true. */
  readonly hasViews?: boolean
}

/** The simulation shared by all nodes. */
export interface Surroundings {
  readonly world: World
  readonly network: Network
  readonly history: History
}

/** Delay before a failed start is retried, as by a supervisor. */
const RESTART_MS = 500

/** Errors of a node whose disk fails, or has damaged the entry. */
const DISK_ERRORS: ReadonlySet<string> = new Set([
  'SKERRY_WRITE_FAILED',
  'SKERRY_WRITE_UNSETTLED',
  'SKERRY_STORE_FAILED',
  'SKERRY_STORE_CLOSED',
  'SKERRY_ENTRY_DAMAGED',
])

/** The longest time that a frame may be in flight: until its link times out. */
const ON_ITS_WAY_MS = LONGEST_SILENCE_MS

/** Tombstones that a delete by glob writes in one step: few, so that most deletes need several steps. */
const DELETES_PER_STEP = 2

/** A whole node, made of the product's classes, on simulated hardware. */
export class Node {
  readonly plan: NodePlan
  readonly #around: Surroundings
  readonly #random: Random
  #process: Process | undefined
  #store: Store | undefined
  /** The unwrapped store, whose calls are not recorded. */
  #opened: Store | undefined
  #engine: StoreEngine | undefined
  #scans: OpenScans | undefined
  #links: Links | undefined
  #state: State | undefined
  /** Deletes by glob that this run of the node has not answered yet. */
  #deletesUnderWay = 0
  /** The last time that links found a path's version unacknowledged, with its sequence number. */
  readonly #unacknowledged = new Map<string, { readonly seq: number; readonly atMs: number }>()

  constructor(plan: NodePlan, around: Surroundings) {
    this.plan = plan
    this.#around = around
    this.#random = around.world.random.fork()
    around.history.join(this)
  }

  get name(): string {
    return this.plan.name
  }

  get id(): string {
    return this.plan.id ?? this.plan.name
  }

  /** Replication status, while the node serves. */
  get status(): SyncStatus | undefined {
    return this.#links?.status()
  }

  /** The links of the current run, while the node serves. */
  get links(): Links | undefined {
    return this.#links
  }

  /** The fleet's reports that the node has, its own first. */
  get reports(): readonly NodeReport[] {
    return this.#links?.fleet?.reports ?? []
  }

  get disk(): Disk {
    return this.plan.disk
  }

  /** True while a delete by glob scans for matches, which is slow on a slow disk. */
  get isDeleting(): boolean {
    return this.serving && this.#deletesUnderWay > 0
  }

  knowsAcknowledged(path: string): boolean {
    const seq = this.disk.record(path)?.seq
    if (seq === undefined || this.#store === undefined) return false
    const said = this.#unacknowledged.get(path)
    // A frame that marks the version as unacknowledged may still be in flight.
    if (said?.seq === seq && this.#around.world.nowMs < said.atMs + ON_ITS_WAY_MS) return false
    return this.#opened!.wasAcknowledged(path, seq)
  }

  /** True from its start to its end, paused or not. */
  get running(): boolean {
    return this.#process?.alive === true
  }

  /** True if it takes requests. */
  get serving(): boolean {
    return this.running && this.#store !== undefined && !this.paused
  }

  get paused(): boolean {
    return this.#process?.paused === true
  }

  /** The open store; only while it serves. */
  get store(): Store {
    return this.#store!
  }

  /** The state of the current run, while the node serves. */
  get state(): State | undefined {
    return this.#state
  }

  start(): void {
    if (this.running) return
    const { world } = this.#around
    const process = new Process(world, this.name)
    this.#process = process
    world.note(`${this.name} starts`)
    this.#boot(process).catch((error: unknown) => {
      if (!process.alive) return
      world.note(`${this.name} fails to start: ${messageOf(error)}`)
      this.crash(false)
      world.at(RESTART_MS, '', () => this.start())
    })
  }

  /** The process ends in the middle of whatever it does; `silently` if its machine goes too. */
  crash(silently: boolean): void {
    const process = this.#process
    if (!process?.alive) return
    this.#around.world.note(`${this.name} crashes`)
    process.kill()
    this.#around.history.kept(this, this.disk.crash())
    this.#around.network.abandon(process, silently)
    this.#store = undefined
    this.#links = undefined
    this.#state = undefined
  }

  /** Ends it in an orderly way; calls `done` when it has ended. */
  stop(done: () => void): void {
    const process = this.#process
    const store = this.#store
    const links = this.#links
    if (!process?.alive || store === undefined) return done()
    this.#around.world.note(`${this.name} stops`)
    const { abandoned } = this.#scans!
    if (abandoned > 0) this.#around.world.fail('scans', `${this.name} left ${abandoned} scans open`)
    this.#state?.close()
    this.#store = undefined
    this.#links = undefined
    this.#state = undefined
    const finish = async (): Promise<void> => {
      await links?.stop()
      await store.close()
      if (!process.alive) return
      process.kill()
      this.#around.history.kept(this, this.disk.crash())
      this.#around.network.abandon(process, false)
      this.#around.world.note(`${this.name} has stopped`)
      done()
    }
    finish().catch((error: unknown) => {
      this.#around.world.fail('stop', `${this.name} could not stop: ${messageOf(error)}`)
    })
  }

  /** The machine hangs: whatever comes waits. */
  pause(): void {
    this.#process?.pause()
  }

  resume(): void {
    this.#process?.resume()
  }

  /** The disk is lost, or an earlier copy of it put in its place; the node must not be running. */
  lose(replacement: () => void): void {
    replacement()
    this.#around.history.lost(this)
  }

  /** Loses the disk's newest synced writes; the node must not be running. */
  loseTail(): void {
    this.#around.history.lostTail(this, () => this.disk.loseTail())
  }

  /** Writes, and checks latency and durability. `done` gets the results. */
  write(writes: readonly Write[], done: (written: readonly Written[]) => void = () => {}): void {
    const process = this.#process!
    const { world, history } = this.#around
    const sinceMs = world.nowMs
    const checkLatency = stopwatch(world, process, this.disk, 'write')
    this.store.write(this.#noted(writes)).then(
      (written) => {
        if (!process.alive) return
        checkLatency()
        for (const { entry, changed } of written) {
          if (changed) history.acknowledgedWrite(this, entry!, sinceMs)
        }
        done(written)
      },
      (error: unknown) => this.#refused(process, 'write', error),
    )
  }

  /** Writes, and waits for other nodes; `done` gets what was written, and who has it. */
  commit(
    writes: readonly Write[],
    asked: CommitAsked,
    done: (written: readonly Written[], commitment: Commitment) => void,
  ): void {
    const process = this.#process!
    const links = this.#links!
    const { store } = this
    const sinceMs = this.#around.world.nowMs
    const work = async (): Promise<void> => {
      const place = await links.reserve(asked)
      const written = await store.write(this.#noted(writes))
      const commitment = await place.wait(changesOf(written))
      if (!process.alive) return
      for (const { entry, changed } of written) {
        if (changed) this.#around.history.acknowledgedWrite(this, entry!, sinceMs)
      }
      done(written, commitment)
    }
    work().catch((error: unknown) => this.#refused(process, 'commit', error))
  }

  /** Deletes all that a glob matches; `done` is called once that is acknowledged. */
  deleteAll(glob: string, done = (): void => undefined): void {
    const process = this.#process!
    const { world, history } = this.#around
    const sinceMs = world.nowMs
    const paths = new Set<string>()
    const allow = (path: string): void => {
      if (!paths.has(path)) history.deleting(this, path)
      paths.add(path)
    }
    this.#deletesUnderWay++
    this.store.deleteAll!(glob, allow).then(
      () => {
        if (!process.alive) return
        this.#deletesUnderWay--
        for (const path of paths) {
          const entry = this.disk.record(path)?.entry
          if (entry?.data === null) history.acknowledgedWrite(this, entry, sinceMs)
        }
        done()
      },
      (error: unknown) => {
        if (process.alive) this.#deletesUnderWay--
        this.#refused(process, 'delete', error)
      },
    )
  }

  /** Wraps writes so that the history records their deletes. */
  #noted(writes: readonly Write[]): Write[] {
    return writes.map((write) => {
      const { path, decide } = write
      if (typeof path !== 'string') return write
      const noted: Write['decide'] = (held, isDamaged) => {
        const data = decide(held, isDamaged)
        if (data === null && (held !== undefined || isDamaged))
          this.#around.history.deleting(this, path)
        return data
      }
      return { ...write, decide: noted }
    })
  }

  /** Declares another node gone, as an operator would. */
  forget(nodeId: string, done: () => void): void {
    const process = this.#process!
    this.#links!.forget(nodeId).then(done, (error: unknown) =>
      this.#refused(process, 'forget', error),
    )
  }

  read(path: string, done: (entry: Entry | undefined) => void = () => {}): void {
    const process = this.#process!
    const checkLatency = stopwatch(this.#around.world, process, this.disk, 'read')
    this.store.read(path).then(
      (entry) => {
        if (!process.alive) return
        checkLatency()
        this.#around.history.read(this, path, entry)
        done(entry)
      },
      (error: unknown) => this.#refused(process, 'read', error),
    )
  }

  list(pattern: string, done: (listing: Listing) => void): void {
    const process = this.#process!
    this.store.list(pattern).then(
      (listing) => {
        if (process.alive) done(listing)
      },
      (error: unknown) => this.#refused(process, 'list', error),
    )
  }

  async #boot(process: Process): Promise<void> {
    const { world, network, history } = this.#around
    const { plan } = this
    this.#deletesUnderWay = 0
    const env = simulatedEnv(world, process, plan.clock, this.#random.fork())
    const open = plan.open ?? ((...args) => LocalStore.open(...args))
    const options = { nodeId: this.id, deletesPerStep: DELETES_PER_STEP }
    let isOpen = false
    const opened = await open(
      this.#recordingEngine(process, () => !isOpen),
      env,
      options,
    )
    isOpen = true
    if (!process.alive) return
    for (const path of this.disk.visiblePaths) history.read(this, path, this.disk.shown(path))
    const store = this.#recordingStore(process, opened)
    this.#opened = opened
    this.#store = store
    store.watch((commit) => {
      if (!process.alive) return
      checkDeleted(world, this, commit)
      history.committed(this, commit)
    })
    if (plan.hasViews !== false)
      this.#state = new State(plan.state?.({ store, env }) ?? { store, env })
    const links = plan.links?.({ store, env, transport: network.transport(process) })
    this.#links = links
    if (links === undefined) return
    network.listen(plan.url, { process, accept: (channel) => links.accept(channel) })
    links.start()
  }

  /** Opens the disk, and records writes made while the store is opening and has no listeners. */
  #recordingEngine(process: Process, isOpening: () => boolean): StoreEngine {
    const engine = this.disk.open(process)
    const plain = { ...engine }
    const scans = new OpenScans(this.#around.world)
    this.#engine = engine
    this.#scans = scans
    return Object.assign(engine, {
      scan: (range: EngineRange) => scans.track(plain.scan(range)),
      walk: (order: Walk) => scans.track(plain.walk(order)),
      write: (steps: readonly StoreStep[], shown?: () => void) =>
        plain.write(steps, () => {
          if (isOpening()) this.#around.history.kept(this, heldBy(steps))
          shown?.()
        }),
    })
  }

  /** Wraps the store to record its collections, and the versions that it finds unacknowledged. */
  #recordingStore(process: Process, opened: Store): Store {
    return override(opened, {
      collect: async (store, rule: CollectionRule) => {
        const { history } = this.#around
        const shared = [...rule.keys, ...store.horizons().map(({ key }) => key)]
        const remembered = rule.linked ? shared : []
        if (process.alive) history.collecting(this, remembered)
        const gone = await store.collect(rule)
        if (process.alive && gone > 0) history.collected(this, remembered)
        else if (process.alive) history.collecting(this, undefined)
        return gone
      },
      wasAcknowledged: (store, path: string, seq: number) => {
        const acknowledged = store.wasAcknowledged(path, seq)
        if (!acknowledged) this.#unacknowledged.set(path, { seq, atMs: this.#around.world.nowMs })
        return acknowledged
      },
    })
  }

  #refused(process: Process, what: string, error: unknown): void {
    const { world } = this.#around
    if (!process.alive) return
    // Another version has error classes of its own.
    const code = (error as Partial<SkerryError>).code ?? String(error)
    world.note(`${this.name} refuses a ${what}: ${code}`)
    if (!DISK_ERRORS.has(code)) world.fail('errors', `a ${what} on ${this.name} ended in ${code}`)
    if (code === 'SKERRY_WRITE_UNSETTLED' && this.#engine!.trouble === undefined) {
      world.fail('outage', `${this.name} gave up a ${what} while its disk works`)
    }
  }
}
