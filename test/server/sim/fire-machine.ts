import type { Env } from '../../../src/core/env.ts'
import { FairSemaphore } from '../../../src/core/fair-semaphore.ts'
import { filesIn } from '../../../src/core/file.ts'
import { matches } from '../../../src/core/path.ts'
import { Query } from '../../../src/core/query/query.ts'
import { sleep } from '../../../src/core/sleep.ts'
import { Sender } from '../../../src/features/backup/continuous/sender.ts'
import { Files } from '../../../src/features/files/files.ts'
import { Ledger } from '../../../src/features/files/ledger.ts'
import { MemoryVolume } from '../../../src/features/files/memory-volume.ts'
import { bearerOf } from '../../../src/features/files/server/access.ts'
import { Indexes } from '../../../src/features/indexes/indexes.ts'
import { INDEXED_FIELDS } from '../../../src/features/tasks/definition.ts'
import { Scheduler } from '../../../src/features/tasks/scheduler.ts'
import { MessageIds } from '../../../src/features/webhooks/ids.ts'
import { WebhookMemory } from '../../../src/features/webhooks/memory.ts'
import { StoredPosition } from '../../../src/features/webhooks/position.ts'
import { Webhook } from '../../../src/features/webhooks/webhook.ts'
import { prepareRecovery } from '../../../src/assembly/after-restore.ts'
import { simulatedEnv, WallClock } from '../../../src/sim/env.ts'
import { Process } from '../../../src/sim/process.ts'
import type { World } from '../../../src/sim/world.ts'
import { ActionPause } from '../../../src/state/losses/action-pause.ts'
import { State } from '../../../src/state/state.ts'
import { Changes } from '../../../src/store/backup/changes.ts'
import { STORE } from '../../../src/store/backup/copy.ts'
import { joinedBackup } from '../../../src/store/backup/joined.ts'
import { hashOf } from '../../../src/store/folder-volume.ts'
import { Gate } from '../../../src/store/gate.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import type { CommitObserver, StoreEngine } from '../../../src/store/store-engine.ts'
import type { Store } from '../../../src/store/store.ts'
import { MemoryBucket, type RemoteBucket } from '../../features/backup/sim/bucket.ts'
import { keepAsIs, restore } from '../../features/backup/sim/data.ts'
import type { BoxOffice } from './box-office.ts'
import { createSale, declareTasks, type Outside, TASKS } from './fire-app.ts'

const DAY_MS = 86_400_000

export interface Site {
  readonly world: World
  readonly bucket: RemoteBucket
  readonly wait: 'actions' | 'all'
  readonly outside: Outside
  /** The receiver of the webhook. */
  receive(body: string): void
  /** Alters the store of each start, so that a test can inject a defect. */
  readonly alter?: ((store: Store) => void) | undefined
}

/** A lone node with a continuous backup, files, tasks and a webhook, and its disk. */
export class FireMachine {
  readonly name = 'node'
  disk = new MemoryEngine()
  volume = new MemoryVolume()
  process!: Process
  store!: Store
  state: State | undefined
  files!: Files
  sender!: Sender
  serving = false
  readonly #site: Site
  #starts = 0

  constructor(site: Site) {
    this.#site = site
  }

  /** Starts the parts of a node in the order of a server. */
  async start(shop: BoxOffice): Promise<void> {
    const { world, outside, alter } = this.#site
    const process = (this.process = new Process(world, `node ${++this.#starts}`))
    world.note(`${process.name} starts`)
    const env = this.#createEnv(process)
    const isTask = (path: string) => TASKS.some((pattern) => matches(pattern, path))
    const gate = new Gate(env, this.#site.wait)
    const changes = new Changes(env, gate, isTask)
    const store = (this.store = await LocalStore.open(this.#open(env, changes.observe(STORE)), env))
    this.store.gate = gate
    alter?.(store)
    this.files = await this.#openFiles(env)
    const index = Object.fromEntries(TASKS.map((pattern) => [pattern, INDEXED_FIELDS]))
    const state = new State({
      store,
      env,
      indexes: new Indexes({ store, env, index }),
      tasks: TASKS,
      actions: { 'sell/*': createSale(outside) },
      pause: new ActionPause(store, env, undefined),
    })
    this.state = state
    const webhook = await this.#openWebhook(env, state)
    await shop.listen(world, env)
    this.sender = this.#createSender(env, changes, shop)
    this.sender.start()
    this.serving = true
    const log = (message: string, error: unknown) => world.note(`${message}: ${String(error)}`)
    const tasks = declareTasks(outside, () => process.alive)
    new Scheduler(state.parts, tasks, log).start(true)
    await webhook.setRole('sender')
  }

  kill(): void {
    this.process.kill()
    this.serving = false
  }

  /** Does what `skerry restore` does, on a new disk. Resolves to true if the node can reopen by itself. */
  async restore(): Promise<boolean> {
    const { world, bucket } = this.#site
    const env = this.#createEnv(new Process(world, 'restore'))
    const { engines, volume, ...replayed } = await restore(env, new MemoryBucket(bucket.objects))
    this.disk = engines.store
    this.volume = volume
    const engine = this.#open(env)
    const store = await LocalStore.open(engine, env)
    const reopens = await prepareRecovery(store, engine, env, replayed)
    await store.close()
    return reopens
  }

  /** Reads the data of an entry from the disk. */
  read<T>(path: string): T | undefined {
    const data = this.disk.held(path)?.entry.data
    return data ? (JSON.parse(data) as T) : undefined
  }

  #createEnv(process: Process): Env {
    const { world } = this.#site
    return simulatedEnv(world, process, new WallClock(world), world.random.fork())
  }

  #open(env: Env, observer?: CommitObserver): StoreEngine {
    const { disk } = this
    return {
      durable: true,
      get: (key) => disk.get(key),
      held: (path) => disk.held(path),
      scan: (range) => disk.scan(range),
      walk: (walk) => disk.walk(walk),
      collections: (glob, limit) => disk.collections(glob, limit),
      close: async () => undefined,
      async write(steps, shown) {
        await sleep(env, 1 + 10 * env.random())
        await disk.write(steps, () => {
          observer?.committed(steps, '')
          shown?.()
        })
      },
    }
  }

  async #openFiles(env: Env): Promise<Files> {
    const { store, volume } = this
    const ledger = new Ledger(store, env)
    await ledger.load()
    const files = new Files(
      {
        store,
        env,
        volume,
        ledger,
        maxFileBytes: 1000,
        hashOf: (name) => hashOf(volume, name),
        goesUp: () => false,
        isPulled: () => false,
        isShown: async () => true,
        pathsWith: async () => [],
        shownIn: async (entry) => filesIn(entry.data),
        changed: () => undefined,
        failed: (error) => this.#site.world.fail('crash', String(error)),
      },
      { keepFiles: [], fileTtlMs: DAY_MS, hasFilters: false, leads: () => true },
    )
    store.annotate((entry, before, by) =>
      files.parts.attachments.annotate(entry, before, () => bearerOf(by)),
    )
    return files
  }

  async #openWebhook(env: Env, state: State): Promise<Webhook> {
    const { store, process } = this
    const ids = new MessageIds(store, env)
    await ids.open()
    const stored = new StoredPosition(store, 'books', 'invoices/*')
    await stored.open('now', ['books'])
    return new Webhook({
      name: 'books',
      path: 'invoices/*',
      host: 'books',
      env,
      ids,
      stored,
      feed: state.feed,
      query: new Query({ where: {} }, () => undefined as never),
      memory: new WebhookMemory(new FairSemaphore({ total: 1e9, each: 1e9 })),
      send: async ({ body }) => {
        // A server's receivers wait here too.
        await store.gate?.wait()
        if (process.alive) this.#site.receive(body)
        await sleep(env, 20)
      },
      warn: (_fields, message) => this.#site.world.note(message),
    })
  }

  #createSender(env: Env, changes: Changes, shop: BoxOffice): Sender {
    const { store, volume, process } = this
    const { witnesses, reopening } = shop.recovery!
    return new Sender({
      env,
      store,
      changes,
      bucket: this.#site.bucket.connect(process),
      location: 'bucket',
      encode: keepAsIs,
      recipients: [],
      databases: [STORE],
      settings: '',
      withinMs: 2000,
      keepForMs: 14 * DAY_MS,
      mark: {},
      saveMark: () => undefined,
      files: {
        list: () => volume.list(),
        async open(file) {
          const size = await volume.size(file)
          return size === undefined ? undefined : volume.read(file, 0, size)
        },
      },
      readBase: () => joinedBackup([[STORE, store.backup()]]),
      readUsers: async () => undefined,
      scheduleBase: (lastMs) => lastMs + DAY_MS,
      successor: reopening,
      decides: () => true,
      readDecided: () => witnesses.decided,
      hearDecided: (decided) => witnesses.hear(decided),
      baseStored: () => undefined,
      failed: () => undefined,
    })
  }
}
