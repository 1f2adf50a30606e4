import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { sleep } from '../../core/sleep.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { ReplicaPage } from '../peers/storage.ts'
import { Consumer } from './consumer.ts'
import { DeadLetterQueue } from './dead-letter-queue.ts'
import type { ClaimedText, Delivery } from './delivery.ts'
import { type DispatchOptions, parsed, type TextHandler } from './dispatcher.ts'
import type { ConsumerHost } from './host.ts'
import {
  BATCH_SIZE,
  type BatchHandler,
  type ConsumeBatchesOptions,
  type ConsumeOptions,
  MAX_BATCH_SIZE,
} from './options.ts'
import { PlainDelivery, type PlainParts } from './plain-delivery.ts'
import { FIRST_RUN, notesName, parseName, type RunId, runName } from './runs.ts'
import { Share } from './share.ts'
import { SharedDelivery, type SharedParts } from './shared-delivery.ts'
import { SoleRunner } from './sole-runner.ts'
import { ConsumerStop } from './stopping.ts'
import { StoredProgress } from './stored-progress.ts'
import { UrlConsumer, type UrlHost, type UrlOptions } from './url-consumer.ts'

/** All that runs on this node under one consumer's name. It outlasts the runs of a consumer with a URL. */
interface NamedConsumer {
  readonly name: string
  /** Absent if the consumer is shared, or `perNode`. */
  readonly soleRunner: SoleRunner | undefined
  /** Present if the nodes keep the dead letters. */
  queue?: DeadLetterQueue
  withUrl?: UrlConsumer
  run?: Run | undefined
}

interface Run {
  /** The name under which its progress is stored. */
  readonly stored: string
  readonly consumer: Consumer
  readonly stop: ConsumerStop
  /** The peers that last said that they run a consumer of this name. Absent if this one is shared. */
  readonly duplicates: Set<string> | undefined
}

/** Starts and stops the consumers of one node. */
export class Consumers {
  readonly progress: StoredProgress
  readonly #host: ConsumerHost
  readonly #byName = new Map<string, NamedConsumer>()
  #isShuttingDown = false
  #beginsNoRuns = false

  constructor(host: ConsumerHost) {
    this.#host = host
    this.progress = new StoredProgress(host, {
      listRuns: () => this.#runs.map(({ stored }) => stored),
      hasUrl: (name) => this.#hasUrl(name),
      findQueue: (name) => this.#byName.get(name)?.queue,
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
    const named = this.#add(name, options)
    const handle = (events: readonly ClaimedText[]) => handler(events.map(parsed))
    // `errorKinds` is internal, and a program may pass a setting of its own under that name.
    const given = { ...options, batchSize, errorKinds: undefined }
    if (!options.keepDeadLetters) return this.#beginRun(named, FIRST_RUN, handle, given)
    const notes = this.progress.openNotes(name, options.worker !== undefined)
    const redeliver = (event: ClaimedText) => handle([event])
    const queue = new DeadLetterQueue({ ...this.#host, notes, redeliver }, name)
    named.queue = queue
    const deadLetter: DispatchOptions['deadLetter'] = async (event, error) => {
      await queue.add(event.key, error)
      await options.deadLetter?.(event, error)
    }
    return this.#beginRun(named, FIRST_RUN, queue.guard(handle), { ...given, deadLetter })
  }

  /**
   * Starts a consumer that posts to a receiver. It runs until the node stops.
   * @throws SKERRY_OPTION_INVALID if the name is already in use
   */
  beginWithUrl(name: string, options: UrlOptions): void {
    this.#assertIdle(name)
    const named = this.#add(name, options)
    const isShared = options.worker !== undefined
    const host: UrlHost = {
      ...this.#host,
      notes: this.progress.openNotes(name, isShared),
      begin: async (run, handler, given) => {
        if (isShared) await this.progress.inherit(runName(name, run))
        return this.#beginsNoRuns ? undefined : this.#beginRun(named, run, handler, given)
      },
      forgetRunsBefore: (run) => this.progress.forgetRunsBefore(name, run),
    }
    named.withUrl = new UrlConsumer(host, name, options)
    named.queue = named.withUrl.queue
  }

  /** @throws SKERRY_EVENTS_CONSUMER_UNKNOWN */
  withUrl(name: string): UrlConsumer {
    const consumer = this.#byName.get(name)?.withUrl
    if (!consumer) throw skerryError('EVENTS_CONSUMER_UNKNOWN', name, 'has a URL')
    return consumer
  }

  /**
   * Returns the dead letters of a consumer. Those of a stopped one can be listed and discarded, but not replayed.
   * @throws SKERRY_EVENTS_CONSUMER_UNKNOWN
   */
  deadLettersOf(name: string): DeadLetterQueue {
    const running = this.#byName.get(name)?.queue
    if (running) return running
    const notes = this.progress.findNotes(name)
    if (!notes) throw skerryError('EVENTS_CONSUMER_UNKNOWN', name, "has a URL or 'keepDeadLetters'")
    return new DeadLetterQueue({ ...this.#host, notes }, name)
  }

  #add(name: string, { worker, perNode }: ConsumeOptions): NamedConsumer {
    const soleRunner = worker || perNode ? undefined : new SoleRunner(this.#host, name)
    const named = { name, soleRunner }
    this.#byName.set(name, named)
    return named
  }

  #beginRun(
    named: NamedConsumer,
    run: RunId,
    handler: TextHandler,
    options: ConsumeBatchesOptions & DispatchOptions,
  ): Consumer {
    const { name, queue, soleRunner } = named
    const { worker, by, batchSize = BATCH_SIZE } = options
    const stored = runName(name, run)
    const unread = this.progress.openUnread(stored, options.from)
    const duplicates = worker ? undefined : new Set<string>()
    const alsoOn = () =>
      [...(duplicates ?? [])].filter((peer) => this.#host.peers.get(peer)?.available).sort()
    const stop = new ConsumerStop(this.#host.env)
    const delivery = worker
      ? this.#sharedDelivery(stored, { stop, batchSize, worker }, by)
      : this.#plainDelivery(stored, { unread, batchSize, signal: stop.controller.signal })
    const host = { ...this.#host, unread, alsoOn, stop, delivery, queue, soleRunner }
    const consumer = new Consumer(host, name, handler, options)
    named.run = { stored, consumer, stop, duplicates }
    this.progress.stopped.delete(stored)
    void consumer.ended.then(() => this.#endRun(named, stored))
    // Waits a turn, so that the caller can add listeners first.
    this.#host.runInBackground(async () => {
      await Promise.resolve()
      await this.#notice(stored)
    })
    return consumer
  }

  #endRun(named: NamedConsumer, stored: string): void {
    named.run = undefined
    this.progress.release(stored)
    if (named.withUrl) return
    this.#byName.delete(named.name)
    this.progress.stopped.add(stored)
    named.queue?.close()
    this.progress.release(notesName(named.name))
  }

  #sharedDelivery(
    stored: string,
    parts: Pick<SharedParts, 'stop' | 'batchSize' | 'worker'>,
    by: string | undefined,
  ): Delivery {
    const host = { ...this.#host, ...parts }
    const share = new Share(host, this.progress.openShared(stored), parts.worker, by)
    return new SharedDelivery({ ...host, share })
  }

  #plainDelivery(
    stored: string,
    parts: Pick<PlainParts, 'unread' | 'batchSize' | 'signal'>,
  ): Delivery {
    const progress = this.progress.openUnshared(stored)
    return new PlainDelivery({ ...this.#host, ...parts, progress })
  }

  get #runs(): Run[] {
    return [...this.#byName.values()].flatMap(({ run }) => run ?? [])
  }

  #hasUrl(name: string): boolean {
    return this.#byName.get(name)?.withUrl !== undefined
  }

  get status(): ConsumerStatus[] {
    const ofPrograms: ConsumerStatus[] = []
    const withUrls: ConsumerStatus[] = []
    for (const { withUrl, soleRunner, run } of this.#byName.values()) {
      if (withUrl) withUrls.push({ ...withUrl.status, ...soleRunner?.status })
      else if (run) ofPrograms.push(run.consumer.status())
    }
    return [...ofPrograms, ...withUrls]
  }

  /** Deletes the progress of a consumer that does not run. Resolves to false if it had none. */
  async forget(name: string): Promise<boolean> {
    if (this.#hasUrl(name)) {
      const why =
        "it still runs. Take it out of the option 'consumers' first, or start it over by skerry events reset"
      throw skerryError('OPTION_INVALID', 'name', name, why)
    }
    this.#assertIdle(name)
    return this.progress.forget(name)
  }

  #assertIdle(name: string): void {
    const invalid = (why: string) => skerryError('OPTION_INVALID', 'name', name, why)
    if (typeof name !== 'string' || name === '') throw invalid('it tells consumers apart')
    if (this.#hasUrl(name)) throw invalid("the option 'consumers' has one of this name")
    this.progress.assertUnused(name)
    this.progress.assertUnused(notesName(name))
  }

  /**
   * Records the consumers that a peer runs. They come with each page, so a duplicate is known before its first event.
   */
  notePeer(peer: string, page: Partial<ReplicaPage>): void {
    const { consumers = [] } = page
    for (const { name, soleRunner, run } of this.#byName.values()) {
      soleRunner?.notePeer(peer, page)
      const peers = run?.duplicates
      if (!peers) continue
      // A shared consumer handles nothing twice: it waits while a member runs its name unshared.
      if (!consumers.some((one) => one.name === name && !one.shared)) peers.delete(peer)
      else if (!peers.has(peer)) {
        peers.add(peer)
        this.#host.duplicate(name, peer)
      }
    }
  }

  /** Reports the unread events that retention has just dropped. */
  async noticeExpired(): Promise<void> {
    for (const { run } of this.#byName.values()) if (run) await this.#notice(run.stored)
  }

  async #notice(stored: string): Promise<void> {
    const unread = this.progress.openUnread(stored)
    const events = unread.notice(this.#host.start(), this.#host.env)
    if (events > 0) this.#host.missed(parseName(stored).name, events)
    await unread.save()
  }

  /** Stops all consumers. Resolves to the names of those that neither end in time nor await the shutdown. */
  async closeWithin(timeoutMs: number): Promise<string[]> {
    this.#isShuttingDown = true
    this.#stopTasks()
    const overdue = new Set(this.#runs.map(({ consumer }) => consumer.name))
    const ends = this.#runs.map(async ({ consumer, stop }) => {
      stop.controller.abort()
      await Promise.race([consumer.ended, stop.awaitsShutdown.promise])
      overdue.delete(consumer.name)
    })
    await waitAtMost(this.#host.env, timeoutMs, Promise.all(ends))
    return [...overdue]
  }

  /** Settles with `shutdown`. If a handler awaits the result, {@link closeWithin} does not wait for that handler. */
  awaitShutdown(shutdown: Promise<void>): Promise<void> {
    const checks = this.#runs.map(async ({ stop }) => {
      if (await stop.isAwaitedByHandler(shutdown)) stop.awaitsShutdown.resolve()
    })
    return checks.length === 0 ? shutdown : Promise.all(checks).then(() => shutdown)
  }

  #stopTasks(): void {
    this.#beginsNoRuns = true
    this.progress.stopped.close()
    for (const { withUrl } of this.#byName.values()) withUrl?.stop()
  }

  async close(): Promise<void> {
    this.#stopTasks()
    const ends = this.#runs.map(({ consumer, stop }) => {
      stop.controller.abort()
      // A node closes the log next, so even a handler that awaits the shutdown must save its progress first.
      return this.#isShuttingDown ? consumer.ended : consumer.close()
    })
    await Promise.all(ends)
    this.progress.close()
  }
}

async function waitAtMost(env: Env, timeoutMs: number, work: Promise<unknown>): Promise<void> {
  const settled = new AbortController()
  await Promise.race([work.finally(() => settled.abort()), sleep(env, timeoutMs, settled.signal)])
}
