import type { Entry } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { MAX_DEPTH, scanData, scanningData } from '../../core/json-scan.ts'
import { assertWritable, isGlob, matches, MAX_PATH_LENGTH, pathFault } from '../../core/path.ts'
import { atOnce, type Steps, Turns } from '../../core/turns.ts'
import type { Edit } from '../../core/members/edit.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Decide, Write, Writer, Written } from '../../store/store.ts'
import { applyMergePatch, mergeData } from './merge.ts'
import { applyOperations } from './operations.ts'
import type { Uniqueness } from '../indexes/uniqueness.ts'
import type { Rules, Verdict } from '../rules/rules.ts'
import { type Planning, Rewriting, StalePlan } from './rewriting.ts'
import { type Condition, isUnconditional, type Versions } from './version.ts'
import {
  amountsIn,
  applyAddition,
  checkEdit,
  membersWeight,
  mergeEdit,
  mergingWeight,
  operationsEdit,
} from './members.ts'

/**
 * The format of a patch: `merge`, a deep merge that removes nothing; `merge-patch`, RFC 7396; `json-patch`, RFC 6902;
 * `add`, numbers to add to members.
 */
export type PatchForm = 'merge' | 'merge-patch' | 'json-patch' | 'add'

/** The principal of a write, on a node with authentication. */
interface Authored {
  readonly by?: Writer | undefined
}

/** The most entries that the globs of a batch delete, or one glob of an offline client or with a commit level. */
const MAX_LISTED_DELETES = 100_000

/** One write, as a batch has them. Data and patches are JSON text. */
export type WriteRequest = Authored &
  (
    | ({ readonly op: 'set'; readonly path: string; readonly data: string } & Condition)
    | { readonly op: 'push'; readonly path: string; readonly data: string }
    | ({
        readonly op: 'patch'
        readonly path: string
        readonly data: string
        readonly form?: PatchForm
      } & Condition)
    | ({ readonly op: 'delete'; readonly path: string } & Condition)
  )

/** The written entry, or the number deleted. */
export type WriteResult = { readonly entry: Entry } | { readonly deleted: number }

/** The store operations of one validated request. */
export interface Plan {
  readonly writes: readonly Write[]
  /** Makes the request's result from those of its writes. */
  result(written: readonly Written[]): WriteResult
}

/** A write with data. */
type DataRequest = Exclude<WriteRequest, { op: 'delete' }>

/** The result of a patch for one version of the data, or its error. */
interface Patched {
  readonly base: string
  readonly text?: string
  readonly error?: unknown
}

/** Work that was done before the commit. The commit repeats it only if the data has changed meanwhile. */
interface Precomputed {
  readonly patched?: Patched | undefined
  readonly verdict?: Verdict | undefined
  readonly planning?: Planning
}

export interface PlannerOptions {
  readonly store: EntryStore
  readonly env: Env
  readonly versions: Versions
  readonly rules: Rules
  readonly uniqueness: Uniqueness
  readonly maxDataCharacters: number
  /** As in `StateOptions`. */
  readonly merge?: readonly string[] | undefined
}

/** Validates write requests, and turns them into store operations. */
export class Planner {
  readonly #store: EntryStore
  readonly #env: Env
  readonly #versions: Versions
  readonly #rules: Rules
  readonly #uniqueness: Uniqueness
  readonly #maxDataCharacters: number
  readonly #merge: readonly string[]
  #suffix = { epoch: '', digits: '' }

  constructor(options: PlannerOptions) {
    const { store, env, versions, rules, uniqueness, maxDataCharacters, merge = [] } = options
    this.#merge = merge
    this.#store = store
    this.#env = env
    this.#versions = versions
    this.#rules = rules
    this.#uniqueness = uniqueness
    this.#maxDataCharacters = maxDataCharacters
  }

  /** Makes a time slicer for planning many writes. */
  turns(): Turns {
    return new Turns(this.#env)
  }

  /** Counts what the patches of one batch write. */
  rewriting(): Rewriting {
    return new Rewriting(this.#maxDataCharacters)
  }

  /** The approximate cost in characters: the request's data, and for a patch the stored entry too. */
  weightOf({ op, path, ...request }: WriteRequest): number {
    const { data } = request as { data?: string }
    const held = op === 'patch' ? this.#heldAt(path) : undefined
    return (data?.length ?? 0) + (held?.data?.length ?? 0) + membersWeight(held)
  }

  /** Weighs a write by its time: a merging patch takes far longer than its size suggests. */
  workOf(request: WriteRequest): number {
    if (request.op !== 'patch') return this.weightOf(request)
    const held = this.#heldAt(request.path)
    return this.#merges(request, held) ? mergingWeight(request.data, held) : this.weightOf(request)
  }

  /** The stored entry, if it can be read synchronously. A read error is left for the write to report. */
  #heldAt(path: string): Entry | undefined {
    if (pathFault(path) !== undefined || this.#store.disk?.reopening !== undefined) return undefined
    try {
      return this.#store.readNow?.(path)
    } catch {
      return undefined
    }
  }

  /**
   * Plans a write, at once except for a delete by glob.
   * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED, SKERRY_JSON_INVALID, SKERRY_DATA_TOO_LARGE,
   * SKERRY_CONDITION_INVALID, SKERRY_ROUTE_CLOSED
   */
  plan(request: WriteRequest): Plan | Promise<Plan> {
    if (request.op === 'delete') return this.#delete(request)
    this.#assertWrites(request)
    scanData(request.data)
    return this.#planOf(request, NOTHING_PRECOMPUTED)
  }

  /** Like {@link Planner.plan}, but also applies the patch and the schema, in time slices. The commit can't pause. */
  async planInTurns(request: WriteRequest, planning: Planning): Promise<Plan> {
    if (request.op === 'delete') return this.#delete(request, planning.rewriting)
    this.#assertWrites(request)
    const precomputed = await planning.turns.run(this.#precomputing(request, planning.rewriting))
    return this.#planOf(request, { ...precomputed, planning })
  }

  *#precomputing(request: DataRequest, rewriting: Rewriting | undefined): Steps<Precomputed> {
    const { op, path, data } = request
    yield* scanningData(data)
    let patched: Patched | undefined
    if (op === 'patch') {
      const held = () => this.#heldAt(path)?.data ?? undefined
      const base = rewriting === undefined ? held() : rewriting.baseOf(path, held)
      if (base !== undefined) patched = yield* this.#patching(base, request)
    }
    const text = op === 'patch' ? patched?.text : data
    if (text === undefined) return { patched }
    if (op !== 'push') rewriting?.sets(path, text)
    return { patched, verdict: yield* this.#rules.checking(path, text) }
  }

  #planOf(request: DataRequest, precomputed: Precomputed): Plan {
    if (request.op === 'patch') return this.#patch(request, precomputed)
    return request.op === 'set' ? this.#set(request, precomputed) : this.#push(request, precomputed)
  }

  /**
   * Deletes a glob by the store's range delete. Undefined for other requests, or if the store has none.
   * @throws what {@link Planner.plan} throws
   */
  deleteAll(request: WriteRequest): Promise<number> | undefined {
    const { op, path, by } = request
    if (op !== 'delete' || !isGlob(path)) return undefined
    this.#assertDeletes(request)
    return this.#store.deleteAll?.(path, (at) => this.#rules.delete(at, by), by)
  }

  #set(request: WriteRequest & { op: 'set' }, { verdict }: Precomputed): Plan {
    const { path, data, by } = request
    return entryPlan({ path, by }, (...seen) => {
      this.#assertCondition(request, ...seen)
      return this.#admitted(path, data, by, verdict)
    })
  }

  #push({ path: glob, data, by }: WriteRequest & { op: 'push' }, { verdict }: Precomputed): Plan {
    const base = glob.slice(0, -1)
    if (base.length + INDEX_LENGTH > MAX_PATH_LENGTH) {
      throw skerryError('PATH_INVALID', glob, 'no index fits behind it; use a shorter glob')
    }
    const suffix = this.#indexSuffix()
    let path = glob
    const mint = (stamp: bigint): string =>
      (path = base + stamp.toString(16).padStart(16, '0') + suffix)
    return entryPlan({ path: mint, by }, () => this.#admitted(path, data, by, verdict))
  }

  #patch(request: WriteRequest & { op: 'patch' }, precomputed: Precomputed): Plan {
    const { path, data, form = 'merge' } = request
    const { patched: early, verdict, planning } = precomputed
    const count = planning?.rewriting?.counter(path)
    const edit = (seen: Entry) =>
      this.#merges(request, seen) ? edits[form](data, seen) : undefined
    // The store may ask for the edit first, which must not throw.
    if (form === 'add') amountsIn(data)
    return entryPlan({ path, by: request.by, edit }, (held, isDamaged) => {
      if (isDamaged) throw skerryError('ENTRY_DAMAGED', path)
      this.#assertCondition(request, held)
      if (held === undefined) throw skerryError('NOT_FOUND', path)
      const isCurrent = early?.base === held.data
      if (!isCurrent) this.#chargeRepeat(planning, held.data!.length + data.length)
      const { text: patched, error } = isCurrent
        ? early
        : atOnce(this.#patching(held.data!, request))
      if (patched === undefined) throw error
      const changes = edit(held)
      const members = changes === undefined ? 0 : checkEdit(held, patched, changes)
      count?.(patched.length + membersWeight(held), members)
      return this.#admitted(path, patched, request.by, verdict)
    })
  }

  /** @throws StalePlan, unless the store has no synchronous reads: a new plan could not apply the patch either */
  #chargeRepeat(planning: Planning | undefined, characters: number): void {
    if (planning?.repeatable === undefined || this.#store.readNow === undefined) return
    planning.repeatable -= characters
    if (planning.repeatable < 0) throw new StalePlan()
  }

  /** An entry with merged members goes on merging: a whole write would erase additions that are still on their way. */
  #merges({ path, form }: WriteRequest & { op: 'patch' }, held: Entry | undefined): boolean {
    if (form === 'add' || held?.members !== undefined) return true
    return this.#merge.some((key) => matches(key, path))
  }

  /** Applies a patch. An error is kept for the commit, which checks the conditions first. */
  *#patching(
    base: string,
    { data, form = 'merge' }: WriteRequest & { op: 'patch' },
  ): Steps<Patched> {
    try {
      const text =
        form === 'add'
          ? applyAddition(base, data)
          : yield* patches[form](base, data, this.#maxDataCharacters)
      this.#assertSize(text)
      if (text.length > SHORT) {
        yield
        yield* scanningData(text)
      }
      return { base, text }
    } catch (error) {
      return { base, error }
    }
  }

  #delete(request: WriteRequest & { op: 'delete' }, batch?: Rewriting): Plan | Promise<Plan> {
    this.#assertDeletes(request)
    const { path, by } = request
    const writes: Write[] = []
    // The globs of a batch share the limit, or a repeated glob would multiply the memory.
    const count = (isGlob(path) && batch) || { listedDeletes: 0 }
    const add = (at: string): void => {
      if (++count.listedDeletes > MAX_LISTED_DELETES && this.#store.deleteAll !== undefined) {
        throw skerryError('DELETE_TOO_LARGE', path, MAX_LISTED_DELETES)
      }
      // Run the filter before any write: one refusal cancels the delete of the whole glob.
      this.#rules.delete(at, by)
      const decide = (...seen: Parameters<Decide>): null => {
        this.#assertCondition({ ...request, path: at }, ...seen)
        return null
      }
      writes.push({ path: at, decide, by })
    }
    const plan: Plan = {
      writes,
      result: (written) => ({ deleted: written.filter(({ changed }) => changed).length }),
    }
    if (isGlob(path)) return this.#store.visit(path, (entry) => add(entry.path)).then(() => plan)
    add(path)
    return plan
  }

  #assertDeletes(request: WriteRequest & { op: 'delete' }): void {
    const { path } = request
    assertWritable(path)
    this.#rules.assertOpen(path, 'delete')
    if (isGlob(path) && !isUnconditional(request)) {
      throw skerryError('CONDITION_INVALID', 'a glob names many; delete one by one')
    }
  }

  /** Checks the precondition. It can't be evaluated on a damaged entry. */
  #assertCondition(
    request: Condition & { readonly path: string },
    ...[held, isDamaged]: Parameters<Decide>
  ): void {
    const { path } = request
    if (isDamaged && !isUnconditional(request)) throw skerryError('ENTRY_DAMAGED', path)
    this.#versions.assert(path, held, request)
  }

  /** Applies filters, size limit and uniqueness, and returns the data to store. */
  #admitted(
    path: string,
    data: string,
    by: Writer | undefined,
    verdict: Verdict | undefined,
  ): string {
    const admitted = this.#rules.write(path, data, by, verdict)
    this.#assertSize(admitted)
    this.#uniqueness.claim(path, admitted)
    return admitted
  }

  /** Checks all but the syntax of the data. */
  #assertWrites({ op, path, data }: DataRequest): void {
    assertWritable(path)
    this.#rules.assertOpen(path, 'write')
    if (isGlob(path) !== (op === 'push')) throw skerryError('PATH_INVALID', path, WRONG_TARGET[op])
    this.#assertSize(data)
    // Data must survive being encoded as UTF-8.
    if (!(data as string & { isWellFormed(): boolean }).isWellFormed()) {
      throw skerryError('JSON_INVALID', 'it holds half of a surrogate pair; escape it as \\ud8…')
    }
  }

  #assertSize(data: string): void {
    const max = this.#maxDataCharacters
    if (data.length > max) throw skerryError('DATA_TOO_LARGE', max)
  }

  /** Returns eight digits that make push indexes unique across nodes and epochs. */
  #indexSuffix(): string {
    const { nodeId, epoch } = this.#store
    if (this.#suffix.epoch !== epoch) {
      this.#suffix = { epoch, digits: this.#env.hash(`${nodeId}\n${epoch}`).slice(0, 8) }
    }
    return this.#suffix.digits
  }
}

function entryPlan({ path, by, edit }: Omit<Write, 'decide'>, decide: Write['decide']): Plan {
  return {
    writes: [{ path, decide, by, edit }],
    result: ([written]) => ({ entry: written!.entry! }),
  }
}

const NOTHING_PRECOMPUTED: Precomputed = {}

const WRONG_TARGET = {
  set: 'a glob names many; push to it',
  push: 'a push goes to a glob like users/*',
  patch: 'a glob names many; patch one by one',
}

type Patch = (data: string, patch: string, maxCharacters: number) => Steps<string>

const patches: Record<Exclude<PatchForm, 'add'>, Patch> = {
  merge: mergeData,
  'merge-patch': applyMergePatch,
  'json-patch': applyOperations,
}

const edits: Record<PatchForm, (patch: string, held: Entry) => Edit | undefined> = {
  merge: mergeEdit,
  'merge-patch': mergeEdit,
  'json-patch': operationsEdit,
  add: amountsIn,
}

/** Data up to this length can't exceed a limit on complexity. */
const SHORT = 2 * MAX_DEPTH

/** Characters of a fresh index: 16 of the stamp, 8 of the store. */
const INDEX_LENGTH = 24
