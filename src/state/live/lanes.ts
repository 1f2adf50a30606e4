import { Backlog, type Job, jobOf } from '../../core/backlog.ts'
import { type Entry, sizeOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import type { Fields } from '../../core/query/key.ts'
import type { Query } from '../../core/query/query.ts'
import type { Change, Commit } from '../../store/entry-store.ts'
import { Router } from './router.ts'
import { note, type Touched, type View } from './view.ts'

/** Limit on queued changes, in characters, before the lanes and in them. Above it, views are reloaded instead. */
const MAX_BACKLOG = 8 * 1024 * 1024

/** The memory of a queued change apart from its entries, and of a {@link Lead}, in characters. */
const CHANGE_OVERHEAD = 200
const LEAD_OVERHEAD = 50

interface LaneHost {
  /** Applies the changes that a commit lists by path. */
  change(view: View, seq: number, changes: Map<string, Entry | undefined>): Job
  /** Applies its other changes, such as the delete of a glob. */
  applyWithoutPaths(view: View, commit: Commit): Job
  reload(view: View): void
}

/** The old or new version of a changed entry, and the views of one lane that it may match. */
interface Lead {
  readonly version: Entry
  readonly fields: Fields
  readonly after: Entry | undefined
  readonly views: ReadonlySet<View>
}

/** A commit that lanes have yet to apply. */
interface Routed {
  readonly commit: Commit
  readonly number: number
  readonly leads: Map<Lane, Lead[]>
  characters: number
}

interface Lane {
  readonly name: string
  readonly backlog: Backlog
  readonly views: Set<View>
  /** The commits that it has yet to apply, by their numbers. */
  readonly pending: Map<number, Routed>
  /** True if it has skipped commits, and has yet to reload its views. */
  isOverrun: boolean
}

interface Place {
  lane: Lane
  readonly query: Query | undefined
  /** The number of the last commit before the view entered its lane. Its load or its former lane has brought those. */
  since: number
  /** The name of its lane, once a second caller has subscribed. */
  sharedLane?: string
}

/**
 * Applies commits to the live views that may lag behind them. Each caller's views have a queue of their own, a lane, so
 * that a caller with many or slow queries delays only their own. A common queue before the lanes only looks up which of
 * them a commit concerns.
 */
export class Lanes {
  readonly #env: Env
  readonly #host: LaneHost
  readonly #router = new Router<Lane>()
  readonly #routing: Backlog
  readonly #byName = new Map<string, Lane>()
  readonly #places = new Map<View, Place>()
  /** Oldest first. */
  readonly #routed = new Set<Routed>()
  #routedCharacters = 0
  #commits = 0
  /** True if even the routing has fallen too far behind. It then ignores commits, and all views reload later. */
  #isOverrun = false

  constructor(env: Env, host: LaneHost) {
    this.#env = env
    this.#host = host
    this.#routing = new Backlog(env)
  }

  /** @param query the view gets only the changes that match it */
  add(view: View, query: Query | undefined): void {
    const lane = this.#enter(view, query, view.caller ?? '')
    this.#places.set(view, { lane, query, since: this.#commits })
  }

  delete(view: View): void {
    const lane = this.#places.get(view)?.lane
    if (lane) this.#leave(view, lane)
    this.#places.delete(view)
  }

  /** Returns a text that is equal for views which are tested against the same entries. */
  routeOf(view: View): string {
    return this.#router.routeOf(view)
  }

  /** Takes a view out of its opener's lane when another caller subscribes, who must not wait for the opener's others. */
  share(view: View, caller: string | undefined): void {
    const place = this.#places.get(view)
    if (place === undefined || place.sharedLane !== undefined || caller === view.caller) return
    place.sharedLane = `${place.lane.name}\n${caller ?? ''}`
    this.settle(view)
  }

  /** Moves a shared view to its lane. Call it after each load, since a view must stay in the lane that fills it. */
  settle(view: View): void {
    const findMove = (): Place | undefined => {
      const place = this.#places.get(view)
      const isDue = place?.sharedLane !== undefined && place.sharedLane !== place.lane.name
      return isDue && view.contents ? place : undefined
    }
    const since = this.#commits
    const move = (): void => {
      const place = findMove()
      if (place === undefined) return
      const former = place.lane
      this.#leave(view, former)
      place.lane = this.#enter(view, place.query, place.sharedLane!)
      place.since = since
      if (former.pending.size > 0 || former.isOverrun) this.#host.reload(view)
    }
    if (findMove()) this.#routing.add(jobOf(move))
  }

  /** Runs a job once a view has been given all earlier commits, and before any later one. */
  run<T>(view: View, job: Job<T>): Promise<T> {
    return new Promise((resolve) => {
      const findBacklog = () => this.#places.get(view)?.lane.backlog ?? new Backlog(this.#env)
      this.#routing.add(jobOf(() => resolve(findBacklog().run(job))))
    })
  }

  /** True if commits may be queued for the view. */
  isBehind(view: View): boolean {
    const lane = this.#places.get(view)?.lane
    return lane !== undefined && (this.#routing.emptied ?? lane.backlog.emptied) !== undefined
  }

  /** Resolves once the view has been given all commits so far, or has begun to reload in their place. */
  async catchUp(view: View): Promise<void> {
    const pass = () =>
      this.run(
        view,
        jobOf(() => undefined),
      )
    if (this.isBehind(view)) await pass()
    // An overrun skips queued commits, and queues a reload behind them.
    if (this.isBehind(view) && (this.#isOverrun || this.#places.get(view)!.lane.isOverrun))
      await pass()
  }

  enqueue(commit: Commit): void {
    if (this.#places.size === 0 || this.#isOverrun) return
    if (this.#routing.waiting <= MAX_BACKLOG) {
      const characters = charactersIn(commit.changes)
      const routed: Routed = { commit, number: ++this.#commits, leads: new Map(), characters }
      return this.#routing.add(this.#route(routed), characters)
    }
    this.#isOverrun = true
    const reloadAll = (): void => {
      this.#isOverrun = false
      for (const lane of this.#byName.values()) this.#overrun(lane)
    }
    this.#routing.add(jobOf(reloadAll))
  }

  #enter(view: View, query: Query | undefined, name: string): Lane {
    const lane = this.#byName.get(name) ?? {
      name,
      backlog: new Backlog(this.#env),
      views: new Set<View>(),
      pending: new Map<number, Routed>(),
      isOverrun: false,
    }
    this.#byName.set(name, lane)
    lane.views.add(view)
    this.#router.add(view, query, lane)
    return lane
  }

  #leave(view: View, lane: Lane): void {
    this.#router.delete(view)
    lane.views.delete(view)
    if (lane.views.size === 0) this.#byName.delete(lane.name)
  }

  *#route(routed: Routed): Job {
    if (this.#isOverrun) return
    const { commit, leads, number } = routed
    if (hasChangesWithoutPaths(commit))
      for (const lane of this.#byName.values()) leads.set(lane, [])
    for (const { before, after } of commit.changes) {
      // A deferred version leaves the visible entry unchanged.
      if (before === after) continue
      for (const version of [before, after]) {
        if (version === undefined) continue
        const fields = fieldsOf(version)
        yield* this.#router.findCandidates(version, fields, (lane, views) => {
          if (!leads.has(lane)) leads.set(lane, [])
          leads.get(lane)!.push({ version, fields, after, views })
          routed.characters += LEAD_OVERHEAD
        })
      }
      yield
    }
    if (leads.size === 0) return
    this.#makeRoom()
    this.#routed.add(routed)
    this.#routedCharacters += routed.characters
    for (const lane of [...leads.keys()]) {
      lane.pending.set(number, routed)
      yield lane.backlog.add(this.#applyInLane(lane, number))
    }
  }

  /** Gives up on the slowest lanes, until the commits behind the oldest one are within the limit. */
  #makeRoom(): void {
    for (const oldest of this.#routed) {
      if (this.#routedCharacters - oldest.characters <= MAX_BACKLOG) return
      for (const lane of [...oldest.leads.keys()]) this.#overrun(lane)
    }
  }

  #overrun(lane: Lane): void {
    for (const number of lane.pending.keys()) this.#release(lane, number)
    if (lane.isOverrun) return
    lane.isOverrun = true
    const reload = (): void => {
      lane.isOverrun = false
      for (const view of lane.views) this.#host.reload(view)
    }
    lane.backlog.add(jobOf(reload))
  }

  #release(lane: Lane, number: number): void {
    const routed = lane.pending.get(number)
    lane.pending.delete(number)
    if (!routed?.leads.delete(lane) || routed.leads.size > 0) return
    this.#routed.delete(routed)
    this.#routedCharacters -= routed.characters
  }

  /** The queued job has only the commit's number, so that an overrun frees the commit at once. */
  *#applyInLane(lane: Lane, number: number): Job {
    const routed = lane.pending.get(number)
    if (routed) yield* asLongAs(() => lane.pending.has(number), this.#apply(lane, routed))
    this.#release(lane, number)
  }

  *#apply(lane: Lane, { commit, number, leads }: Routed): Job {
    const isDue = (view: View): boolean => {
      const place = this.#places.get(view)
      return place?.lane === lane && place.since < number
    }
    const touched: Touched = new Map()
    const own = leads.get(lane)!
    if (hasChangesWithoutPaths(commit)) {
      for (const view of lane.views)
        yield yield* asLongAs(() => isDue(view), this.#host.applyWithoutPaths(view, commit))
    }
    for (const { version, fields, after, views } of own) {
      for (const view of views) {
        // Once a path is noted, its later changes in the commit count whether they match or not.
        const isNoted = touched.get(view)?.has(version.path) === true
        if (isNoted || (isDue(view) && this.#router.accepts(view, version, fields)))
          note(touched, view, version.path, after)
        yield
      }
    }
    for (const [view, changes] of touched)
      yield yield* asLongAs(() => isDue(view), this.#host.change(view, commit.seq, changes))
  }
}

/** Runs a job, and abandons it once the condition fails. */
function* asLongAs(holds: () => boolean, job: Job): Job {
  while (holds() && job.next().done !== true) yield
}

export function hasChangesWithoutPaths({ rewound, deleted, bulk }: Commit): boolean {
  return Boolean(rewound || deleted || bulk)
}

/** Sums the sizes of a commit's new entries and of the entries that they replace. */
function charactersIn(changes: readonly Change[]): number {
  let sum = CHANGE_OVERHEAD * changes.length
  for (const { entry, before } of changes) sum += sizeOf(entry) + (before ? sizeOf(before) : 0)
  return sum
}
