import { type Entry, timestampOf } from '../../core/entry.ts'
import { NS_PER_MS, wallMs } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { untilDone } from '../../core/once.ts'
import { matches, pathFault } from '../../core/path.ts'
import { APP_PATH, type Applied } from '../../core/rollout.ts'
import { serial } from '../../core/serial.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { Commit, SequencedEntry } from '../../store/store.ts'
import type { Fleet } from '../../sync/fleet/fleet.ts'
import type { SyncContext } from '../../sync/link/context.ts'
import type { SyncExtension } from '../../sync/link/extension.ts'
import type { Link } from '../../sync/link/link.ts'
import { FOLLOWS, type FeatureMessage } from '../../sync/protocol/messages.ts'
import type { Sync } from '../../sync/sync.ts'
import {
  MAX_RECEIPTS,
  readReceipts,
  type Receipt,
  receiptTuples,
  type SettingVersion,
} from './receipt-codec.ts'
import { Probes } from './probes.ts'
import { amended, assertApplied, stateOf, versionOf } from './receipt.ts'
import { Receipts } from './receipts.ts'
import { type Rollout, type RolloutNode, trialPath } from './rollout.ts'
import { Trials } from './trials.ts'

/** For this long after a setting changes, rollout status checks may ping peers without a rate limit. */
const FRESH_VERSION_NS = 3_600_000n * NS_PER_MS

/**
 * Tracks which version of a setting each node has applied. Each node reports directly to its leader and to peers of
 * equal rank. Reports are not forwarded.
 */
export class Rollouts implements SyncExtension {
  readonly #context: SyncContext
  readonly #fleet: Fleet
  readonly #receipts: Receipts
  readonly #trials: Trials
  readonly #probes: Probes
  readonly #inTurn = serial()
  readonly #listInTurn = serial()
  readonly #readInTurn = serial()
  #nextListing: Promise<Rollout[]> | undefined

  constructor({ context, fleet }: Sync) {
    this.#context = context
    this.#fleet = fleet
    this.#receipts = new Receipts(context.store)
    this.#trials = new Trials(context, this.#receipts)
    this.#probes = new Probes(context.env)
  }

  readonly #load = untilDone(async () => {
    const { known, store } = this.#context
    await this.#context.metadata.load()
    await this.#receipts.load((id) => id === store.nodeId || known.get(id)?.forgotten === false)
    await this.#trials.load()
  })

  /**
   * Saves a local program's report on a setting, and sends it to the peers.
   * @throws SKERRY_NOT_FOUND, SKERRY_REQUEST_INVALID
   */
  async report(path: string, report: Applied): Promise<void> {
    assertApplied(report)
    await this.#enqueue(async () => {
      const { env } = this.#context
      const setting = await this.#setting(path)
      await this.#amend(path, versionOf(setting, env.hash, report.version), report)
    })
  }

  /** Reports the version of the web app that this node serves; undefined if it serves none. */
  reportApp(name: string | undefined): Promise<void> {
    return this.#enqueue(() =>
      name === undefined
        ? this.#publish(this.#ownExcept(APP_PATH))
        : this.#amend(APP_PATH, { id: name, name }, {}),
    )
  }

  /**
   * Tells a newly connected peer which settings this node has applied or refused. Sends even an empty list, so that the
   * peer discards stale reports after this node has lost its disk.
   */
  async opened(link: Link): Promise<void> {
    await this.#load()
    this.#sendReceipts(link)
  }

  receive(link: Link, message: FeatureMessage): Promise<void> {
    if (message.kind !== 'receipts') return Promise.resolve()
    const receipts = readReceipts(message.receipts)
    return this.#enqueue(() => this.#receipts.replace(link.peer!.nodeId, sharedBy(link, receipts)))
  }

  /**
   * Starts a canary release of new data for a setting. The named nodes get it first, and all others once those have
   * applied it.
   * @throws SKERRY_NOT_FOUND, SKERRY_REQUEST_INVALID
   */
  beginTrial(path: string, data: string, nodes: readonly string[]): Promise<void> {
    return this.#enqueue(async () => {
      const setting = await this.#setting(path)
      if (nodes.length === 0) throw skerryError('REQUEST_INVALID', 'a trial needs a node')
      for (const node of nodes) {
        const own = trialPath(path, node)
        if (pathFault(own) === undefined && this.#peersOf(own).includes(node)) continue
        throw skerryError(
          'REQUEST_INVALID',
          `no known node '${node}' shares the path of its trial, '${own}'`,
        )
      }
      await this.#trials.begin(setting, data, [...new Set(nodes)])
    })
  }

  /** Ends a running canary release at once if this commit changes or deletes its setting. */
  noteCommit({ changes, deleted = [] }: Commit): Promise<void> | undefined {
    if (!this.#trials.isAnyRunning) return undefined
    const isTried = (path: string) => this.#trials.of(path)?.state === 'running'
    if (deleted.length === 0 && !changes.some(({ entry }) => isTried(entry.path))) return undefined
    return this.#enqueue(() => Promise.resolve())
  }

  /** Cancels the trials on a node that has been forgotten. */
  forgot(): Promise<void> {
    return this.#enqueue(() => Promise.resolve())
  }

  cancelTrial(path: string): Promise<void> {
    return this.#enqueue(() => this.#trials.takeBack(path, 'it was cancelled'))
  }

  /** Lists the rollout progress of every reported setting. First pings quiet peers, which takes up to 4 s. */
  async all(): Promise<Rollout[]> {
    await this.#load()
    await this.#probe(this.#reportedPaths)
    return this.lastKnown()
  }

  /**
   * Lists the rollout state of all settings from stored reports, without pinging peers first. The result may be stale:
   * the loss of a metered connection can go unnoticed for minutes.
   */
  lastKnown(): Promise<Rollout[]> {
    // Share the next listing between all callers that wait for it. It reads each setting, which may be large.
    return (this.#nextListing ??= this.#listInTurn(async () => {
      this.#nextListing = undefined
      await this.#load()
      const all: Rollout[] = []
      await new TimeSlice(this.#context.env).each(this.#reportedPaths, async (path) => {
        all.push(await this.#rollout(path))
      })
      return all.filter(({ path, version }) => version !== undefined || path === APP_PATH)
    }))
  }

  /** Reports which nodes have applied the setting at `path`. Pings silent peers first, which takes up to 4 s. */
  async of(path: string): Promise<Rollout> {
    await this.#load()
    await this.#probe([path])
    // Run one call at a time, since each call holds its setting in memory.
    return this.#readInTurn(() => this.#rollout(path))
  }

  /**
   * The paths of up to 100 settings that any node has reported on. Leaves out the temporary entries of canary releases.
   */
  get #reportedPaths(): string[] {
    const isOfTrial = (path: string) =>
      path.includes('@') && this.#trials.of(path.slice(0, path.lastIndexOf('@')))
    const paths = [...this.#receipts.paths].filter((path) => !isOfTrial(path))
    return paths.sort().slice(0, MAX_RECEIPTS)
  }

  /** Pings the connected peers that replicate any of the settings at `paths`, to check that they still respond. */
  async #probe(paths: readonly string[]): Promise<void> {
    const { store, admitted, env } = this.#context
    const isUrgentByPeer = new Map<string, boolean>()
    await new TimeSlice(env).each(paths, async (path) => {
      const entry = await store.read(path)
      if (entry === undefined && path !== APP_PATH) return
      const isFresh = entry !== undefined && store.time() - timestampOf(entry) < FRESH_VERSION_NS
      for (const peer of this.#peersOf(path)) {
        if (isFresh || !isUrgentByPeer.has(peer)) isUrgentByPeer.set(peer, isFresh)
      }
    })
    const probes = [...isUrgentByPeer].flatMap(([peer, isUrgent]) => {
      const link = admitted.get(peer)
      return link === undefined ? [] : this.#probes.probe(link, isUrgent)
    })
    await Promise.all(probes)
  }

  async #rollout(path: string): Promise<Rollout> {
    const { store, env } = this.#context
    const placed = await store.placed(path)
    const entry = placed?.entry
    const stored = entry?.data ? versionOf(entry, env.hash) : undefined
    const own = this.#receipts.find(store.nodeId, path)
    const version = path === APP_PATH ? own?.applied : stored
    const ids = [...(own ? [store.nodeId] : []), ...this.#peersOf(path).sort()]
    const nodes = ids.map((id) => this.#nodeOf(id, this.#receipts.find(id, path), version, placed))
    return { path, version: version?.name, nodes, trial: this.#trials.of(path) }
  }

  #nodeOf(
    node: string,
    receipt?: Receipt,
    version?: SettingVersion,
    placed?: SequencedEntry,
  ): RolloutNode {
    const { store, admitted } = this.#context
    const silentSinceMs = this.#fleet.silentSinceMs(node)
    const linked = node === store.nodeId || (admitted.has(node) && silentSinceMs === undefined)
    const reported = version && stateOf(receipt, version.id)
    return {
      node,
      state: reported ?? (placed && this.#hasReceived(node, placed) ? 'received' : 'waiting'),
      version: receipt?.applied?.name,
      sinceMs: receipt?.applied?.sinceMs,
      error: reported === 'refused' ? receipt?.refused?.error : undefined,
      linked,
      awaySinceMs: linked ? undefined : (silentSinceMs ?? this.#fleet.endedMs(node)),
    }
  }

  #hasReceived(node: string, { entry, seq, from }: SequencedEntry): boolean {
    const { store, known } = this.#context
    if (node === store.nodeId || node === from) return true
    return this.#fleet.positions
      .of(known.get(node)!)
      .some(({ key, position }) => position >= seq && matches(key, entry.path))
  }

  /**
   * Lists the peers that replicate `path`, except this node's leader. For the special path `APP_PATH`, lists the peers
   * that serve a web app.
   */
  #peersOf(path: string): string[] {
    const { known, admitted } = this.#context
    return known.all
      .filter(({ nodeId, forgotten, keys }) => {
        if (forgotten || admitted.get(nodeId)?.leads) return false
        if (path === APP_PATH) return this.#receipts.find(nodeId, path) !== undefined
        return keys.some((key) => matches(key, path))
      })
      .map(({ nodeId }) => nodeId)
  }

  async #setting(path: string): Promise<Entry> {
    const entry = await this.#context.store.read(path)
    if (entry === undefined) throw skerryError('NOT_FOUND', path)
    return entry
  }

  async #amend(path: string, version: SettingVersion, report: Applied): Promise<void> {
    const { store, env } = this.#context
    const before = this.#receipts.find(store.nodeId, path)
    const after = amended(before ?? { path }, version, report, wallMs(env))
    if (JSON.stringify(after) === JSON.stringify(before)) return
    const others: Receipt[] = []
    await new TimeSlice(env).each(this.#ownExcept(path), async (other) => {
      if (other.path === APP_PATH || (await store.read(other.path))) others.push(other)
    })
    if (others.length >= MAX_RECEIPTS) {
      throw skerryError(
        'REQUEST_INVALID',
        `a node reports on at most ${MAX_RECEIPTS} entries; let one stand for many`,
      )
    }
    await this.#publish([...others, after])
  }

  #ownExcept(path: string): Receipt[] {
    return this.#receipts.of(this.#context.store.nodeId).filter((one) => one.path !== path)
  }

  async #publish(receipts: readonly Receipt[]): Promise<void> {
    const { store, admitted } = this.#context
    if (!(await this.#receipts.replace(store.nodeId, receipts))) return
    for (const link of admitted.values()) this.#sendReceipts(link)
  }

  #sendReceipts(link: Link): void {
    if (!link.open || link.peer!.features.includes(FOLLOWS)) return
    const receipts = sharedBy(link, this.#receipts.of(this.#context.store.nodeId))
    link.wire.send({ kind: 'receipts', receipts: receiptTuples(receipts) })
  }

  /** Runs changes one at a time. After each, checks whether a trial (a canary release) has passed or failed. */
  #enqueue(change: () => Promise<unknown>): Promise<void> {
    return this.#inTurn(async () => {
      await this.#load()
      await change()
      await this.#trials.judge()
    })
  }
}

function sharedBy({ session }: Link, receipts: readonly Receipt[]): Receipt[] {
  return receipts.filter(
    ({ path }) => path === APP_PATH || session?.keys.some((key) => matches(key, path)),
  )
}
