import { messageOf } from '../../../../src/core/errors.ts'
import type { Manifest } from '../../../../src/features/backup/continuous/catalog.ts'
import { NOTICE_FILE } from '../../../../src/features/backup/continuous/names.ts'
import { unpackLineage } from '../../../../src/features/backup/continuous/lineage.ts'
import { simulatedEnv, WallClock } from '../../../../src/sim/env.ts'
import { Process } from '../../../../src/sim/process.ts'
import type { Scenario } from '../../../../src/sim/scenario.ts'
import { Violation, type World } from '../../../../src/sim/world.ts'
import { IDENTITY_KEY, metadataKey } from '../../../../src/store/layout.ts'
import { RECORD } from '../../../../src/store/records.ts'
import { packIdentity, rewound, unpackIdentity } from '../../../../src/store/epochs/identity.ts'
import { MemoryBucket, RemoteBucket } from './bucket.ts'
import { fingerprint, restore } from './data.ts'
import {
  type Boundary,
  DAY_MS,
  type Defect,
  HOUR_MS,
  KEEP_FOR_MS,
  Machine,
  readClock,
  type Site,
} from './machine.ts'

/** The time within which a node has checked its bucket, and acted on what it found. */
const CHECKED_MS = HOUR_MS + 300_000

/** What the status of the node said at one time. */
interface Claim {
  readonly atMs: number
  /** The last write that the bucket had. */
  readonly write: Boundary | undefined
  readonly files: readonly string[]
  readonly hasBase: boolean
  /** Set if the node has kept crashing since, so that this time may have been given up. */
  isInCrashLoop?: boolean
}

export function continuousScenario(defect?: Defect, days = 14): Scenario {
  return {
    name: 'continuous-backup',
    summary: 'a restore equals the data at a commit, and has all that the status claimed',
    run: (world) => new Weeks(world, defect).play(days),
  }
}

class Weeks {
  readonly #world: World
  readonly #site: Site
  readonly #claims: Claim[] = []
  #node: Machine

  constructor(world: World, defect: Defect | undefined) {
    this.#world = world
    this.#site = { world, bucket: new RemoteBucket(world), defect, boundaries: [] }
    this.#node = new Machine(this.#site, 'node')
    if (defect === 'drops a segment')
      this.#site.bucket.drops = (name) => name.includes('/log/') && world.random.chance(0.05)
  }

  async play(days: number): Promise<void> {
    const { random } = this.#world
    const incidents = [
      ...[() => this.#work(), () => this.#work(), () => this.#deploy(), () => this.#deploy()],
      ...[() => this.#crash(), () => this.#outage(), () => this.#burn(), () => this.#clone()],
      ...[() => this.#crashLoop(), () => this.#runOldRelease()],
      () => this.#fill(),
      () => this.#beBusy(),
      () => this.#empty(),
      () => this.#stage(),
    ]
    await this.#node.start()
    await this.#catchUp()
    while (this.#world.nowMs < days * DAY_MS) {
      this.#site.bucket.lossRate = random.pick([0, 0, 0.1])
      await random.pick(incidents)()
      await this.#work()
      await this.#catchUp()
      await this.#world.run(random.within([0, DAY_MS]))
      await this.#checkPast()
    }
    await this.#checkRetention()
  }

  get #env() {
    const world = this.#world
    return simulatedEnv(world, new Process(world, 'restore'), new WallClock(world), world.random)
  }

  async #work(steps = this.#world.random.below(15)): Promise<void> {
    const { random } = this.#world
    for (let step = 0; step < steps; step++) {
      if (random.chance(0.1)) await this.#node.attachFile()
      else if (random.chance(0.1)) await this.#node.removeFile()
      else await this.#node.write()
      await this.#world.run(random.pick([0, 100, 1000, 4000]) * random.next())
      if (this.#node.running!.sender && random.chance(0.4)) await this.#checkNow()
    }
  }

  async #deploy(): Promise<void> {
    await this.#catchUp()
    await this.#node.write()
    const bases = this.#listBases()
    await this.#node.stop()
    const isContinued = this.#node.mark.stop !== undefined
    const dueInMs =
      DAY_MS +
      Math.max(...bases.map((name) => Number(/(\d+)\.json/.exec(name)![1]))) -
      readClock(this.#world)
    await this.#node.start()
    await this.#catchUp()
    if (isContinued && dueInMs > HOUR_MS && this.#listBases().some((name) => !bases.includes(name)))
      throw new Violation('deploy', 'a start after a clean stop has sent everything again')
  }

  async #crash(): Promise<void> {
    await this.#work()
    this.#node.kill()
    await this.#world.run(this.#world.random.within([0, 3000]))
    await this.#node.start()
  }

  async #crashLoop(): Promise<void> {
    const startMs = readClock(this.#world)
    const before = this.#listBases().length
    for (let crashes = 0; crashes < 12; crashes++) {
      await this.#work(2)
      await this.#world.run(this.#world.random.within([0, 15_000]))
      this.#node.kill()
      await this.#node.start()
    }
    this.#site.bucket.lossRate = 0
    await this.#catchUp()
    await this.#world.run(600_000)
    // The rule counts the short runs of a whole day.
    for (const claim of this.#claims) claim.isInCrashLoop ||= claim.atMs > startMs - DAY_MS
    this.#loopDay = Math.floor(readClock(this.#world) / DAY_MS)
    // Midnight may have divided the crashes.
    if (this.#listBases().length > before + 10)
      throw new Violation('crash loop', 'each crash has left a base')
  }

  #loopDay = -1

  async #outage(): Promise<void> {
    const { random } = this.#world
    this.#site.bucket.isDown = true
    await this.#work(random.below(80))
    if (random.chance(0.3)) await this.#crash()
    else if (random.chance(0.3)) await this.#node.stop().then(() => this.#node.start())
    await this.#world.run(random.pick([1000, 60_000, HOUR_MS]))
    await this.#checkNow()
    this.#site.bucket.isDown = false
  }

  async #runOldRelease(): Promise<void> {
    await this.#node.stop()
    await this.#node.start(false)
    await this.#work(3)
    await this.#node.attachFile()
    await this.#node.stop()
    await this.#node.start()
  }

  async #burn(): Promise<void> {
    await this.#work()
    const claim = this.#takeClaim()
    this.#node.kill()
    await this.#world.run(1000)
    this.#node = await this.#restoreMachine(claim, 'heir')
    await this.#node.start()
  }

  async #restoreMachine(claim: Claim, name: string): Promise<Machine> {
    const { engines, volume, boundary } = await this.#checkRestore(claim)
    const identity = rewound(this.#env, unpackIdentity(engines.store.get(IDENTITY_KEY)!), 1)
    await engines.store.write([{ key: IDENTITY_KEY, value: packIdentity(identity) }])
    const files = new Map([...volume.list()].map((file) => [file, claim.atMs]))
    const writes = this.#node.writes.filter(({ number }) => number <= boundary.number)
    return Object.assign(new Machine(this.#site, name), { engines, volume, files, writes })
  }

  /** The bucket takes few uploads or none, for up to two days. */
  async #fill(): Promise<void> {
    const { random } = this.#world
    const { bucket, defect } = this.#site
    bucket.lossRate = 0
    bucket.refusesDeletes = defect === 'frees no room'
    bucket.quota = bucket.size + random.below(3000)
    await this.#work(random.below(40))
    if (random.chance(0.3)) await this.#crash()
    await this.#world.run(random.within([0, DAY_MS]))
    await this.#checkNow()
    bucket.quota = 0
    await this.#node.write(true)
    await this.#world.run(random.within([2 * HOUR_MS, DAY_MS]))
    await this.#checkNow()
    // The newest of these stays, since the times after it need it.
    const expiredMs = readClock(this.#world) - KEEP_FOR_MS - CHECKED_MS
    const expired = this.#listBases().filter((name) => {
      const manifest = JSON.parse(Buffer.from(bucket.objects.get(name)!).toString()) as Manifest
      return manifest.endMs < expiredMs
    })
    if (expired.length > 1) throw new Violation('room', `a full bucket keeps ${expired[0]}`)
    bucket.quota = Infinity
    bucket.refusesDeletes = false
  }

  /** The bucket refuses many requests, also those of a base and its retention. */
  async #beBusy(): Promise<void> {
    const { bucket } = this.#site
    bucket.busyRate = 0.3
    await this.#work()
    // The caller of a base is refused after a second of failures, but the base goes on.
    this.#node.running!.sender!.takeBase().catch(() => undefined)
    await this.#world.run(600_000)
    bucket.busyRate = 0
    bucket.lossRate = 0
    await this.#world.run(CHECKED_MS)
    const { keptBecause } = this.#node.running!.sender!.run!
    if (keptBecause) throw new Violation('retention', `it has not been repeated: ${keptBecause}`)
  }

  /** The bucket is emptied, or its disk is not mounted. Then it returns, or the operator accepts the loss. */
  async #empty(): Promise<void> {
    const { random } = this.#world
    const { objects } = this.#site.bucket
    const expectAlarm = async () => {
      await this.#world.run(CHECKED_MS)
      if (!this.#node.running!.sender!.run!.alarm.isRaised)
        throw new Violation('missing', 'the node does not report the loss of its backup')
    }
    await this.#catchUp()
    const disk = new Map(objects)
    const claims = this.#claims.splice(0)
    await this.#perhapsRestart(() => objects.clear())
    await expectAlarm()
    await this.#work()
    await this.#perhapsRestart(() => undefined)
    await expectAlarm()
    if (random.chance(0.5)) {
      await this.#perhapsRestart(() => objects.delete(NOTICE_FILE))
    } else {
      await this.#perhapsRestart(() => {
        objects.clear()
        for (const [name, bytes] of disk) objects.set(name, bytes)
      })
      this.#claims.splice(0, Infinity, ...claims)
    }
    // A node reports for an hour that it has begun anew.
    await this.#world.run(CHECKED_MS)
  }

  /** Changes the bucket while the node runs, is stopped or has crashed. */
  async #perhapsRestart(change: () => unknown): Promise<void> {
    const state = this.#world.random.pick(['running', 'stopped', 'crashed'])
    if (state === 'stopped') await this.#node.stop()
    if (state === 'crashed') this.#node.kill()
    await this.#world.run(10_000)
    change()
    if (state !== 'running') await this.#node.start()
  }

  /** A restored copy runs for a while with the node's settings. The node then writes once, or is idle. */
  async #stage(): Promise<void> {
    const { bucket } = this.#site
    await this.#catchUp()
    await this.#world.run(60_000)
    const before = await bucket.list('runs/')
    const staging = await this.#restoreMachine(this.#takeClaim(), 'staging')
    await staging.start()
    await staging.write(true)
    await this.#world.run(120_000)
    await staging.stop()
    const [folder] = (await bucket.list('runs/')).filter((name) => !before.includes(name))
    const isIdle = this.#world.random.chance(0.5)
    if (!isIdle) await this.#node.write(true)
    await this.#world.run(isIdle ? CHECKED_MS : 60_000)
    await this.#checkRefusal()
    const run = before.at(-1)!.split('/')[1]
    const { engines } = await this.#checkRestore(this.#takeClaim(), undefined, run)
    const { runs } = unpackLineage(engines.store.get(metadataKey(RECORD.backupLineage))!)
    if (folder!.split('/')[1]! in runs)
      throw new Violation('rivals', 'a rejected run is an ancestor of the restored node')
    await this.#removeRival(folder!)
  }

  async #checkRefusal(): Promise<void> {
    const bucket = new MemoryBucket(this.#site.bucket.objects)
    const refusal = await restore(this.#env, bucket).catch(messageOf)
    if (typeof refusal !== 'string' || !refusal.includes('Add --run'))
      throw new Violation('rivals', 'a restore has chosen between rivals by itself')
  }

  async #removeRival(folder: string): Promise<void> {
    const { objects } = this.#site.bucket
    await this.#world.run(1000)
    for (const name of objects.keys()) if (name.startsWith(folder)) objects.delete(name)
    await this.#world.run(CHECKED_MS)
  }

  async #clone(): Promise<void> {
    const { bucket } = this.#site
    const clone = await this.#node.clone('clone')
    const before = new Set(await bucket.list('runs/'))
    await clone.start()
    await this.#world.run(CHECKED_MS)
    const [folder] = (await bucket.list('runs/')).filter((name) => !before.has(name))
    const kept = [...bucket.objects.keys()]
    for (let step = 0; step < 3; step++) {
      for (const machine of [this.#node, clone]) await machine.write(true)
      await this.#world.run(10_000)
    }
    await this.#world.run(DAY_MS + HOUR_MS)
    for (const { running } of [this.#node, clone])
      if (running!.sender!.run!.rivals.length === 0)
        throw new Violation('rivals', 'a node does not report its rival')
    const gone = kept.find((name) => !bucket.objects.has(name))
    if (gone) throw new Violation('rivals', `${gone} was deleted beside a rival`)
    await this.#checkRefusal()
    clone.kill()
    await this.#removeRival(folder!)
  }

  async #catchUp(): Promise<void> {
    const sender = this.#node.running!.sender!
    if (!(await this.#world.runUntil(() => sender.behindMs === 0, 300_000)))
      throw new Violation('progress', `the backup stays ${sender.behindMs} ms behind`)
    if (sender.fault) throw new Violation('objects', sender.fault)
    const { alarm, rivals } = sender.run!
    if (alarm.isRaised) throw new Violation('missing', 'the node misses a backup that is there')
    if (rivals.length > 0) throw new Violation('rivals', `${rivals[0]} is no rival`)
    await this.#checkNow()
  }

  #listBases(): string[] {
    return [...this.#site.bucket.objects.keys()].filter((name) => /base-.*\.json$/.test(name))
  }

  #takeClaim(): Claim {
    const { writes, files, running } = this.#node
    const atMs = readClock(this.#world)
    const { behindMs, run } = running!.sender!
    const beforeMs = behindMs === 0 ? Infinity : atMs - behindMs
    const claim = {
      atMs,
      write: writes.findLast(({ timeMs }) => timeMs < beforeMs),
      files: [...files].flatMap(([file, timeMs]) => (timeMs < beforeMs ? file : [])),
      hasBase: run?.hasBase ?? false,
      isInCrashLoop: Math.floor(atMs / DAY_MS) === this.#loopDay,
    }
    this.#claims.push(claim)
    return claim
  }

  async #checkNow(): Promise<void> {
    await this.#checkRestore(this.#takeClaim())
  }

  async #checkPast(): Promise<void> {
    const kept = this.#claims.filter(({ atMs }) => atMs > readClock(this.#world) - KEEP_FOR_MS)
    for (const claim of kept.filter((_, at) => at === 0 || this.#world.random.chance(0.1))) {
      try {
        await this.#checkRestore(claim, claim.atMs)
      } catch (error) {
        const isExplained = /no base for that time|nothing from before that time/.test(
          messageOf(error),
        )
        if (!isExplained || (claim.hasBase && !claim.isInCrashLoop)) throw error
      }
    }
  }

  async #checkRestore({ write, files }: Claim, atMs?: number, run?: string) {
    const bucket = new MemoryBucket(this.#site.bucket.objects)
    const restored = await restore(this.#env, bucket, { atMs, run }).catch((error: unknown) => {
      throw new Violation('restore', `to ${atMs ?? 'the end'}: ${messageOf(error)}`)
    })
    const found = fingerprint(restored.engines)
    const boundary = this.#site.boundaries.findLast(
      (one) => one.fingerprint === found && one.timeMs <= (atMs ?? Infinity),
    )
    if (!boundary)
      throw new Violation(
        'boundary',
        `the node never had the data restored to ${atMs ?? 'the end'}`,
      )
    if (write && boundary.number < write.number)
      throw new Violation(
        'claim',
        `a restore to ${atMs ?? 'the end'} lacks the write of ${write.timeMs}`,
      )
    const missing = restored.faultyFiles.find(({ file }) => files.includes(file))
    if (missing)
      throw new Violation('files', `a restore to ${atMs ?? 'the end'} lacks ${missing.file}`)
    return { ...restored, boundary }
  }

  /** What has left the node leaves the bucket too. */
  async #checkRetention(): Promise<void> {
    const { bucket } = this.#site
    bucket.lossRate = 0
    await this.#node.removeFile()
    const sinceMs = readClock(this.#world)
    await this.#world.run(KEEP_FOR_MS + 3 * DAY_MS)
    await this.#checkNow()
    const names = [...bucket.objects.keys()]
    const old = names.find((name) => Number(/^runs\/.*\d{10}-(\d+)/.exec(name)?.[1]) < sinceMs)
    if (old) throw new Violation('retention', `${old} has expired, but stays`)
    const copies = names.filter((name) => /^files\/.*\.last$/.test(name)).length
    if (copies !== [...this.#node.volume.list()].length)
      throw new Violation(
        'retention',
        `the bucket has ${copies} files, and the node ${this.#node.files.size}`,
      )
  }
}
