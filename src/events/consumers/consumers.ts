import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { sleep } from '../../core/sleep.ts'
import { under } from '../log/records.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { ProgressCall, ProgressReply } from '../peers/progress-call.ts'
import type { ReplicaPage } from '../peers/storage.ts'
import { Consumer } from './consumer.ts'
import { DeadLetterQueue } from './dead-letter-queue.ts'
import type { ClaimedText, Delivery } from './delivery.ts'
import { type DispatchOptions, parsed, type TextHandler } from './dispatcher.ts'
import type { ConsumerHost } from './host.ts'
import { hasNotes, localNoteStore, Notes } from './notes.ts'
import {
  BATCH_SIZE,
  type BatchHandler,
  type ConsumeBatchesOptions,
  type ConsumeOptions,
  MAX_BATCH_SIZE,
} from './options.ts'
import { PlainDelivery, type PlainParts } from './plain-delivery.ts'
import { ProgressCopies } from './progress-copies.ts'
import { Progress } from './progress.ts'
import { FIRST_RUN, notesName, parseName, type RunId, runName } from './runs.ts'
import { Share } from './share.ts'
import { SharedDelivery, type SharedParts } from './shared-delivery.ts'
import { clearWaiting, SoleRunner } from './sole-runner.ts'
import { StoppedConsumers } from './stopped.ts'
import { ConsumerStop } from './stopping.ts'
import {
  consumerNames,
  type Expiring,
  namesWithProgress,
  progressKeys,
  UnreadEvents,
} from './unread.ts'
import { UrlConsumer, type UrlHost, type UrlOptions } from './url-consumer.ts'

/**
 * The consumers of one node: starts and stops them, answers other members about them, and deletes their progress.
 * A `stored` name is that of one progress: of a run of the consumer, or of its notes.
 */
export class Consumers {
  readonly stopped: StoppedConsumers
  readonly #host: ConsumerHost
  /** By stored name. */
  readonly #running = new Map<string, Consumer>()
  readonly #withUrl = new Map<string, UrlConsumer>()
  readonly #queues = new Map<string, DeadLetterQueue>()
  readonly #stops = new Map<Consumer, ConsumerStop>()
  #isShuttingDown = false
  #beginsNoRuns = false
  readonly #unread = new Map<string, UnreadEvents>()
  readonly #forgetting = new Set<string>()
  readonly #copies: ProgressCopies
  /** The stored names that are in use without a worker. */
  readonly #unshared = new Set<string>()
  /** For each running consumer, the peers that last said that they run one of its name. */
  readonly #duplicates = new Map<string, Set<string>>()
  /** By name, since one outlasts the runs of a consumer with a URL. */
  readonly #soleRunners = new Map<string, SoleRunner>()

  constructor(host: ConsumerHost) {
    this.#host = host
    const isInUse = (stored: string) => this.#isRunning(stored) || this.#forgetting.has(stored)
    const [isShared, merge] = [this.#isShared.bind(this), this.#merge.bind(this)]
    this.stopped = new StoppedConsumers({ ...host, isShared, merge }, isInUse)
    this.#copies = new ProgressCopies({
      ...host,
      countHandled: (name, keys) => this.#unread.get(name)?.handledOnce(keys) ?? [],
    })
  }

  /**
   * Starts a consumer.
   * @throws SKERRY_OPTION_INVALID if the name is invalid or already in use
   */
  begin(name: string, handler: BatchHandler, options: ConsumeBatchesOptions): Consumer {
    this.#assertIdle(name)
    const { batchSize = BATCH_SIZE } = options
    if (!Number.isInteger(batchSize) || batchSize < 1 || batchSize > MAX_BATCH_SIZE) {
      throw skerryError('OPTION_INVALID', 'batchSize', batchSize, `give 1 to ${MAX_BATCH_SIZE}`)
    }
    this.#addSoleRunner(name, options)
    const handle = (events: readonly ClaimedText[]) => handler(events.map(parsed))
    // `isOutage` is internal, and a program may pass a setting of its own under that name.
    const given = { ...options, batchSize, isOutage: undefined }
    if (!options.keepDeadLetters) return this.#beginRun(name, FIRST_RUN, handle, given)
    const notes = this.#openNotes(name, options.worker !== undefined)
    const redeliver = (event: ClaimedText) => handle([event])
    const queue = new DeadLetterQueue({ ...this.#host, notes, redeliver }, name)
    this.#queues.set(name, queue)
    const deadLetter: DispatchOptions['deadLetter'] = async (event, error) => {
      await queue.add(event.key, error)
      await options.deadLetter?.(event, error)
    }
    const consumer = this.#beginRun(name, FIRST_RUN, queue.guard(handle), { ...given, deadLetter })
    void consumer.ended.then(() => {
      queue.close()
      this.#queues.delete(name)
      this.#unshared.delete(notesName(name))
    })
    return consumer
  }

  /**
   * Starts a consumer that posts to a receiver. It runs until the node stops.
   * @throws SKERRY_OPTION_INVALID if the name is already in use
   */
  beginWithUrl(name: string, options: UrlOptions): void {
    this.#assertIdle(name)
    this.#addSoleRunner(name, options)
    const isShared = options.worker !== undefined
    const host: UrlHost = {
      ...this.#host,
      notes: this.#openNotes(name, isShared),
      begin: async (run, handler, given) => {
        if (isShared) await this.#copies.inherit(runName(name, run))
        return this.#beginsNoRuns ? undefined : this.#beginRun(name, run, handler, given)
      },
      forgetRunsBefore: async (run) => {
        for (const stored of await this.#storedNamesOf(name)) {
          const isEarlier = (parseName(stored).run ?? run) < run
          // Another member may be deleting it just now. The next call deletes what is left.
          if (isEarlier && !this.#forgetting.has(stored)) await this.#forget(stored, 'everywhere')
        }
      },
    }
    const consumer = new UrlConsumer(host, name, options)
    this.#withUrl.set(name, consumer)
    this.#queues.set(name, consumer.queue)
  }

  /** @throws SKERRY_EVENTS_CONSUMER_UNKNOWN */
  withUrl(name: string): UrlConsumer {
    const consumer = this.#withUrl.get(name)
    if (!consumer) throw skerryError('EVENTS_CONSUMER_UNKNOWN', name, 'has a URL')
    return consumer
  }

  /**
   * Returns the dead letters of a consumer. Those of a stopped one can be listed and discarded, but not replayed.
   * @throws SKERRY_EVENTS_CONSUMER_UNKNOWN
   */
  deadLettersOf(name: string): DeadLetterQueue {
    const { records } = this.#host
    const running = this.#queues.get(name)
    if (running) return running
    const stored = notesName(name)
    if (!hasNotes(records, name) || this.#forgetting.has(stored))
      throw skerryError('EVENTS_CONSUMER_UNKNOWN', name, "has a URL or 'keepDeadLetters'")
    const store = this.#copies.has(stored)
      ? this.#copies.open(stored)
      : localNoteStore(records, stored)
    return new DeadLetterQueue({ ...this.#host, notes: new Notes(name, store) }, name)
  }

  #addSoleRunner(name: string, { worker, perNode }: ConsumeOptions): void {
    if (!worker && !perNode) this.#soleRunners.set(name, new SoleRunner(this.#host, name))
  }

  #openNotes(name: string, isShared: boolean): Notes {
    const stored = notesName(name)
    if (isShared) return new Notes(name, this.#copies.open(stored))
    this.#unshared.add(stored)
    this.#copies.close(stored)
    return new Notes(name, localNoteStore(this.#host.records, stored))
  }

  #beginRun(
    name: string,
    run: RunId,
    handler: TextHandler,
    options: ConsumeBatchesOptions & DispatchOptions,
  ): Consumer {
    const stored = runName(name, run)
    const unread = this.#unreadOf(stored, options.from)
    const peers = new Set<string>()
    const alsoOn = () => [...peers].filter((peer) => this.#host.peers.get(peer)?.available).sort()
    const stop = new ConsumerStop(this.#host.env)
    const { worker, by, batchSize = BATCH_SIZE } = options
    const delivery = worker
      ? this.#sharedDelivery(stored, { stop, batchSize, worker }, by)
      : this.#plainDelivery(stored, { unread, batchSize, signal: stop.controller.signal })
    const queue = this.#queues.get(name)
    const soleRunner = this.#soleRunners.get(name)
    const host = { ...this.#host, unread, alsoOn, stop, delivery, queue, soleRunner }
    const consumer = new Consumer(host, name, handler, options)
    this.#stops.set(consumer, stop)
    this.#running.set(stored, consumer)
    this.stopped.delete(stored)
    if (!worker) this.#duplicates.set(name, peers)
    void consumer.ended.then(() => {
      this.#running.delete(stored)
      this.#unshared.delete(stored)
      if (!this.#withUrl.has(name)) {
        this.stopped.add(stored)
        this.#soleRunners.delete(name)
      }
      this.#stops.delete(consumer)
      this.#duplicates.delete(name)
    })
    // Waits a turn, so that the caller can add listeners first.
    this.#host.runInBackground(async () => {
      await Promise.resolve()
      await this.#notice(stored)
    })
    return consumer
  }

  #sharedDelivery(
    name: string,
    parts: Pick<SharedParts, 'stop' | 'batchSize' | 'worker'>,
    by: string | undefined,
  ): Delivery {
    const host = { ...this.#host, ...parts }
    const share = new Share(host, this.#copies.open(name), parts.worker, by)
    return new SharedDelivery({ ...host, share })
  }

  #plainDelivery(
    name: string,
    parts: Pick<PlainParts, 'unread' | 'batchSize' | 'signal'>,
  ): Delivery {
    this.#unshared.add(name)
    this.#copies.close(name)
    const progress = new Progress(this.#host.records, name)
    return new PlainDelivery({ ...this.#host, ...parts, progress })
  }

  get status(): ConsumerStatus[] {
    const ofPrograms = [...this.#running.values()].filter(({ name }) => !this.#withUrl.has(name))
    return [
      ...ofPrograms.map((consumer) => consumer.status()),
      ...Array.from(this.#withUrl, ([name, { status }]) => ({
        ...status,
        ...this.#soleRunners.get(name)?.status,
      })),
    ]
  }

  async names(): Promise<string[]> {
    return [...new Set((await this.#storedNames()).map((stored) => parseName(stored).name))]
  }

  /** Lists the consumers whose progress would be lost with this node. */
  async unreplicatedNames(): Promise<string[]> {
    const names: string[] = []
    for (const name of await this.names()) {
      const stored = await this.#storedNamesOf(name)
      // The notes come last, and before them the latest run.
      const needed = stored.slice(stored.includes(notesName(name)) ? -2 : -1)
      const areSafe = await Promise.all(needed.map((one) => this.#copies.isReplicated(one)))
      if (areSafe.includes(false)) names.push(name)
    }
    return names
  }

  async #storedNames(): Promise<string[]> {
    const saved = await namesWithProgress(this.#host.records)
    return [...new Set([...this.#running.keys(), ...saved])]
  }

  /** Lists a consumer's runs on this node in order, and then its notes. */
  async #storedNamesOf(name: string): Promise<string[]> {
    const own = (await this.#storedNames()).filter((stored) => parseName(stored).name === name)
    const runs = own.filter((stored) => stored !== notesName(name)).sort()
    return runs.length < own.length ? [...runs, notesName(name)] : runs
  }

  /** Answers another member. The progress of an unshared consumer is neither changed while it runs, nor deleted. */
  async answer(call: ProgressCall): Promise<ProgressReply> {
    const { name } = call
    if (this.#unshared.has(name)) return { handled: [], runs: { isShared: false } }
    if (call.forget || this.#forgetting.has(name)) this.#assertUnused(name)
    const hadCopy = this.#copies.has(name)
    if (call.forget) {
      if (hadCopy) await this.#forget(name, 'page')
      return { handled: [], copy: this.#copies.has(name) ? 'partial' : undefined }
    }
    if (call.position && !hadCopy) await this.#copies.inherit(name)
    const reply = await this.#copies.answer(call)
    if (!hadCopy && this.#isShared(name) && !this.#running.has(name)) this.stopped.add(name)
    if (call.add) this.#queueWithNotes(name)?.countSoon()
    return reply
  }

  #queueWithNotes(stored: string): DeadLetterQueue | undefined {
    const { name, run } = parseName(stored)
    return run === undefined ? this.#queues.get(name) : undefined
  }

  #isRunning(stored: string): boolean {
    return this.#running.has(stored) || this.#withUrl.has(parseName(stored).name)
  }

  #isShared(name: string): boolean {
    return this.#copies.has(name) && !this.#unshared.has(name) && !this.#forgetting.has(name)
  }

  async #merge(name: string, keys: readonly string[]): Promise<void> {
    if (this.#isShared(name)) await this.#copies.open(name).tryMerge(keys)
  }

  /** Deletes the notes last, since without them a consumer would begin its first run again. */
  async forget(name: string): Promise<boolean> {
    if (this.#withUrl.has(name)) {
      const why =
        "it still runs. Take it out of the option 'consumers' first, or start it over by skerry events reset"
      throw skerryError('OPTION_INVALID', 'name', name, why)
    }
    this.#assertIdle(name)
    let hadProgress = await this.#forget(name, 'everywhere')
    for (const stored of await this.#storedNamesOf(name))
      if (stored !== name && (await this.#forget(stored, 'everywhere'))) hadProgress = true
    await clearWaiting(this.#host.records, name)
    return hadProgress
  }

  /**
   * Deletes this node's copy last, so that a failed call can be repeated.
   * @param scope `page` deletes one page of this node's handled keys, or else the rest of its copy
   */
  async #forget(name: string, scope: 'page' | 'everywhere'): Promise<boolean> {
    this.#assertUnused(name)
    const { records } = this.#host
    const { handled, ...single } = progressKeys(name)
    this.#forgetting.add(name)
    this.#copies.close(name)
    try {
      const hadProgress = (await namesWithProgress(records)).has(name)
      const mayBeShared = scope === 'everywhere' && (!hadProgress || this.#copies.has(name))
      const wasShared = mayBeShared && (await this.#copies.forgetOnPeers(name))
      await this.#unreadOf(name).delete()
      for await (const page of records.pages(under(handled))) {
        // A copy that lacks keys must not count towards a read quorum.
        const state = this.#copies.has(name) ? [{ key: single.copy, value: 'partial' }] : []
        await records.write([...page.map(([key]) => ({ key })), ...state])
        if (scope === 'page') return true
      }
      await records.write(Object.values(single).map((key) => ({ key })))
      this.stopped.delete(name)
      return hadProgress || wasShared
    } finally {
      this.#unread.delete(name)
      this.#forgetting.delete(name)
    }
  }

  #assertIdle(name: string): void {
    const invalid = (why: string) => skerryError('OPTION_INVALID', 'name', name, why)
    if (typeof name !== 'string' || name === '') throw invalid('it tells consumers apart')
    if (this.#withUrl.has(name)) throw invalid("the option 'consumers' has one of this name")
    this.#assertUnused(name)
    this.#assertUnused(notesName(name))
  }

  #assertUnused(stored: string): void {
    const invalid = (why: string) =>
      skerryError('OPTION_INVALID', 'name', parseName(stored).name, why)
    if (this.#running.has(stored) || this.#queueWithNotes(stored))
      throw invalid('a consumer of this name runs already')
    if (this.#forgetting.has(stored)) throw invalid('its progress is being deleted')
  }

  /**
   * Records the consumers that a peer runs. They come with each page, so a duplicate is known before its first event.
   */
  notePeer(peer: string, page: Partial<ReplicaPage>): void {
    const { consumers = [] } = page
    for (const soleRunner of this.#soleRunners.values()) soleRunner.notePeer(peer, page)
    for (const [name, peers] of this.#duplicates) {
      // A shared consumer handles nothing twice: it waits while a member runs its name unshared.
      if (!consumers.some((one) => one.name === name && !one.shared)) peers.delete(peer)
      else if (!peers.has(peer)) {
        peers.add(peer)
        this.#host.duplicate(name, peer)
      }
    }
  }

  /** Counts the unread events among those that are about to expire, also for consumers that don't run now. */
  async countUnread(expiring: Expiring): Promise<void> {
    for await (const name of consumerNames(this.#host.records)) {
      const keys = (from: string) => this.#merging(name, expiring.keys(from))
      await this.#unreadOf(name).count({ ...expiring, keys })
    }
  }

  /** Keeps a member that was away from counting the events that others have handled. */
  async *#merging(name: string, pages: AsyncIterable<readonly string[]>) {
    for await (const keys of pages) {
      await this.#merge(name, keys)
      yield keys
    }
  }

  /** Reports the unread events that retention has just dropped. */
  async noticeExpired(): Promise<void> {
    for (const name of this.#running.keys()) await this.#notice(name)
  }

  async #notice(name: string): Promise<void> {
    const unread = this.#unreadOf(name)
    const events = unread.notice(this.#host.start(), this.#host.env)
    if (events > 0) this.#host.missed(parseName(name).name, events)
    await unread.save()
  }

  #unreadOf(name: string, from?: string): UnreadEvents {
    const unread = this.#unread.get(name) ?? new UnreadEvents(this.#host.records, name, from)
    this.#unread.set(name, unread)
    return unread
  }

  /** Stops all consumers. Resolves to the names of those that neither end in time nor await the shutdown. */
  async closeWithin(timeoutMs: number): Promise<string[]> {
    this.#isShuttingDown = true
    this.#stopTasks()
    const overdue = new Set(Array.from(this.#running.values(), ({ name }) => name))
    const ends = [...this.#stops].map(async ([{ name, ended }, stop]) => {
      stop.controller.abort()
      await Promise.race([ended, stop.awaitsShutdown.promise])
      overdue.delete(name)
    })
    await waitAtMost(this.#host.env, timeoutMs, Promise.all(ends))
    return [...overdue]
  }

  /** Settles with `shutdown`. If a handler awaits the result, {@link closeWithin} does not wait for that handler. */
  awaitShutdown(shutdown: Promise<void>): Promise<void> {
    const checks = [...this.#stops.values()].map(async (stop) => {
      if (await stop.isAwaitedByHandler(shutdown)) stop.awaitsShutdown.resolve()
    })
    return checks.length === 0 ? shutdown : Promise.all(checks).then(() => shutdown)
  }

  #stopTasks(): void {
    this.#beginsNoRuns = true
    this.stopped.close()
    for (const consumer of this.#withUrl.values()) consumer.stop()
  }

  async close(): Promise<void> {
    this.#stopTasks()
    const ends = [...this.#stops].map(([consumer, stop]) => {
      stop.controller.abort()
      // A node closes the log next, so even a handler that awaits the shutdown must save its progress first.
      return this.#isShuttingDown ? consumer.ended : consumer.close()
    })
    await Promise.all(ends)
    this.#copies.closeAll()
  }
}

async function waitAtMost(env: Env, timeoutMs: number, work: Promise<unknown>): Promise<void> {
  const settled = new AbortController()
  await Promise.race([work.finally(() => settled.abort()), sleep(env, timeoutMs, settled.signal)])
}
