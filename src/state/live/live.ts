import { type Entry, sizeOf } from '../../core/entry.ts'
import type { CancelTimer, Env } from '../../core/env.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { intersect, isGlob, matches } from '../../core/path.ts'
import { atOnce, type Steps, Turns } from '../../core/turns.ts'
import type { Query } from '../../core/query/query.ts'
import { invalidRange } from '../../core/query/words.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Commit, Listing } from '../../store/store.ts'
import { type Contents, EntryContents, lengthOf, ListContents } from './contents.ts'
import { FilteredContents } from './filtered.ts'
import { Timeline } from '../reads/timeline.ts'
import type { Rules } from '../rules/rules.ts'
import { type EndReason, type Subscriber, Subscription } from './subscription.ts'
import { View } from './view.ts'
import type { StateOptions } from '../options.ts'
import { listName } from '../reads/range.ts'
import { caughtUp, type Search } from '../reads/search.ts'
import { Backlog, stepOf } from './backlog.ts'
import { Router } from './router.ts'
import { WindowDrained } from './window.ts'
import { wholeWindow, WindowReader } from './window-reader.ts'

/** The time for which an unwatched view is kept, in case its subscriber reconnects. */
const LINGER_MS = 30_000

/** The most unwatched views kept; the oldest is evicted first. */
const MAX_LINGERING = 64

/** The minimum number of spare entries that a view holds beyond its limit. */
const RESERVE = 32

/** The highest limit of a view, whose entries are sorted in one go. */
const MAX_LIMIT = 10_000

/** The backlog of changes, in characters, at which query views are reloaded instead. */
const MAX_BACKLOG = 8 * 1024 * 1024

/** The number of subscribers of a path or glob. */
export interface PatternSubscribers {
  readonly pattern: string
  readonly subscribers: number
}

interface Listed extends Listing {
  /** The sum of {@link lengthOf} over all entries. */
  readonly characters: number
}

/** The live views of a store: one for each watched pattern and query. */
export class Live {
  readonly #store: EntryStore
  readonly #env: Env
  readonly #rules: Rules
  readonly #maxCharacters: number
  readonly #byPath = new Map<string, View>()
  readonly #byGlob = new Map<string, View>()
  /** The views with a query or a read filter. They get their commits through the backlog. */
  readonly #byQuery = new Map<string, View>()
  /** Commits queued for query views; one change may affect thousands of views. */
  readonly #backlog: Backlog
  readonly #router = new Router()
  readonly #windows: WindowReader
  readonly #lingering = new Map<View, CancelTimer>()
  readonly #unwatch: () => void
  readonly #versionSuffix: string
  /** True while commits are skipped, because all query views will be reloaded. */
  #isOverrun = false
  #lastVersion = 0n
  #collapses = 0

  constructor(
    { store, env, maxWatchedCharacters = Infinity }: StateOptions,
    rules: Rules,
    search: Search,
  ) {
    this.#maxCharacters = maxWatchedCharacters
    this.#backlog = new Backlog(env)
    this.#windows = new WindowReader(search, env, maxWatchedCharacters)
    this.#store = store
    this.#rules = rules
    this.#env = env
    // The suffix keeps versions of other runs and nodes from matching.
    this.#versionSuffix = env.hash(store.run).slice(0, 8)
    this.#unwatch = store.watch((commit) => this.#commit(commit))
  }

  /** The number of open views. */
  get size(): number {
    return this.#byPath.size + this.#byGlob.size + this.#byQuery.size
  }

  /** The number of times that a slow subscriber got a snapshot instead of patches. */
  get collapses(): number {
    return this.#collapses
  }

  /** The subscriber count of each watched view. */
  *subscriptions(): Iterable<PatternSubscribers> {
    for (const { pattern, subscribers } of this.#allViews()) {
      if (subscribers > 0) yield { pattern, subscribers }
    }
  }

  /** See `State.watch`. */
  watch(
    pattern: string,
    subscriber: Subscriber,
    version: string | undefined,
    query: Query,
  ): Subscription {
    const name = listName(pattern, query)
    if (name !== pattern) assertWatchable(pattern, query)
    const subject = { pattern, name, query: name === pattern ? undefined : query }
    const view = this.#views(subject).get(name) ?? this.#open(subject)
    this.#lingering.get(view)?.()
    this.#lingering.delete(view)
    const onEnd = (): void => this.#rules.presence('onUnsubscribe', pattern)
    const subscription = new Subscription(view, subscriber, this.#env, onEnd)
    this.#rules.presence('onSubscribe', pattern)
    view.join(subscription, version)
    return subscription
  }

  /** Ends every subscription. */
  close(): void {
    this.#unwatch()
    for (const view of [...this.#allViews()]) this.#end(view, 'stopped')
  }

  *#allViews(): Iterable<View> {
    for (const views of [this.#byPath, this.#byGlob, this.#byQuery]) yield* views.values()
  }

  #views({ pattern, query }: Pick<View, 'pattern' | 'query'>): Map<string, View> {
    if (query !== undefined || this.#rules.reader(pattern)) return this.#byQuery
    return isGlob(pattern) ? this.#byGlob : this.#byPath
  }

  #open(subject: Pick<View, 'pattern' | 'name' | 'query'>): View {
    const { pattern, name, query } = subject
    const view = new View(subject, {
      nextVersion: () => this.#nextVersion(),
      turns: () => new Turns(this.#env),
      abandoned: (abandoned) => this.#linger(abandoned),
      collapsed: () => this.#collapses++,
    })
    this.#views(subject).set(name, view)
    // The router tests stored values, but a read filter may show other values.
    const isFiltered = this.#rules.reader(pattern) !== undefined
    if (query || isFiltered) this.#router.add(view, isFiltered ? undefined : query)
    // No change is missed: the view follows the feed from now on, and the listing is at least as new.
    this.#fill(view).catch((error: unknown) => this.#end(view, reasonOf(error)))
    return view
  }

  async #fill(view: View): Promise<void> {
    await this.#rules.beforeRead(view.pattern)
    const { pattern, query } = view
    if (query === undefined) return this.#fillWhole(view)
    // A filter that compares entries needs all of them.
    const needsAll = this.#rules.reader(pattern)?.comparesEntries === true
    await this.#windows.enqueue(pattern, query, () =>
      needsAll ? this.#fillWhole(view) : this.#fillWindow(view, query),
    )
  }

  async #fillWindow(view: View, query: Query): Promise<void> {
    const reader = this.#rules.reader(view.pattern)
    for (let reserve = Math.max(RESERVE, query.limit); this.#isOpen(view);) {
      const window = await this.#windows.read(view.pattern, query, reserve)
      await caughtUp(this.#store, this.#env)
      // Summing the sizes of all views is slow. Skip it for a list far below its share of the limit.
      const isSmall = window.characters < this.#maxCharacters / (16 * this.size)
      if (
        !isSmall &&
        this.#characters - view.characters + window.characters > this.#maxCharacters
      ) {
        throw skerryError('WATCH_TOO_LARGE', view.pattern)
      }
      try {
        const contents = reader ? atOnce(FilteredContents.of(reader, [], () => window)) : window
        if (await this.#backlog.run(view.fill(0, contents))) return
      } catch (error) {
        if (!(error instanceof WindowDrained)) throw error
        // More entries left the list during the read than the reserve covers.
        reserve *= 2
      }
    }
  }

  #isOpen(view: View): boolean {
    return this.#views(view).get(view.name) === view
  }

  async #fillWhole(view: View): Promise<void> {
    for (let isFilled = false; !isFilled;) {
      const listing = await this.#list(view)
      const contents = await this.#contents(view, listing)
      const filling = view.fill(listing.seq, contents)
      // A range delete during the listing makes it stale, and it is read again.
      isFilled =
        this.#views(view) === this.#byQuery ? await this.#backlog.run(filling) : atOnce(filling)
    }
  }

  /** @throws SKERRY_WATCH_TOO_LARGE as soon as the list exceeds the memory budget */
  async #list(view: View): Promise<Listed> {
    const { pattern } = view
    const entries: Entry[] = []
    let characters = 0
    // Most lists are short; only a long one needs the sum over all views.
    let allowed = this.#maxCharacters / 16
    const seq = await this.#store.visit(pattern, (entry) => {
      characters += lengthOf(entry)
      if (characters > allowed) {
        allowed = this.#maxCharacters - this.#characters + view.characters
        if (characters > allowed) throw skerryError('WATCH_TOO_LARGE', pattern)
      }
      entries.push(entry)
    })
    return { seq, entries, characters }
  }

  /** The approximate size of all views. */
  get #characters(): number {
    let characters = 0
    for (const view of this.#allViews()) characters += view.characters
    return characters
  }

  async #contents({ pattern, query }: View, { entries, characters }: Listed): Promise<Contents> {
    const reader = this.#rules.reader(pattern)
    const turns = new Turns(this.#env)
    if (reader === undefined) {
      if (!isGlob(pattern)) return new EntryContents(entries[0])
      return new ListContents(await Timeline.inTurns(entries, turns), characters)
    }
    const make = (shown: readonly Entry[]): Contents => {
      if (!isGlob(pattern)) return new EntryContents(shown[0])
      return query === undefined ? new ListContents(new Timeline(shown)) : wholeWindow(query, shown)
    }
    return turns.run(FilteredContents.of(reader, entries, make))
  }

  #linger(view: View): void {
    if (!this.#isOpen(view)) return
    const [longest] = this.#lingering.keys()
    if (longest !== undefined && this.#lingering.size >= MAX_LINGERING) this.#drop(longest)
    this.#lingering.set(
      view,
      this.#env.setTimer(LINGER_MS, () => this.#drop(view)),
    )
  }

  #drop(view: View): void {
    this.#lingering.get(view)?.()
    this.#lingering.delete(view)
    this.#router.delete(view)
    if (this.#isOpen(view)) this.#views(view).delete(view.name)
  }

  #commit(commit: Commit): void {
    if (commit.late) return
    if (this.#byQuery.size > 0) this.#enqueue(commit)
    if (this.#byPath.size + this.#byGlob.size === 0) return
    const { changes, seq, deleted, rewound, bulk } = commit
    if (rewound || deleted || bulk) {
      for (const view of [...this.#byPath.values(), ...this.#byGlob.values()])
        atOnce(this.#applyWithoutPaths(view, commit))
    }
    const touched: Touched = new Map()
    for (const { entry, before, after } of changes) {
      // A deferred version leaves the visible entry unchanged.
      if (before === after) continue
      const { path } = entry
      const exact = this.#byPath.get(path)
      if (exact !== undefined) note(touched, exact, path, after)
      for (const [glob, view] of this.#byGlob)
        if (matches(glob, path)) note(touched, view, path, after)
    }
    for (const [view, noted] of touched) atOnce(this.#update(view, view.change(seq, noted)))
  }

  #enqueue(commit: Commit): void {
    if (this.#isOverrun) return
    if (this.#backlog.weight <= MAX_BACKLOG) {
      const weight = commit.changes.reduce(
        (sum, { entry, before }) => sum + sizeOf(entry) + (before ? sizeOf(before) : 0),
        0,
      )
      return this.#backlog.add(this.#route(commit), weight)
    }
    this.#isOverrun = true
    const refillAll = (): void => {
      this.#isOverrun = false
      for (const view of this.#byQuery.values()) this.#refill(view)
    }
    this.#backlog.add(stepOf(refillAll), 0)
  }

  /** Applies a commit to the query views, yielding after each step. */
  *#route(commit: Commit): Iterable<void> {
    if (this.#isOverrun) return
    const { changes, seq, deleted, rewound, bulk, summarized } = commit
    const views = this.#byQuery
    if (rewound || deleted || bulk)
      for (const view of views.values()) yield yield* this.#applyWithoutPaths(view, commit)
    const touched: Touched = new Map()
    for (const { entry, before, after } of changes) {
      if (before === after) continue
      const touch = (view: View): void => note(touched, view, entry.path, after)
      if (summarized) {
        for (const view of views.values()) if (matches(view.pattern, entry.path)) yield touch(view)
      } else {
        for (const version of [before, after])
          if (version) yield* this.#router.byEntry(version, touch)
      }
      yield
    }
    for (const [view, noted] of touched) yield yield* this.#update(view, view.change(seq, noted))
  }

  #refill(view: View): void {
    if (view.invalidate())
      this.#fill(view).catch((error: unknown) => this.#end(view, reasonOf(error)))
  }

  /** Applies the parts of a commit that list no paths: rewinds, range deletes and the announcement of a bulk commit. */
  *#applyWithoutPaths(view: View, { rewound, bulk, deleted = [] }: Commit): Steps<void> {
    if (rewound || bulk?.patterns.some((glob) => intersect(glob, view.pattern))) this.#refill(view)
    for (const glob of deleted) {
      if (intersect(glob, view.pattern) !== undefined)
        yield* this.#update(
          view,
          stepOf(() => view.delete(glob)),
        )
    }
  }

  *#update(view: View, update: Steps<void>): Steps<void> {
    try {
      yield* update
      if (view.characters > this.#maxCharacters) this.#end(view, 'large')
    } catch (error) {
      if (error instanceof WindowDrained) this.#refill(view)
      else this.#end(view, 'failed')
    }
  }

  /** Ends a view and its subscriptions. A write that made the view fail is unaffected. */
  #end(view: View, reason: EndReason): void {
    this.#drop(view)
    view.end(reason)
  }

  /** A strictly increasing time in nanoseconds, followed by the hash of this run. */
  #nextVersion(): string {
    const now = this.#env.now()
    this.#lastVersion = now > this.#lastVersion ? now : this.#lastVersion + 1n
    return this.#lastVersion.toString(16).padStart(16, '0') + this.#versionSuffix
  }
}

/** The changes of one commit, by view. */
type Touched = Map<View, Map<string, Entry | undefined>>

function note(touched: Touched, view: View, path: string, after: Entry | undefined): void {
  touched.set(view, (touched.get(view) ?? new Map<string, Entry | undefined>()).set(path, after))
}

/** @throws SKERRY_RANGE_INVALID */
export function assertWatchable(pattern: string, { options: { limit = 0 } }: Query): void {
  if (!isGlob(pattern)) invalidRange('glob', pattern, 'a path takes no options')
  if (limit > MAX_LIMIT) invalidRange('limit', limit, `a watch takes at most ${MAX_LIMIT}`)
}

function reasonOf(error: unknown): EndReason {
  return error instanceof SkerryError && error.code === 'SKERRY_WATCH_TOO_LARGE'
    ? 'large'
    : 'failed'
}
