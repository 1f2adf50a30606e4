import type { Entry } from '../core/entry.ts'
import { skerryError } from '../core/errors.ts'
import { assertPattern } from '../core/path.ts'
import type { Turns } from '../core/turns.ts'
import type { EntryStore } from '../store/entry-store.ts'
import {
  type CommitOptions,
  LoneCommitter,
  type Performed,
  type WriteOptions,
} from './writes/commitment.ts'
import { announcer } from './announcer.ts'
import { Live, type PatternSubscribers } from './live/live.ts'
import type { DeliveryItem, DeliveryResult } from './writes/client-write.ts'
import { deliver, receiptsOf, writtenPaths } from './writes/delivery.ts'
import type { StateOptions } from './options.ts'
import { queryOf, type Range } from './reads/range.ts'
import { storedEntry } from './rules/read-filter.ts'
import { Queries } from './reads/queries.ts'
import { Search } from './reads/search.ts'
import { type HistoryOptions, HistoryReader, type PathVersions } from './reads/history-reader.ts'
import { Evictor } from './retention/retention.ts'
import { type FilterDescription, Rules, type StateVerb } from './rules/rules.ts'
import type { Subscriber, Subscription } from './live/subscription.ts'
import { Versions } from './writes/version.ts'
import { reached, Writer } from './writes/writer.ts'
import { type PatchForm, Planner, type WriteRequest, type WriteResult } from './writes/writing.ts'

/** The most characters of one entry's data, by default. */
const DEFAULT_MAX_DATA_CHARACTERS = 10 * 1024 * 1024

export interface StateParts extends Pick<StateOptions, 'store' | 'env'> {
  readonly rules: Rules
  readonly versions: Versions
  readonly search: Search
  readonly history: HistoryReader
}

export type PatchOptions = WriteOptions & {
  /** The format of the patch. Default `merge`. */
  readonly form?: PatchForm
}

/**
 * JSON state by path: what REST and the sockets serve, for use in the same process.
 *
 * Data goes in and comes out as JSON text, the very characters that were written. Every write that
 * resolves is durable on this node.
 *
 * @example
 * const { path } = await state.push('users/*', '{"name":"Ada"}')
 * await state.set(path, '{"name":"Ada Lovelace"}')
 * const entry = await state.get(path) // entry.data is the text above
 * for (const { path, data } of await state.list('users/*')) …
 */
export class State extends Queries {
  /** Inner parts for built-in features; not meant for programs, and free to change. */
  readonly parts: StateParts
  readonly #store: EntryStore
  readonly #live: Live
  readonly #versions: Versions
  readonly #planner: Planner
  readonly #writer: Writer
  readonly #rules: Rules
  /** The store, or the check of unique members in front of it. */
  readonly #writable: Pick<EntryStore, 'write' | 'deliver'>
  readonly #evictors: readonly Evictor[]
  #unfollow: () => void = () => undefined

  /** @throws SKERRY_OPTION_INVALID, SKERRY_OPTION_UNKNOWN, SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED for bad filters */
  constructor(options: StateOptions) {
    const { store, env, maxDataCharacters = DEFAULT_MAX_DATA_CHARACTERS } = options
    const report = options.hookFailed ?? (() => undefined)
    const rules = new Rules(options.filters ?? {}, {
      ...{ env, isStatic: options.static ?? false, readOnly: options.readOnly ?? [], report },
    })
    const search = new Search(options, rules)
    super(store, rules, search)
    this.#store = store
    this.#rules = rules
    const uniqueness = options.indexes?.uniqueness
    this.#writable = uniqueness ?? store
    this.#versions = new Versions(env.hash)
    const parts = { store, env, uniqueness, versions: this.#versions, rules: this.#rules }
    this.#planner = new Planner({ ...parts, maxDataCharacters, merge: options.merge })
    this.parts = { ...parts, search, history: new HistoryReader(parts) }
    const { committer = new LoneCommitter(store) } = options
    this.#writer = new Writer({
      ...parts,
      store: this.#writable,
      planner: this.#planner,
      committer,
    })
    this.#live = new Live(options, this.#rules, search)
    this.#evictors = this.#rules.terms().map((term) => new Evictor(term, { store, env, report }))
    if (this.#rules.followsChanges || this.#evictors.length > 0) this.#follow(options)
  }

  /** The number of open live views. */
  get watched(): number {
    return this.#live.size
  }

  /** The number of times that a slow subscriber got a snapshot instead of patches. */
  get collapses(): number {
    return this.#live.collapses
  }

  /** Up to `limit` watched paths and globs, with their subscriber counts. */
  subscriptions(limit: number): PatternSubscribers[] {
    const found: PatternSubscribers[] = []
    for (const subscription of this.#live.subscriptions()) {
      if (found.length === limit) break
      found.push(subscription)
    }
    return found
  }

  /** The number of open subscriptions. */
  get subscribers(): number {
    return this.subscriptions(Infinity).reduce((sum, { subscribers }) => sum + subscribers, 0)
  }

  /** Describes the filters, most specific first. */
  filters(): FilterDescription[] {
    return this.#rules.describe()
  }

  /**
   * True unless the node is static and no filter opens the verb. For a glob, one filter must cover all of it. Reads
   * and writes check this themselves.
   */
  isOpen(pattern: string, verb: StateVerb): boolean {
    return this.#rules.isOpen(pattern, verb)
  }

  /** @throws SKERRY_ROUTE_CLOSED for what {@link State.isOpen} denies */
  assertOpen(pattern: string, verb: StateVerb): void {
    this.#rules.assertOpen(pattern, verb)
  }

  /**
   * Refuses raw access to data that a read filter may hide or change.
   * @throws SKERRY_ROUTE_CLOSED, SKERRY_NODE_UNPROVEN
   */
  assertUnfiltered(pattern: string): void {
    this.#rules.assertOpen(pattern, 'read')
    if (this.#rules.reader(pattern) !== undefined) throw skerryError('NODE_UNPROVEN', pattern)
  }

  /**
   * Applies the filters to the JSON text `data`, for writes that come with times of their own.
   * @throws SKERRY_ROUTE_CLOSED, SKERRY_FILTER_REFUSED, SKERRY_SCHEMA_VIOLATED
   */
  admitted(path: string, data: string, by?: WriteRequest['by']): string {
    this.#rules.assertOpen(path, 'write')
    return this.#rules.write(path, data, by)
  }

  /** @throws SKERRY_ROUTE_CLOSED, SKERRY_FILTER_REFUSED if a filter keeps the entry */
  assertDeletable(path: string, by?: WriteRequest['by']): void {
    this.#rules.assertOpen(path, 'delete')
    this.#rules.delete(path, by)
  }

  /** The version id of an entry, which is the same on every node. */
  versionOf(entry: Entry): string {
    return this.#versions.of(storedEntry(entry))
  }

  /** True if the entry has one of the versions; `*` matches any. */
  isVersion(entry: Entry, versions: string | readonly string[]): boolean {
    return this.#versions.names(versions, storedEntry(entry))
  }

  /**
   * Creates or overwrites the entry at `path` with the JSON text `data`.
   * @returns the entry as written
   * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED, SKERRY_JSON_INVALID, SKERRY_DATA_TOO_LARGE
   * @throws SKERRY_PRECONDITION_FAILED, SKERRY_WRITE_FAILED
   * @throws SKERRY_COMMIT_INVALID, SKERRY_COMMITS_TOO_MANY; CommitError if it missed its commit level
   * @example
   * await state.set('users/42', '{}', { ifNoneMatch: '*' }) // only if nothing is there yet
   * await state.set('users/42', '{}', { commit: 'QUORUM' }) // once more than half of the nodes have it
   */
  async set(path: string, data: string, options: WriteOptions = {}): Promise<Entry> {
    const [condition, commit] = split(options)
    return this.#entry({ ...condition, op: 'set', path, data }, commit)
  }

  /**
   * Creates an entry with the JSON text `data` under a fresh index in place of the glob's `*`. Indexes
   * are letters and digits, sort by time of creation, and are unique across nodes.
   * @param glob ends in `*`, such as `users/*`
   * @returns the entry as written
   * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED, SKERRY_JSON_INVALID, SKERRY_DATA_TOO_LARGE, SKERRY_WRITE_FAILED
   */
  async push(glob: string, data: string, options: CommitOptions = {}): Promise<Entry> {
    return this.#entry({ op: 'push', path: glob, data }, options)
  }

  /**
   * Changes the data at `path` by a patch, in one atomic step: patches of different members made at once all
   * land. Untouched numbers keep their exact digits.
   * @param patch JSON text
   * @returns the entry as written
   * @throws SKERRY_NOT_FOUND, SKERRY_PATCH_INVALID, SKERRY_PATCH_TEST_FAILED, SKERRY_DATA_TOO_LARGE
   * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED, SKERRY_JSON_INVALID, SKERRY_PRECONDITION_FAILED, SKERRY_WRITE_FAILED
   * @example
   * await state.patch('users/42', '{"name":"Ada"}')
   * await state.patch('users/42', '[{"op":"remove","path":"/phone"}]', { form: 'json-patch' })
   */
  async patch(path: string, patch: string, options: PatchOptions = {}): Promise<Entry> {
    const [condition, commit] = split(options)
    return this.#entry({ ...condition, op: 'patch', path, data: patch }, commit)
  }

  /**
   * Deletes the entry at a path, or all that a glob matches in one atomic step. An entry created while
   * the delete is under way may stay. With a commit level, all deletes must reach it.
   * @param options conditions are for a path, not for a glob
   * @returns how many were deleted
   * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED, SKERRY_CONDITION_INVALID, SKERRY_PRECONDITION_FAILED, SKERRY_WRITE_FAILED
   */
  async delete(pattern: string, options: WriteOptions = {}): Promise<number> {
    const [condition, commit] = split(options)
    const result = await this.#write({ ...condition, op: 'delete', path: pattern }, commit)
    return 'deleted' in result ? result.deleted : 0
  }

  /**
   * Does several writes in one atomic step on this node: all of them, or none if one is refused. Each sees what
   * those before it did; a delete by glob takes what was there when the batch began.
   * @param requests at most 1,000
   * @returns the result of each, in order
   * @throws BatchError, with the code of the refused write, and its index in `item`
   * @throws SKERRY_BATCH_TOO_LARGE, SKERRY_WRITE_FAILED
   * @example
   * await state.batch([
   *   { op: 'patch', path: 'stock/7', data: '{"left":3}', ifMatch: version },
   *   { op: 'push', path: 'orders/*', data: '{"item":7}' },
   * ])
   */
  async batch(
    requests: readonly WriteRequest[],
    options: CommitOptions = {},
  ): Promise<WriteResult[]> {
    return reached(await this.performAll(requests, options))
  }

  /**
   * Performs one write, and resolves once it is durable locally. The commit level can be awaited separately.
   * @param turns slices the work of a large write; later writes may then overtake it
   */
  perform(
    request: WriteRequest,
    options: CommitOptions = {},
    turns?: Turns,
  ): Promise<Performed<WriteResult>> {
    return this.#writer.perform(request, options, turns)
  }

  /** The approximate cost of a write in characters; a patch rewrites the whole entry. */
  weightOf(request: WriteRequest): number {
    return this.#planner.weightOf(request)
  }

  /** Does several writes as {@link State.batch} does, and resolves once they are durable on this node. */
  performAll(
    requests: readonly WriteRequest[],
    options: CommitOptions = {},
    turns?: Turns,
  ): Promise<Performed<WriteResult[]>> {
    return this.#writer.performAll(requests, options, turns)
  }

  /**
   * Applies writes that a client stamped itself, possibly offline. The newest version of a path wins, and a repeated
   * delivery changes nothing.
   * @param client the client's id, 32 hex digits
   * @param writes ordered by their stamps, which must also grow across deliveries
   * @returns the outcome or error of each write, in order; a refused one does not block the others
   * @throws SKERRY_REQUEST_INVALID for an invalid id or stamps; SKERRY_WRITE_FAILED
   */
  async deliver(
    client: string,
    writes: readonly DeliveryItem[],
    turns = this.#planner.turns(),
  ): Promise<DeliveryResult[]> {
    const results = await deliver(this.#writable, this.#planner, { client, turns }, writes)
    for (const path of writtenPaths(writes, results)) this.#rules.afterWrite(path)
    return results
  }

  /** The receipts for the additions among delivered items, as JSON: the client sends them with its next ones. */
  receipts(client: string, items: readonly DeliveryItem[]): Promise<string> {
    return receiptsOf(this.#store, client, items)
  }

  /**
   * Watches a path or glob: a snapshot first, then a frame for every change, as subscribers over WebSocket get
   * them. Each frame carries a version; hex digits, growing.
   * @param version the last version seen, if the subscriber was here before: no snapshot comes if it is still the newest
   * @param range a part of a glob's list, as for {@link State.list}
   * @returns the subscription, to close it
   * @throws SKERRY_PATH_INVALID
   * @example
   * const subscription = state.watch('users/*', {
   *   frame: ({ text }) => console.log(text),
   *   bufferedBytes: 0,
   *   ended: (reason) => console.log(reason),
   * })
   */
  watch(
    pattern: string,
    subscriber: Subscriber,
    version?: string,
    range: Range = {},
  ): Subscription {
    assertPattern(pattern)
    this.#rules.assertOpen(pattern, 'read')
    return this.#live.watch(pattern, subscriber, version, queryOf(range))
  }

  /**
   * A page of the current and earlier versions of a path, newest first; see the option `history`. Read filters apply
   * to each version, and a hidden path has no history.
   * @throws SKERRY_PATH_INVALID, SKERRY_RANGE_INVALID, SKERRY_ROUTE_CLOSED, SKERRY_FILTER_REFUSED
   * @throws SKERRY_HISTORY_UNAVAILABLE if the store keeps none
   */
  history(path: string, options: HistoryOptions = {}): Promise<PathVersions> {
    return this.parts.history.read(path, options)
  }

  /**
   * Writes the data of an earlier version again, as {@link State.set} does: filters, schema and conditions apply.
   * @throws SKERRY_VERSION_UNKNOWN if it is not kept, or not shown; SKERRY_VERSION_DELETED if it deleted the path
   * @throws what {@link State.history} and {@link State.set} throw
   */
  async restore(path: string, version: string, options: WriteOptions = {}): Promise<Entry> {
    return this.set(path, await this.versionData(path, version), options)
  }

  /**
   * The stored JSON text of a version, as {@link State.restore} writes it.
   * @throws SKERRY_VERSION_UNKNOWN, SKERRY_VERSION_DELETED, and what {@link State.history} throws
   */
  versionData(path: string, version: string): Promise<string> {
    return this.parts.history.dataOf(path, version)
  }

  /**
   * Deletes the earlier versions of a path or glob; current versions stay.
   * @returns how many paths had a history
   * @throws SKERRY_PATH_INVALID, SKERRY_HISTORY_UNAVAILABLE, SKERRY_WRITE_FAILED
   */
  clearHistory(pattern: string): Promise<number> {
    return this.parts.history.clear(pattern)
  }

  /** Ends subscriptions and evictions. Reads and writes work until the store closes. */
  close(): void {
    this.#unfollow()
    for (const evictor of this.#evictors) evictor.close()
    this.#live.close()
  }

  async #entry(request: WriteRequest, options: CommitOptions): Promise<Entry> {
    return ((await this.#write(request, options)) as { entry: Entry }).entry
  }

  async #write(request: WriteRequest, options: CommitOptions): Promise<WriteResult> {
    return reached(await this.perform(request, options))
  }

  #follow({ store, env }: StateOptions): void {
    const announce = this.#rules.followsChanges ? announcer(this.#rules, env) : undefined
    this.#unfollow = store.watch(({ changes }) => {
      announce?.(changes)
      for (const evictor of this.#evictors) {
        for (const change of changes) if (change.before !== change.after) evictor.changed(change)
      }
    })
  }
}

/** Separates the commit options from the rest. */
function split<T extends WriteOptions>({
  commit,
  commitTimeoutMs,
  from,
  ...condition
}: T): [Omit<T, keyof CommitOptions>, CommitOptions] {
  return [condition, { commit, commitTimeoutMs, from }]
}
