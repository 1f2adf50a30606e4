import { hash } from 'node:crypto'
import { pack } from '../../../../src/core/codec.ts'
import { type Env, NS_PER_MS } from '../../../../src/core/env.ts'
import { sleep } from '../../../../src/core/sleep.ts'
import { type Mark, Sender } from '../../../../src/features/backup/continuous/sender.ts'
import { MemoryVolume } from '../../../../src/features/files/memory-volume.ts'
import { simulatedEnv, WallClock, wallNs } from '../../../../src/sim/env.ts'
import { Process } from '../../../../src/sim/process.ts'
import type { World } from '../../../../src/sim/world.ts'
import { Changes } from '../../../../src/store/backup/changes.ts'
import { joinedBackup } from '../../../../src/store/backup/joined.ts'
import { backupBytes } from '../../../../src/store/disk/backup.ts'
import { Gate, type GateMode } from '../../../../src/store/gate.ts'
import { LocalStore } from '../../../../src/store/local.ts'
import type { CommitObserver, StoreEngine } from '../../../../src/store/store-engine.ts'
import type { RemoteBucket } from './bucket.ts'
import { createEngines, DATABASES, type Engines, fingerprint, keepAsIs } from './data.ts'

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
export const KEEP_FOR_MS = 3 * DAY_MS
export const BASE_SEGMENTS = 30

export type Defect =
  | 'drops a segment'
  | 'misses a commit'
  | 'trusts its mark'
  | 'keeps too little'
  | 'skips files'
  | 'forgets its bucket'
  | 'frees no room'

/** The data after one commit. */
export interface Boundary {
  readonly fingerprint: string
  /** Rises with each commit of any machine. */
  readonly number: number
  readonly timeMs: number
}

export interface Site {
  readonly world: World
  readonly bucket: RemoteBucket
  readonly defect: Defect | undefined
  /** All states that any machine has had. */
  readonly boundaries: Boundary[]
}

interface Running {
  readonly process: Process
  readonly env: Env
  readonly store: LocalStore
  readonly events: StoreEngine
  readonly sender: Sender | undefined
}

export const readClock = (world: World) => Number(wallNs(world.nowMs) / NS_PER_MS)

/** A node with a store, an event log and files, and its disk. */
export class Machine {
  engines = createEngines()
  volume = new MemoryVolume()
  mark: Mark = {}
  /** Takes effect at the next start. */
  keepForMs = KEEP_FOR_MS
  /** Takes effect at the next start. */
  gateMode: GateMode | undefined
  positions: Record<string, string> = {}
  /** The states after the acknowledged writes of users from which the present data stems. */
  writes: Boundary[] = []
  /** The time at which each file was attached. */
  files = new Map<string, number>()
  running: Running | undefined
  readonly clock: WallClock
  readonly #site: Site
  readonly #name: string
  #starts = 0

  constructor(site: Site, name: string) {
    this.#site = site
    this.#name = name
    this.clock = new WallClock(site.world)
  }

  /** @param hasBackup false for a start without the option, or of an earlier release */
  async start(hasBackup = true): Promise<void> {
    const { world, bucket, defect } = this.#site
    const process = new Process(world, `${this.#name} ${++this.#starts}`)
    const env = simulatedEnv(world, process, this.clock, world.random)
    const changes = new Changes(env, this.gateMode && new Gate(env, this.gateMode))
    changes.initialPositions = { ...this.positions }
    const open = (name: keyof Engines) =>
      this.#open(name, env, hasBackup ? changes.observe(name) : undefined)
    const events = open('events')
    const store = await this.wait(LocalStore.open(open('store'), env))
    const { volume } = this
    const createSender = () =>
      new Sender({
        ...{
          env,
          store,
          changes,
          bucket: bucket.connect(process),
          encode: keepAsIs,
          recipients: [],
        },
        ...{ databases: DATABASES, settings: '', withinMs: 2000, mark: this.mark },
        location: defect === 'forgets its bucket' ? process.name : 'bucket',
        ...{ partBytes: 500, maxQueuedBytes: 12_000, baseSegments: BASE_SEGMENTS },
        keepForMs: defect === 'keeps too little' ? DAY_MS / 2 : this.keepForMs,
        files: {
          list: () => volume.list(),
          async open(file) {
            const size = await volume.size(file)
            return size === undefined || defect === 'skips files'
              ? undefined
              : volume.read(file, 0, size)
          },
        },
        saveMark: (mark) => void (process.alive && (this.mark = mark)),
        readBase: () =>
          slowly(
            env,
            joinedBackup([
              ['events', backupBytes(events)],
              ['store', store.backup()],
            ]),
          ),
        readUsers: async () => undefined,
        scheduleBase: (lastMs) => lastMs + DAY_MS,
        readDecided: () => undefined,
        hearDecided: async () => undefined,
        baseStored: () => undefined,
        failed: () => undefined,
      })
    const sender = hasBackup ? createSender() : undefined
    this.running = { process, env, store, events, sender }
    sender?.start()
  }

  kill(): void {
    this.running?.process.kill()
    this.running = undefined
  }

  async stop(): Promise<void> {
    const { store, sender, env } = this.running!
    sender?.leave()
    await this.wait(store.close())
    if (sender) await this.wait(Promise.race([sender.flush(), sleep(env, 5000)]))
    sender?.stop()
    this.kill()
  }

  /** @param mustChange true rules out deletes, which may find nothing */
  async write(mustChange = false): Promise<void> {
    const { store, events } = this.running!
    const { random } = this.#site.world
    const path = `things/${random.below(12)}`
    const text = JSON.stringify('x'.repeat(random.below(200)) + random.below(1e6))
    const steps = [
      () => store.write([{ path, decide: () => text }]),
      () => store.write([path, 'total'].map((each) => ({ path: each, decide: () => text }))),
      () => store.write([{ path, decide: () => null }]),
      () => store.saveNotes([{ name: `accounts/${path}`, value: pack(text) }]),
      () => store.saveNotes([{ name: `accounts/${path}` }]),
      () => events.write([{ key: path, value: pack(text) }]),
      () => events.write([{ key: path }]),
    ]
    await this.#acknowledge(mustChange ? steps[0]! : random.pick<() => Promise<unknown>>(steps))
  }

  async attachFile(): Promise<void> {
    const { random } = this.#site.world
    // Few contents, so that a file which has left often returns.
    const bytes = Buffer.alloc(1 + 400 * random.below(3), random.below(3))
    const file = hash('sha256', bytes)
    if (this.files.has(file)) return
    await this.volume.append(`${file}.part`, 0, bytes)
    await this.volume.finish(`${file}.part`, file)
    const value = pack(JSON.stringify({ kind: 'attachment', file, path: 'things/1' }))
    await this.#acknowledge(() => this.running!.store.saveNotes([{ name: nameFact(file), value }]))
    this.files.set(file, readClock(this.#site.world))
  }

  async removeFile(): Promise<void> {
    const [file] = this.files.keys()
    // A file that leaves before it was sent is missing at its times.
    if (file === undefined || this.running!.sender?.behindMs !== 0) return
    await this.#acknowledge(() => this.running!.store.saveNotes([{ name: nameFact(file) }]))
    await this.volume.remove(file)
    this.files.delete(file)
  }

  /** Copies the disk, as a snapshot of a virtual machine does. */
  async clone(name: string): Promise<Machine> {
    const clone = new Machine(this.#site, name)
    for (const each of DATABASES) clone.engines[each] = this.engines[each].copy()
    clone.mark = this.mark
    clone.positions = { ...this.positions }
    for (const file of this.volume.list())
      for await (const bytes of this.volume.read(file, 0, (await this.volume.size(file))!)) {
        await clone.volume.append(`${file}.part`, 0, bytes)
        await clone.volume.finish(`${file}.part`, file)
      }
    return clone
  }

  /** Lets simulated time pass until a promise settles. */
  async wait<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([promise]).then(() => (isSettled = true))
    if (!(await this.#site.world.runUntil(() => isSettled, 60_000)))
      throw new Error('the node has waited for a minute')
    return promise
  }

  async #acknowledge(write: () => Promise<unknown>): Promise<void> {
    const { boundaries } = this.#site
    const before = fingerprint(this.engines)
    await this.wait(write())
    const after = fingerprint(this.engines)
    if (after !== before) this.writes.push(boundaries.findLast((one) => one.fingerprint === after)!)
  }

  #open(name: keyof Engines, env: Env, observer: CommitObserver | undefined): StoreEngine {
    const { world, boundaries, defect } = this.#site
    const engine = this.engines[name]
    return {
      durable: true,
      get: (key) => engine.get(key),
      held: (path) => engine.held(path),
      scan: (range) => engine.scan(range),
      walk: (walk) => engine.walk(walk),
      close: async () => undefined,
      write: async (steps, shown) => {
        await sleep(env, world.random.within([1, 20]))
        await engine.write(steps, () => {
          const number = boundaries.length
          boundaries.push({
            fingerprint: fingerprint(this.engines),
            number,
            timeMs: readClock(world),
          })
          const position = (this.positions[name] = defect === 'trusts its mark' ? '' : `${number}`)
          const isMissed = defect === 'misses a commit' && world.random.chance(0.05)
          if (!isMissed) observer?.committed(steps, position)
          shown?.()
        })
      },
    }
  }
}

const nameFact = (file: string) => `files/attachment/${file}/0`

/** Lets writes come between the databases of a base. */
async function* slowly(env: Env, bytes: AsyncIterable<Uint8Array>) {
  for await (const piece of bytes) {
    yield piece
    await sleep(env, 700 * env.random())
  }
}
