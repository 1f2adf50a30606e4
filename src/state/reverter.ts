import { differencesOf, numbersIn } from '../core/differences.ts'
import { type Entry, stampOf } from '../core/entry.ts'
import { type Env, NS_PER_MS } from '../core/env.ts'
import { SkerryError, skerryError } from '../core/errors.ts'
import {
  assignmentsIn,
  dotted,
  isRevert,
  type Mistake,
  MemberTree,
  type PastVersion,
  type PathHistory,
  planRevert,
  type Restoration,
  wholeStamp,
} from '../core/members/members.ts'
import { assertKey, intersect, isGlob, matches } from '../core/path.ts'
import type { RevertedPath, RevertPage } from '../core/revert-report.ts'
import { TimeSlice } from '../core/time-slice.ts'
import type { Decide, Writer as Author } from '../store/store.ts'
import type { StateOptions } from './options.ts'
import type { HistoryReader } from './reads/history-reader.ts'
import type { Rules } from './rules/rules.ts'
import type { CommitOptions } from './writes/commitment.ts'
import type { Versions } from './writes/version.ts'
import type { Writer } from './writes/writer.ts'
import type { Planner } from './writes/writing.ts'

/** The most paths that one page examines, and the length of its report from which it ends sooner. */
const PAGE_PATHS = 10_000
const PAGE_CHARACTERS = 1024 * 1024

/** The number and length of restorations from which they are committed together. */
const GROUP_PATHS = 200
const GROUP_CHARACTERS = 1024 * 1024

const HISTORY_PAGE = 100

const OVERTAKEN = 'a later write has arrived meanwhile, or one that is dated in the future waits'

export interface RevertRequest extends Pick<CommitOptions, 'from'> {
  readonly pattern: string
  readonly mistake: Mistake
  /** Runs all checks, and writes nothing. */
  readonly isDryRun: boolean
  /** `next` of the previous page. */
  readonly after?: string | undefined
  readonly reverter?: Author | undefined
}

interface ReverterParts {
  readonly store: StateOptions['store']
  readonly env: Env
  readonly rules: Rules
  readonly history: HistoryReader
  readonly versions: Versions
  readonly planner: Planner
  readonly writer: Writer
  readonly evictAfterMs: ReadonlyMap<string, number>
}

/** Takes back the writes of a period under a glob, path by path, and keeps all other writes. */
export class Reverter {
  readonly #parts: ReverterParts

  constructor(parts: ReverterParts) {
    this.#parts = parts
  }

  /** @throws SKERRY_HISTORY_UNAVAILABLE, SKERRY_PATH_INVALID, SKERRY_ROUTE_CLOSED */
  async page(request: RevertRequest): Promise<RevertPage> {
    const { store, env, rules } = this.#parts
    assertKey(request.pattern)
    rules.assertOpen(request.pattern, 'read')
    if (store.history === undefined) throw skerryError('HISTORY_UNAVAILABLE')
    await store.catchUp?.()
    const slice = new TimeSlice(env)
    const candidates = await this.#changedSince(request, slice)
    const paths: RevertedPath[] = []
    let [at, reported, alreadyReverted] = [0, 0, 0]
    while (at < candidates.length && reported < PAGE_CHARACTERS) {
      const group: (() => Promise<RevertedPath>)[] = []
      let characters = 0
      while (
        at < candidates.length &&
        group.length < GROUP_PATHS &&
        characters < GROUP_CHARACTERS
      ) {
        if (slice.isOver) await slice.next()
        const planned = await this.#plan(candidates[at++]!, request)
        if (planned === 'already-reverted') alreadyReverted++
        else if (planned) {
          group.push(planned.perform)
          characters += planned.characters
        }
      }
      const done = await Promise.all(group.map((perform) => perform()))
      paths.push(...done)
      reported += JSON.stringify(done).length
    }
    const isLast = at === candidates.length && at < PAGE_PATHS
    const page = { paths, alreadyReverted, evicted: this.#evictedSince(request) }
    return isLast ? page : { ...page, next: candidates[at - 1]! }
  }

  /** Lists the globs of which entries may have been evicted, with their history, after the mistake changed them. */
  #evictedSince({ pattern, mistake }: RevertRequest): string[] {
    const { store, evictAfterMs } = this.#parts
    return [...evictAfterMs].flatMap(([glob, ageMs]) =>
      mistake.since <= store.time() - BigInt(ageMs) * NS_PER_MS
        ? (intersect(glob, pattern) ?? [])
        : [],
    )
  }

  /** Lists the next paths, in order, that were written or deleted since the mistake began. */
  async #changedSince({ pattern, mistake, after = '' }: RevertRequest, slice: TimeSlice) {
    const { store } = this.#parts
    if (!isGlob(pattern)) return [pattern]
    let paths: string[] = []
    const first = () => [...new Set(paths)].sort().slice(0, PAGE_PATHS)
    const see = (path: string, stamp: bigint): void => {
      if (stamp >= mistake.since && path > after && paths.push(path) > 2 * PAGE_PATHS)
        paths = first()
    }
    await store.visit(pattern, (entry) => see(entry.path, stampOf(entry)), slice)
    // Until then, the entries of a large delete by glob are neither visible nor among the deletions.
    if ((await store.settleDeletes?.()) === false)
      throw skerryError('WRITE_FAILED', 'a delete by glob is not finished; try again')
    // The feed lacks the deletes whose tombstones are purged.
    for await (const chunk of store.deletions?.() ?? [])
      await slice.each(chunk, ({ path, stamp }) => {
        if (!isGlob(path) && matches(pattern, path)) see(path, stamp)
      })
    return first()
  }

  /** Returns undefined if the mistake has not touched the path, or if read filters hide it. */
  async #plan(path: string, request: RevertRequest) {
    const history = await this.#historyOf(path, request.mistake)
    const current = history.versions.at(-1)?.entry
    if (current === undefined) return undefined
    const { restoration, isAffected, ...found } = planRevert(
      history,
      request.mistake,
      this.#parts.store.nodeId,
    )
    const isSettled = restoration === undefined && found.caveats.length === 0
    if (isSettled && !isAffected) return undefined
    const isShown = await this.#shownFields(path)
    if (isShown === undefined) return undefined
    if (isSettled) return 'already-reverted'
    const left = { path, outcome: 'left', fields: [], numbers: [], ...found } as const
    const perform = async (): Promise<RevertedPath> => {
      const done = restoration ? await this.#restore(left, current, restoration, request) : left
      const [fields, numbers, uncertain] = [done.fields, done.numbers, done.uncertain].map(
        (names) => names.filter(isShown),
      )
      return { ...done, fields: fields!, numbers: numbers!, uncertain: uncertain! }
    }
    const values = [
      restoration?.whole?.data,
      ...(restoration?.fields ?? []).map((one) => one.value),
    ]
    const characters = values.reduce((sum, value) => sum + (value?.length ?? 0), 0)
    return { perform, characters: characters + (current.data?.length ?? 0) }
  }

  async #restore(
    left: RevertedPath,
    current: Entry,
    restoration: Restoration,
    { isDryRun, reverter: by, from }: RevertRequest,
  ): Promise<RevertedPath> {
    const { planner, writer, versions } = this.#parts
    const { path } = left
    let done: RevertedPath = { ...left, outcome: 'refused', error: OVERTAKEN }
    const decide: Decide = (held, _isDamaged, _isDeferred, restored) => {
      // An edit since the plan would be deleted with the entry.
      if (restored!.data === null) versions.assert(path, held, { ifMatch: versions.of(current) })
      const data = planner.admit(restored!, by, held)
      done = reportOf(left, restoration, held, restored!)
      return isDryRun ? undefined : data
    }
    try {
      await writer.performPlanned([{ path, decide, restoration, by, caller: from?.caller }], from)
      return done
    } catch (error) {
      if (!(error instanceof SkerryError) || error.status >= 500) throw error
      return { ...left, outcome: 'refused', error: error.message }
    }
  }

  /** Reads the versions of a path back to one from before the mistake. */
  async #historyOf(path: string, { since }: Mistake): Promise<PathHistory> {
    const { store } = this.#parts
    const history: PastVersion[] = []
    let range: { limit: number; before?: number } = { limit: HISTORY_PAGE }
    let [isTrimmed, start] = [false, since]
    const take = (version: PastVersion): void => {
      history.push(version)
      // What an earlier revert has written may have to be worked out again.
      for (const write of assignmentsIn(version.entry).filter(isRevert))
        if (write.stamp <= start) start = write.stamp - 1n
    }
    for (;;) {
      const { current, versions, next } = await store.history!(path, range)
      if (range.before === undefined) {
        // Without a current version, the newest kept one is the delete whose tombstone was purged.
        if (current) take({ entry: current, isOverruled: false })
        else if (versions[0]?.entry.data !== null) break
      }
      for (const { entry, kind, keptAt, place, gapUntil } of versions) {
        take({ entry, isOverruled: kind === 'overruled', keptAt, gapUntil })
        if (kind === 'superseded' && stampOf(entry) < start)
          return { versions: history.reverse(), isTrimmed: true }
        isTrimmed = place > 0
      }
      if (next === undefined) break
      range = { limit: HISTORY_PAGE, before: next }
    }
    return { versions: history.reverse(), isTrimmed }
  }

  /** Returns a test for the names of fields that read filters show in any version; undefined if they hide the path. */
  async #shownFields(path: string): Promise<((name: string) => boolean) | undefined> {
    const { rules, history } = this.#parts
    if (rules.reader(path) === undefined) return () => true
    const { versions } = await history.read(path)
    const trees = versions.map(({ entry }) => new MemberTree(entry.data))
    const isShown = (name: string) => trees.some((tree) => tree.has(name.replaceAll('.', '\n')))
    return versions.length === 0 ? undefined : isShown
  }
}

function reportOf(
  left: RevertedPath,
  { whole, fields }: Restoration,
  before: Entry | undefined,
  after: Entry,
): RevertedPath {
  if (after.data === null) return { ...left, outcome: 'deleted' }
  const values = [{ key: undefined, value: whole?.data ?? undefined }, ...fields]
  const numbers = [...new Set(values.flatMap(({ key, value }) => numbersIn(value, key)))].map(
    dotted,
  )
  if (before !== undefined) {
    const changed = differencesOf(before.data!, after.data).flatMap(({ key }) => key ?? [])
    return { ...left, outcome: 'restored', numbers, fields: changed.map(dotted) }
  }
  const isLate = wholeStamp(after) > whole!.over.stamp + 1n
  const caveats = isLate ? [...left.caveats, 'stamped-now' as const] : left.caveats
  return { ...left, outcome: 'undeleted', numbers, caveats }
}
