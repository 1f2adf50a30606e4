import { skerryError } from '../../core/errors.ts'
import { under } from '../log/records.ts'
import type { ProgressCall, ProgressReply } from '../peers/progress-call.ts'
import type { DeadLetterQueue } from './dead-letter-queue.ts'
import type { ConsumerHost } from './host.ts'
import { hasNotes, localNoteStore, Notes } from './notes.ts'
import { ProgressCopies } from './progress-copies.ts'
import type { ProgressCopy } from './progress-copy.ts'
import { Progress } from './progress.ts'
import { notesName, parseName, type RunId } from './runs.ts'
import { clearWaiting } from './sole-runner.ts'
import { StoppedConsumers } from './stopped.ts'
import {
  consumerNames,
  type Expiring,
  namesWithProgress,
  progressKeys,
  UnreadEvents,
} from './unread.ts'

/** The consumers that use the stored progress now. */
export interface ProgressUsers {
  /** Lists the stored names of the runs that are under way. */
  listRuns(): string[]
  hasUrl(name: string): boolean
  findQueue(name: string): DeadLetterQueue | undefined
}

/**
 * The progress of all consumers on this node's disk: opens it, answers other members about it, and deletes it.
 * A `stored` name is that of one progress: of a run of a consumer, or of its notes.
 */
export class StoredProgress {
  readonly stopped: StoppedConsumers
  readonly #host: ConsumerHost
  readonly #users: ProgressUsers
  readonly #copies: ProgressCopies
  readonly #unread = new Map<string, UnreadEvents>()
  readonly #forgetting = new Set<string>()
  /** The stored names that are in use without a worker. */
  readonly #unshared = new Set<string>()

  constructor(host: ConsumerHost, users: ProgressUsers) {
    this.#host = host
    this.#users = users
    const isShared = this.#isShared.bind(this)
    const merge = this.#merge.bind(this)
    this.stopped = new StoppedConsumers({ ...host, isShared, merge }, this.#isInUse.bind(this))
    this.#copies = new ProgressCopies({
      ...host,
      countHandled: (stored, keys) => this.#unread.get(stored)?.handledOnce(keys) ?? [],
    })
  }

  openShared(stored: string): ProgressCopy {
    return this.#copies.open(stored)
  }

  /** Other members can't change this progress until {@link release}. */
  openUnshared(stored: string): Progress {
    this.#reserve(stored)
    return new Progress(this.#host.records, stored)
  }

  openNotes(name: string, isShared: boolean): Notes {
    const stored = notesName(name)
    if (isShared) return new Notes(name, this.#copies.open(stored))
    this.#reserve(stored)
    return new Notes(name, localNoteStore(this.#host.records, stored))
  }

  /** Opens the notes of a consumer that does not run. Returns undefined if it has none. */
  findNotes(name: string): Notes | undefined {
    const { records } = this.#host
    const stored = notesName(name)
    if (!hasNotes(records, name) || this.#forgetting.has(stored)) return undefined
    const store = this.#copies.has(stored)
      ? this.#copies.open(stored)
      : localNoteStore(records, stored)
    return new Notes(name, store)
  }

  openUnread(stored: string, from?: string): UnreadEvents {
    const unread = this.#unread.get(stored) ?? new UnreadEvents(this.#host.records, stored, from)
    this.#unread.set(stored, unread)
    return unread
  }

  /** See {@link ProgressCopies.inherit}. */
  inherit(stored: string): Promise<void> {
    return this.#copies.inherit(stored)
  }

  release(stored: string): void {
    this.#unshared.delete(stored)
  }

  close(): void {
    this.#copies.closeAll()
  }

  async names(): Promise<string[]> {
    return [...new Set((await this.#listStored()).map((stored) => parseName(stored).name))]
  }

  /** Lists the consumers whose progress would be lost with this node. */
  async unreplicatedNames(): Promise<string[]> {
    const names: string[] = []
    for (const name of await this.names()) {
      const stored = await this.#listRunsAndNotes(name)
      // The notes come last, and before them the latest run.
      const needed = stored.slice(stored.includes(notesName(name)) ? -2 : -1)
      const areSafe = await Promise.all(needed.map((one) => this.#copies.isReplicated(one)))
      if (areSafe.includes(false)) names.push(name)
    }
    return names
  }

  /** Answers another member. The progress of an unshared consumer is neither changed while it runs, nor deleted. */
  async answer(call: ProgressCall): Promise<ProgressReply> {
    const { name: stored } = call
    if (this.#unshared.has(stored)) return { handled: [], runs: { isShared: false } }
    if (call.forget || this.#forgetting.has(stored)) this.assertUnused(stored)
    const hadCopy = this.#copies.has(stored)
    if (call.forget) {
      if (hadCopy) await this.#delete(stored, 'page')
      return { handled: [], copy: this.#copies.has(stored) ? 'partial' : undefined }
    }
    if (call.position && !hadCopy) await this.#copies.inherit(stored)
    const reply = await this.#copies.answer(call)
    if (!hadCopy && this.#isShared(stored) && !this.#isRunning(stored)) this.stopped.add(stored)
    if (call.add) this.#findQueueWithNotes(stored)?.countSoon()
    return reply
  }

  /** Deletes the notes last, since without them a consumer would begin its first run again. */
  async forget(name: string): Promise<boolean> {
    let hadProgress = await this.#delete(name, 'everywhere')
    for (const stored of await this.#listRunsAndNotes(name))
      if (stored !== name && (await this.#delete(stored, 'everywhere'))) hadProgress = true
    await clearWaiting(this.#host.records, name)
    return hadProgress
  }

  async forgetRunsBefore(name: string, run: RunId): Promise<void> {
    for (const stored of await this.#listRunsAndNotes(name)) {
      const isEarlier = (parseName(stored).run ?? run) < run
      // Another member may be deleting it just now. The next call deletes what is left.
      if (isEarlier && !this.#forgetting.has(stored)) await this.#delete(stored, 'everywhere')
    }
  }

  /** @throws SKERRY_OPTION_INVALID */
  assertUnused(stored: string): void {
    const invalid = (why: string) =>
      skerryError('OPTION_INVALID', 'name', parseName(stored).name, why)
    if (this.#isRunning(stored) || this.#findQueueWithNotes(stored))
      throw invalid('a consumer of this name runs already')
    if (this.#forgetting.has(stored)) throw invalid('its progress is being deleted')
  }

  /** Counts the unread events among those that are about to expire, also for consumers that don't run now. */
  async countUnread(expiring: Expiring): Promise<void> {
    for await (const stored of consumerNames(this.#host.records)) {
      const keys = (from: string) => this.#mergePages(stored, expiring.keys(from))
      await this.openUnread(stored).count({ ...expiring, keys })
    }
  }

  /** Keeps a member that was away from counting the events that others have handled. */
  async *#mergePages(stored: string, pages: AsyncIterable<readonly string[]>) {
    for await (const keys of pages) {
      await this.#merge(stored, keys)
      yield keys
    }
  }

  async #merge(stored: string, keys: readonly string[]): Promise<void> {
    if (this.#isShared(stored)) await this.#copies.open(stored).tryMerge(keys)
  }

  /**
   * Deletes this node's copy last, so that a failed call can be repeated.
   * @param scope `page` deletes one page of this node's handled keys, or else the rest of its copy
   */
  async #delete(stored: string, scope: 'page' | 'everywhere'): Promise<boolean> {
    this.assertUnused(stored)
    const { records } = this.#host
    const { handled, ...single } = progressKeys(stored)
    this.#forgetting.add(stored)
    this.#copies.close(stored)
    try {
      const hadProgress = (await namesWithProgress(records)).has(stored)
      const mayBeShared = scope === 'everywhere' && (!hadProgress || this.#copies.has(stored))
      const wasShared = mayBeShared && (await this.#copies.forgetOnPeers(stored))
      await this.openUnread(stored).delete()
      for await (const page of records.pages(under(handled))) {
        // A copy that lacks keys must not count towards a read quorum.
        const state = this.#copies.has(stored) ? [{ key: single.copy, value: 'partial' }] : []
        await records.write([...page.map(([key]) => ({ key })), ...state])
        if (scope === 'page') return true
      }
      await records.write(Object.values(single).map((key) => ({ key })))
      this.stopped.delete(stored)
      return hadProgress || wasShared
    } finally {
      this.#unread.delete(stored)
      this.#forgetting.delete(stored)
    }
  }

  #reserve(stored: string): void {
    this.#unshared.add(stored)
    this.#copies.close(stored)
  }

  async #listStored(): Promise<string[]> {
    const saved = await namesWithProgress(this.#host.records)
    return [...new Set([...this.#users.listRuns(), ...saved])]
  }

  /** Lists a consumer's runs on this node in order, and then its notes. */
  async #listRunsAndNotes(name: string): Promise<string[]> {
    const own = (await this.#listStored()).filter((stored) => parseName(stored).name === name)
    const runs = own.filter((stored) => stored !== notesName(name)).sort()
    return runs.length < own.length ? [...runs, notesName(name)] : runs
  }

  #findQueueWithNotes(stored: string): DeadLetterQueue | undefined {
    const { name, run } = parseName(stored)
    return run === undefined ? this.#users.findQueue(name) : undefined
  }

  #isRunning(stored: string): boolean {
    return this.#users.listRuns().includes(stored)
  }

  #isInUse(stored: string): boolean {
    const hasUrl = this.#users.hasUrl(parseName(stored).name)
    return hasUrl || this.#isRunning(stored) || this.#forgetting.has(stored)
  }

  #isShared(stored: string): boolean {
    return this.#copies.has(stored) && !this.#unshared.has(stored) && !this.#forgetting.has(stored)
  }
}
