import { wallMs } from '../core/env.ts'
import { skerryError, type SkerryError } from '../core/errors.ts'
import type { LocalNode } from './peers/attempt.ts'
import { ReplicaSender } from './put/replica-sender.ts'
import type { CommitLevel } from './placement/commit.ts'
import { Emitter } from '../core/emitter.ts'
import { quoted } from '../core/errors/excerpt.ts'
import { BATCH_ITEM_MISTAKE } from '../core/mistakes/events.ts'
import { othersIn, unknownOptionMistake } from '../core/mistakes/options.ts'
import { refuseMistake } from '../core/mistakes/refuse.ts'
import { jsonOf } from '../core/value.ts'
import {
  type BatchHandler,
  checkDelivery,
  type ConsumeBatchesOptions,
  type ConsumeOptions,
  type EventHandler,
} from './consumers/options.ts'
import type { Consumer } from './consumers/consumer.ts'
import { Consumers } from './consumers/consumers.ts'
import type { DeadLetterQueue } from './consumers/dead-letter-queue.ts'
import type { LinkedDatabase } from './consumers/progress-copy.ts'
import type { UrlOptions } from './consumers/url-consumer.ts'
import { Nodes } from './reading/nodes.ts'
import type { Poll } from './reading/walk.ts'
import { keyBound } from './log/bounds.ts'
import { Records } from './log/records.ts'
import { MemoryEngine } from '../store/memory.ts'
import { resolveOptions, type CoordinatorOptions, type ResolvedOptions } from './options.ts'
import { PeerBook, type Peer, type PeerLocation, type PlacedPeer } from './peers/peers.ts'
import type { ConsumerStatus } from './peers/consumer-status.ts'
import type { ProgressCall, ProgressReply } from './peers/progress-call.ts'
import { PeerConditions } from './peers/conditions.ts'
import type { ReplicaAudit } from './repair/audit.ts'
import {
  Decommission,
  type DecommissionOptions,
  type DecommissionReport,
} from './repair/decommission.ts'
import { searchByDigests } from './repair/changed-keys.ts'
import { assertBatch } from './put/batch.ts'
import { Puts, type PutCounts } from './put/puts.ts'
import {
  type Caller,
  Reader,
  type ScanOptions,
  type StoredEvent,
  type StoredText,
} from './reading/reader.ts'
import type { RepairReport } from './placement/census.ts'
import { ReplicaPlaces } from './placement/replica-places.ts'
import { Retention } from './retention/retention.ts'
import type { UnderReplicated } from './repair/under-replicated.ts'
import {
  eventText,
  isDroppingStore,
  isReplicaStore,
  type EventStorage,
  type ReplicaPage,
  type ReplicaStore,
} from './peers/storage.ts'
import type { RepairOptions } from './repair/sweep.ts'
import type { CoordinatorEvents, CoordinatorStatus } from './status.ts'
import { AntiEntropy } from './repair/anti-entropy.ts'
import type { PutRequest, PutResult } from './put/write.ts'

export const SCAN_OPTIONS = [
  'from',
  'to',
  'subject',
  'maxUnreachable',
] satisfies (keyof ScanOptions)[]
const CONSUME_OPTIONS = [
  'from',
  'pollMs',
  'lateMs',
  'worker',
  'perNode',
  'by',
  'deadLetter',
  'keepDeadLetters',
  'maxAttempts',
] satisfies (keyof ConsumeOptions)[]
const REPAIR_OPTIONS = ['from', 'to', 'full', 'onProgress'] satisfies (keyof RepairOptions)[]

export type PutCallback = (error?: SkerryError, result?: PutResult) => void

/**
 * Replicates immutable events to peers, and maintains their replication factor. Created by `createCoordinator`.
 *
 * A put is acknowledged once enough distinct nodes have the event. If a peer fails or times out, another peer takes its
 * replica. The failed peer gets the event later, by hinted handoff.
 */
export class Coordinator extends Emitter<CoordinatorEvents> {
  readonly #options: ResolvedOptions
  readonly #sender: ReplicaSender
  readonly #store: ReplicaStore | undefined
  readonly #reader: Reader | undefined
  readonly #peers = new PeerBook()
  readonly #conditions: PeerConditions
  readonly #decommission: Decommission | undefined
  readonly #placement: ReplicaPlaces
  readonly #local: LocalNode
  readonly #antiEntropy: AntiEntropy
  readonly #puts: Puts
  readonly #retention: Retention | undefined
  readonly #consumers: Consumers
  readonly #opening: Promise<void>
  #errors = 0
  #handedOff = 0
  #conflicts = 0
  #state: 'opening' | 'open' | 'closed' = 'opening'

  /**
   * Creates a coordinator, and starts loading its pending repair work.
   * @param storage stores the local replicas; `get`, `scan` and `repair` need a `ReplicaStore`
   */
  constructor(
    storage: EventStorage | ReplicaStore,
    options: CoordinatorOptions,
    database?: LinkedDatabase,
  ) {
    super(options.env)
    this.#options = resolveOptions(options)
    this.#placement = new ReplicaPlaces(this.#options, this.#peers)
    this.#sender = new ReplicaSender(this.#options, storage, this.#peers, () =>
      this.listeners('_put'),
    )
    this.#store = isReplicaStore(storage) ? storage : undefined
    const { id, transport } = this.#options
    this.#local = { id, zone: undefined, region: undefined, available: true }
    const [store, peers] = [this.#store, this.#peers]
    peers.setLeaving(id, store?.isLeaving === true)
    const heard = (id: string, page: ReplicaPage) => {
      this.#conditions.note(id, page)
      this.#consumers.notePeer(id, page)
    }
    const nodes =
      store && transport && new Nodes({ options: this.#options, store, transport, peers, heard })
    this.#conditions = new PeerConditions({
      ...{ env: this.#options.env, peers, maxPauseMs: this.#options.retryIntervalMs },
      ask: nodes && ((peer) => nodes.first(peer)),
    })
    this.#antiEntropy = new AntiEntropy({
      options: this.#options,
      nodes,
      places: this.#placement,
      isDropped: (key) => this.#isDropped(key),
      peers: this.#peers,
      deliver: (target, key, text) => this.#sender.deliver(target, { key, text }),
      conflict: (key, nodes) => this.#reportConflict(key, nodes),
      listed: (event) => this.emit('underReplicated', event),
      handedOff: (target, events) => {
        this.#handedOff += events
        this.emit('handedOff', target, events)
      },
      failed: (error) => this.#failed(error),
    })
    this.#reader =
      nodes &&
      new Reader({
        ...{ options: this.#options, nodes, peers: this.#peers, places: this.#placement },
        conflict: (key, ids) => this.#reportConflict(key, ids),
        list: (key, holders, reason) => this.#antiEntropy.list(key, holders, reason),
      })
    this.#puts = new Puts({
      ...{ options: this.#options, peers: this.#peers, local: this.#local, store: this.#store },
      ...{ sender: this.#sender, antiEntropy: this.#antiEntropy },
      conflict: (key, ids) => this.#reportConflict(key, ids),
      leaving: (id) => this.#conditions.note(id, { isLeaving: true }),
    })
    this.#decommission =
      nodes &&
      store?.setLeaving &&
      new Decommission({
        ...{ options: this.#options, store, nodes, peers, places: this.#placement },
        antiEntropy: this.#antiEntropy,
        putsSettled: () => this.#puts.settled(),
        isClosed: () => this.#state === 'closed',
      })
    this.#retention = this.#retentionOf(storage, nodes)
    this.#consumers = new Consumers({
      id,
      env: this.#options.env,
      records: new Records(this.#options.engine ?? new MemoryEngine(), 'consumers/'),
      database,
      peers,
      scan: (range, poll, rows) => this.#scan(range, poll, rows),
      getText: (key) => this.getText(key),
      newSearch: () => searchByDigests({ options: this.#options, nodes: nodes!, peers }),
      closedUpTo: () =>
        isDroppingStore(storage) ? storage.startFor(wallMs(this.#options.env)) : '',
      start: () => this.#retention?.start ?? '',
      stuck: (name, key, error) => this.emit('consumerStuck', name, key, error),
      duplicate: (name, peer) => this.emit('consumerDuplicate', name, peer),
      waiting: (name, owner) => this.emit('consumerWaiting', name, owner),
      replay: (name, key) => this.emit('consumerReplay', name, key),
      slowClose: (name) => this.emit('consumerSlowClose', name),
      deadLettered: (name, key, error) => this.emit('consumerDeadLetter', name, key, error),
      fewMembers: (name, members) => this.emit('consumerFewMembers', name, members),
      fieldMissing: (name, by) => this.emit('consumerFieldMissing', name, by),
      callProgress: async (peer, call) => {
        if (!nodes) throw skerryError('EVENTS_WRITE_ONLY', 'a shared consumer')
        return nodes.progress(peer, call)
      },
      missed: (name, events) => this.emit('consumerMissed', name, events),
      runInBackground: (work) => this.#antiEntropy.runInBackground(work),
      failed: (error) => this.#failed(error),
    })
    this.#opening = this.#antiEntropy.open().then(() => {
      if (this.#state === 'opening') this.#state = 'open'
      this.#retention?.check()
    })
    // The timer for stopped consumers must not keep a program alive that closes only its store.
    const { stopped } = this.#consumers.progress
    if (nodes && this.#store?.addCloseListener) {
      this.#store.addCloseListener(() => stopped.close())
      this.#antiEntropy.runInBackground(() => stopped.open())
    } else stopped.close()
    this.#opening.catch((error: unknown) => this.#failed(error))
  }

  /** Resolves once the pending repair work is loaded from the disk. There is no need to await it before a put. */
  ready(): Promise<void> {
    return this.#opening
  }

  /**
   * Adds a peer, or updates its address, zone and region.
   * @throws SKERRY_EVENTS_PEER_INVALID
   */
  addPeer(peer: Peer, location?: PeerLocation): void {
    if (peer?.id === this.#local.id) {
      throw skerryError('EVENTS_PEER_INVALID', `'${peer.id}' is this node itself`)
    }
    this.#peers.add(peer, location)
    this.#peerReturned(peer.id)
  }

  /**
   * Removes a peer, and copies its events to other nodes in the background.
   * @param _location ignored; accepted for programs written for the alldata library
   */
  dropPeer(peer: Pick<Peer, 'id'>, _location?: PeerLocation): void {
    if (!this.#peers.drop(peer.id)) return
    this.#puts.leave(peer.id)
    this.#conditions.forget(peer.id)
    this.#antiEntropy.runInBackground(async () => {
      await this.#opening
      await this.#antiEntropy.peerRemoved(peer.id)
    })
  }

  /**
   * Sets this node's weight in replica placement. All nodes must use the same weights, so that they
   * choose the same replicas.
   * @throws SKERRY_EVENTS_PEER_INVALID
   */
  setWeight(weight: number): void {
    this.#placement.weight = weight
  }

  /** Tells the coordinator whether all peers have been added. While false, reads that could miss events fail. */
  set knowsPeers(known: boolean) {
    this.#peers.isComplete = known
  }

  /**
   * Sets a check of whether the list of peers is up to date. While it returns false, consumers handle the events that
   * they find, but keep their positions, so that they can still get those of further peers. Default: always true.
   */
  confirmPeersBy(isCurrent: () => boolean): void {
    this.#peers.isCurrent = isCurrent
  }

  /** The result of the check that {@link confirmPeersBy} has set. */
  get arePeersConfirmed(): boolean {
    return this.#peers.isCurrent()
  }

  /** Marks a peer as up or down. Writes for a peer that is down are kept for hinted handoff. */
  setAvailable(id: string, available: boolean): void {
    if (!this.#peers.setAvailable(id, available)) return
    if (available) this.#peerReturned(id)
    else this.#puts.leave(id)
  }

  /** Asks peers whether they are refilling or leaving, for {@link status}. Call it when they have restarted. */
  checkPeers(ids: readonly string[]): void {
    this.#conditions.check(ids)
  }

  /** Refreshes the peer states that {@link status} reports. Waits at most `withinMs` for the peers' answers. */
  askPeers(withinMs: number): Promise<void> {
    return this.#conditions.askAll(withinMs)
  }

  /**
   * Stores an event on `replicationFactor` nodes, and resolves once the commit level is reached. The remaining replicas
   * are written in the background.
   *
   * @param key a sortable key, as `generateKey` makes it; an event log accepts no other
   * @param event any value with a JSON form
   * @throws SKERRY_EVENTS_UNAVAILABLE too few nodes are up; nothing was written
   * @throws SKERRY_EVENTS_FAILED too many nodes refused; others may have the event
   * @throws SKERRY_EVENTS_TIMEOUT undecided at the deadline; the event may yet be stored
   * @throws SKERRY_EVENTS_CONFLICT the key is taken by another event
   * @throws SKERRY_EVENTS_LEAVING this node is being decommissioned; nothing was written
   */
  put(key: string, event: unknown, level?: CommitLevel): Promise<PutResult>
  put(key: string, event: unknown, callback: PutCallback): void
  put(key: string, event: unknown, level: CommitLevel | undefined, callback: PutCallback): void
  put(
    key: string,
    event: unknown,
    levelOrCallback?: CommitLevel | PutCallback,
    callback?: PutCallback,
  ): Promise<PutResult> | undefined {
    const listener = typeof levelOrCallback === 'function' ? levelOrCallback : callback
    const wanted = typeof levelOrCallback === 'function' ? undefined : levelOrCallback
    const level = wanted ?? this.#options.commitLevel
    const result = new Promise<PutResult>((resolve, reject) => {
      // Check the key first, so that a call with only an event reports the missing key.
      if (typeof key !== 'string') throw skerryError('EVENTS_KEY_INVALID', quoted(key))
      this.#put({ replica: { key, text: eventText(event, jsonOf) }, level, resolve, reject })
    })
    if (!listener) return result
    // An exception in the callback must not fail the put.
    void result.then(
      (put) => this.call(() => listener(undefined, put)),
      (error: SkerryError) => this.call(() => listener(error)),
    )
    return undefined
  }

  /** Like {@link put}, for an event already serialised as one line of valid JSON. */
  putText(key: string, text: string, wanted?: CommitLevel): Promise<PutResult> {
    const level = wanted ?? this.#options.commitLevel
    const replica = { key, text }
    return new Promise((resolve, reject) => this.#put({ replica, level, resolve, reject }))
  }

  /**
   * Stores many events at once, faster than single calls of {@link put}. Returns one result per
   * event, in order, like `Promise.allSettled`.
   * @throws SKERRY_EVENTS_BATCH_TOO_LARGE nothing was written: beyond 10,000 events or 8 Mi characters
   * @example
   * const results = await coordinator.putMany(readings.map((event) => ({ key: generateKey(), event })))
   */
  async putMany(
    events: readonly StoredEvent[],
    level?: CommitLevel,
  ): Promise<PromiseSettledResult<PutResult>[]> {
    const texts = events.map((item) => {
      const text = eventText(item.event, jsonOf)
      if (othersIn(item, ['event', 'key']).length > 0) refuseMistake(BATCH_ITEM_MISTAKE)
      return { key: item.key, text }
    })
    return this.putTexts(texts, level)
  }

  /** Like {@link putMany}, for events already serialised as one line of valid JSON each. */
  async putTexts(
    events: readonly StoredText[],
    level?: CommitLevel,
  ): Promise<PromiseSettledResult<PutResult>[]> {
    assertBatch(events)
    await this.#opening
    if (this.#state === 'closed') throw skerryError('EVENTS_CLOSED')
    const requests: PutRequest[] = []
    const results = events.map(({ key, text }) => {
      return new Promise<PutResult>((resolve, reject) => {
        const replica = { key, text }
        requests.push({ replica, level: level ?? this.#options.commitLevel, resolve, reject })
      })
    })
    this.#puts.beginMany(requests)
    return Promise.allSettled(results)
  }

  /**
   * Reads an event from its replica nodes, or else from any other node. Missing replicas are
   * repaired in the background.
   * @returns the event; undefined if no node has it
   * @throws SKERRY_EVENTS_INCOMPLETE if the event was not found, but unreachable nodes may have it
   */
  async get(key: string): Promise<StoredEvent | undefined> {
    const text = await this.getText(key)
    return text === undefined ? undefined : { key, event: JSON.parse(text) }
  }

  /** Like {@link get}, but returns the event's JSON text. */
  async getText(key: string, caller?: Caller): Promise<string | undefined> {
    await this.#opening
    const reader = this.#readerFor('get')
    if (this.#isDropped(key)) return undefined
    return new Promise((resolve, reject) => {
      this.#antiEntropy.runInBackground(() => reader.get(key, resolve, caller).catch(reject))
    })
  }

  /**
   * Yields the events of the whole cluster in key order, without duplicates and in bounded memory.
   * @throws SKERRY_EVENTS_INCOMPLETE when so many nodes are out of reach that it could miss events
   * @example
   * for await (const { key, event } of coordinator.scan({ from: '20260101' })) …
   */
  async *scan(options: ScanOptions = {}): AsyncGenerator<StoredEvent, void> {
    for await (const batch of this.scanTexts(options)) {
      for (const { key, text } of batch) yield { key, event: JSON.parse(text) as unknown }
    }
  }

  /** Like {@link scan}, but yields batches of JSON texts. */
  async *scanTexts(options: ScanOptions = {}): AsyncGenerator<readonly StoredText[], void> {
    refuseMistake(unknownOptionMistake('scan', options, SCAN_OPTIONS))
    yield* this.#scan(this.#withKeyBounds(options))
  }

  /**
   * Passes each event to `handler` once, sequentially, including late arrivals. After a restart, a consumer with the
   * same name resumes from its saved position. With the option `worker`, the members share the consumer.
   * @throws SKERRY_OPTION_INVALID if a consumer with this name is already running
   * @example
   * const consumer = server.events.consume('billing', async ({ key, event }) => bill(key, event))
   */
  consume(name: string, handler: EventHandler, options: ConsumeOptions = {}): Consumer {
    this.#checkHandler(handler)
    return this.consumeBatches(name, ([event]) => handler(event!), { ...options, batchSize: 1 })
  }

  /**
   * Like {@link consume}, but passes up to `batchSize` events at a time, and saves the progress once for each batch.
   * It does not wait for a batch to fill. A crash can repeat the events of one batch.
   * @throws SKERRY_OPTION_INVALID
   * @example
   * server.events.consumeBatches('archive', (events) => insertAll(events), { batchSize: 1000 })
   */
  consumeBatches(
    name: string,
    handler: BatchHandler,
    options: ConsumeBatchesOptions = {},
  ): Consumer {
    this.#readerFor('consume')
    this.#checkHandler(handler)
    refuseMistake(unknownOptionMistake('consumer', options, [...CONSUME_OPTIONS, 'batchSize']))
    const resolved = this.#withKeyBounds(options)
    checkDelivery(resolved)
    if (resolved.worker && !this.#options.transport?.progress)
      throw skerryError('OPTION_INVALID', 'worker', 'given', "the transport has no 'progress'")
    const consumer = this.#consumers.begin(name, handler, resolved)
    if (resolved.worker) this.emit('consumerShared', name)
    return consumer
  }

  /** Starts one of the consumers of a node's option `consumers`. Not a public API. */
  consumeByUrl(name: string, options: UrlOptions): void {
    this.#consumers.beginWithUrl(name, options)
    if (options.worker) this.emit('consumerShared', name)
  }

  /** Serves `skerry events reset`. Not a public API. */
  resetUrlConsumer(name: string, from: unknown): Promise<{ run: number; from: string }> {
    return this.#consumers.withUrl(name).reset(from)
  }

  /** Serves the commands for dead letters. Not a public API. */
  deadLetterQueue(name: string): DeadLetterQueue {
    return this.#consumers.deadLettersOf(name)
  }

  /** Serves a call that a peer has sent by its transport's `progress`. */
  async answerProgress(call: ProgressCall): Promise<ProgressReply> {
    if (this.#state === 'closed') throw skerryError('EVENTS_CLOSED')
    return this.#consumers.progress.answer(call)
  }

  #checkHandler(handler: unknown): void {
    if (typeof handler !== 'function')
      refuseMistake(
        'a consumer without a function handles no event; pass the name, the function, and then the options',
      )
  }

  /**
   * Deletes the progress of a stopped consumer from this node, or that of a shared one from all members. Resolves to
   * false if there was none.
   * @throws SKERRY_EVENTS_CONSUMER_NOT_FORGOTTEN if a member runs the shared consumer, or does not answer
   * @throws SKERRY_OPTION_INVALID if the consumer is running
   * @example
   * await server.events.forgetConsumer('billing')
   */
  forgetConsumer(name: string): Promise<boolean> {
    return this.#consumers.forget(name)
  }

  /**
   * Stops all consumers, as the first step of a shutdown. Their handlers can still put and read events.
   * @returns the names of the consumers that have not ended within `timeoutMs`
   */
  endConsumers(timeoutMs: number): Promise<string[]> {
    return this.#consumers.closeWithin(timeoutMs)
  }

  /** Settles with `shutdown`. If a handler awaits the result, {@link endConsumers} does not wait for that handler. */
  awaitShutdown(shutdown: Promise<void>): Promise<void> {
    return this.#consumers.awaitShutdown(shutdown)
  }

  /** Lists the consumers whose progress is on this node, whether they run or not. */
  consumerNames(): Promise<string[]> {
    return this.#consumers.progress.names()
  }

  /** Like {@link consumerNames}, but without the shared consumers whose progress enough other members have. */
  unreplicatedConsumerNames(): Promise<string[]> {
    return this.#consumers.progress.unreplicatedNames()
  }

  /**
   * Scans the replicas on all nodes, and creates the missing ones.
   * @throws SKERRY_EVENTS_WRITE_ONLY if the storage or transport can't be read
   */
  async repair(options: RepairOptions = {}): Promise<RepairReport> {
    await this.#opening
    refuseMistake(unknownOptionMistake('repair', options, REPAIR_OPTIONS))
    return this.#antiEntropy.repair(this.#withKeyBounds(options))
  }

  /**
   * Hands this node's events and hints to its peers, and verifies that they have them. From its start the node accepts
   * no puts or replicas, also after a restart. Once it resolves, remove the node from its peers. After a failure or a
   * restart, call it again. It moves no jobs: on a member of a cluster, run `skerry cluster decommission` instead.
   * @throws SKERRY_EVENTS_DECOMMISSION_REFUSED if fewer than `replicationFactor` peers would stay, or one is down
   * @throws SKERRY_EVENTS_DECOMMISSION_INCOMPLETE if some events could not be handed over
   */
  async decommission(options: DecommissionOptions = {}): Promise<DecommissionReport> {
    return (await this.#openDecommission()).run(options)
  }

  /** Ends a decommission, so that this node accepts puts and replicas again. */
  async cancelDecommission(): Promise<void> {
    await (await this.#openDecommission()).cancel()
  }

  /** Counts the events that depend on this node's disk. */
  async audit(): Promise<ReplicaAudit> {
    await this.#opening
    return this.#antiEntropy.audit()
  }

  /** The under-replicated events, in key order. */
  async *underReplicated(): AsyncGenerator<UnderReplicated, void> {
    await this.#opening
    let page = await this.#antiEntropy.underReplicated.page(undefined, this.#options.pageRows)
    while (page.length > 0) {
      yield* page
      page = await this.#antiEntropy.underReplicated.page(page.at(-1)?.key, this.#options.pageRows)
    }
  }

  get puts(): ReadonlyMap<CommitLevel, PutCounts> {
    return this.#puts.counts
  }

  /** The consumers that run on this node. */
  get consumers(): readonly ConsumerStatus[] {
    return this.#consumers.status
  }

  /** The consumers that have saved progress on this node, but don't run. */
  get stoppedConsumers(): readonly ConsumerStatus[] {
    return this.#consumers.progress.stopped.status
  }

  status(): CoordinatorStatus {
    const { refilling: refillingPeers, leaving: leavingPeers, unchecked } = this.#conditions
    const [consumers, peerConsumers] = [this.consumers, this.#conditions.consumers('consumers')]
    const stoppedConsumers = [
      ...this.stoppedConsumers.map((one) => ({ ...one, node: this.#local.id })),
      ...this.#conditions.consumers('stoppedConsumers'),
    ]
    const isRestoring =
      this.#antiEntropy.isRestoring || (this.#antiEntropy.isFilling && !this.#store?.isRefilling)
    const { maxUnderReplicated, replicationFactor } = this.#options
    const missingMembers = this.#peers.isComplete ? replicationFactor - 1 - this.#peers.size : 0
    const underReplicated = this.#antiEntropy.underReplicated.size
    return {
      peers: this.#peers.size,
      ...(!this.#peers.isComplete && { awaitsMembers: true }),
      ...(this.#store?.isRefilling && { refilling: true }),
      ...(refillingPeers.length > 0 && { refillingPeers }),
      ...(unchecked.length > 0 && { uncheckedPeers: unchecked }),
      ...(isRestoring && { restoring: true }),
      ...(this.#store?.isLeaving && { leaving: true }),
      ...(leavingPeers.length > 0 && { leavingPeers }),
      inFlight: this.#puts.size,
      hints: this.#antiEntropy.hints.total,
      underReplicated,
      ...(underReplicated > 0 && maxUnderReplicated < Infinity && { maxUnderReplicated }),
      ...(underReplicated > 0 && missingMembers > 0 && { missingMembers }),
      puts: this.#puts.total,
      repair: this.#antiEntropy.repaired,
      handedOff: this.#handedOff,
      conflicts: this.#conflicts,
      errors: this.#errors,
      log: this.#retention?.status,
      ...(consumers.length > 0 && { consumers }),
      ...(peerConsumers.length > 0 && { peerConsumers }),
      ...(stoppedConsumers.length > 0 && { stoppedConsumers }),
    }
  }

  /** Resolves once no put or background task is in progress. */
  async settled(): Promise<void> {
    await this.#opening
    while (this.#puts.size > 0 || this.#antiEntropy.isBusy) {
      await this.#puts.settled()
      await this.#antiEntropy.settled()
    }
  }

  /** Refuses new puts, waits for puts in flight, and stops. Pending repair work resumes after a restart. */
  async close(): Promise<void> {
    this.#state = 'closed'
    await this.#consumers.close()
    this.#antiEntropy.close()
    this.#retention?.close()
    this.#conditions.close()
    await this.#decommission?.settled()
    await this.settled()
    this.#puts.close()
  }

  #put(request: PutRequest): void {
    if (this.#state === 'closed') throw skerryError('EVENTS_CLOSED')
    if (this.#state === 'open') this.#puts.begin(request)
    else this.#opening.then(() => this.#put(request)).catch(request.reject)
  }

  async *#scan(options: ScanOptions, poll?: Poll, rows?: number) {
    await this.#opening
    yield* this.#readerFor('scan').scan(options, poll, rows)
  }

  /** Converts times in a range into keys. A storage other than an event log may have keys of any form. */
  #withKeyBounds<Range extends Pick<ScanOptions, 'from' | 'to'>>(range: Range): Range {
    if (!this.#store || !isDroppingStore(this.#store)) return range
    return { ...range, from: keyBound('from', range.from), to: keyBound('to', range.to) }
  }

  async #openDecommission(): Promise<Decommission> {
    await this.#opening
    if (this.#state === 'closed') throw skerryError('EVENTS_CLOSED')
    if (!this.#decommission) throw skerryError('EVENTS_WRITE_ONLY', 'decommission')
    return this.#decommission
  }

  #retentionOf(storage: EventStorage | ReplicaStore, nodes: Nodes | undefined) {
    if (!isDroppingStore(storage)) {
      if (this.#options.retentionMs === undefined) return undefined
      throw skerryError('OPTION_INVALID', 'retention', typeof storage, 'it needs an event log')
    }
    return new Retention({
      ...{ options: this.#options, store: storage, nodes, peers: this.#peers },
      firstKey: async (from, to) => {
        if (!nodes) return (await storage.rangeReplicas({ from, below: to, limit: 1 })).rows[0]?.[0]
        for await (const [first] of this.#readerFor('beforeDrop').scan({ from, to })) {
          if (first) return first.key
        }
        return undefined
      },
      expiring: async (below) => {
        if (!nodes) return
        const keys = (from: string) => nodes.remainingKeys(from, below)
        const endOf = (key: string) => storage.intervalOf(key).below
        // A failure must not hold up the drop, which may be what frees a full disk.
        await this.#consumers.progress
          .countUnread({ below, keys, endOf })
          .catch((error: unknown) => this.#failed(error))
      },
      dropped: async (start) => {
        await this.#antiEntropy.forgetBefore(start)
        await this.#consumers.noticeExpired()
      },
      runInBackground: (work) => this.#antiEntropy.runInBackground(work),
      isClosed: () => this.#state === 'closed',
    })
  }

  #isDropped(key: string): boolean {
    return this.#retention !== undefined && key < this.#retention.start
  }

  #readerFor(what: string): Reader {
    if (!this.#reader) throw skerryError('EVENTS_WRITE_ONLY', what)
    return this.#reader
  }

  #peerReturned(id: string): void {
    const placed = this.#peers.get(id) as PlacedPeer
    this.#puts.join(placed)
    this.#conditions.returned(id)
    this.#antiEntropy.runInBackground(async () => {
      await this.#opening
      this.#antiEntropy.peerReturned(id)
      this.#retention?.check()
    })
  }

  #reportConflict(key: string, nodes: readonly string[]): void {
    this.#conflicts++
    this.emit('conflict', key, nodes)
  }

  #failed(error: unknown): void {
    this.#errors++
    this.emit('error', error)
  }
}
