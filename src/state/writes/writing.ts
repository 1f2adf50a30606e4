import { type Entry, sizeOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { MAX_DEPTH, scanData, scanningData } from '../../core/json-scan.ts'
import { assertWritable, isGlob, matches, MAX_PATH_LENGTH, pathFault } from '../../core/path.ts'
import { atOnce, STEP_CHARACTERS, type Steps, Turns } from '../../core/turns.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Decide, Write, Writer, Written } from '../../store/store.ts'
import { LONG_CHARACTERS } from '../../store/store-engine.ts'
import { charactersOf, DELETE } from './batch.ts'
import { applyMergePatch, mergeData } from './merge.ts'
import { applyOperations } from './operations.ts'
import type { Uniqueness } from '../indexes.ts'
import type { Rules, Verdict } from '../rules/rules.ts'
import { Rewriting } from './rewriting.ts'
import { type Condition, isUnconditional, type Versions } from './version.ts'
import { applyAddition, PatchEdit } from './members.ts'
import { type Load, membersWeight, mergingWeight, WEIGHTS } from './weights.ts'

/**
 * The format of a patch: `merge`, a deep merge that removes nothing; `merge-patch`, RFC 7396; `json-patch`, RFC 6902;
 * `add`, numbers to add to members.
 */
export type PatchForm = 'merge' | 'merge-patch' | 'json-patch' | 'add'

/** The part of a write request that identifies its author. `by` is unset if authentication is off. */
interface Authored {
  readonly by?: Writer | undefined
}

/** The most entries of a glob that is deleted one by one: in a batch, for an offline client, or with a commit level. */
const MAX_LISTED_DELETES = 100_000

/** The size assumed for a glob delete, in characters. It is large so that only one such delete runs at a time. */
const LISTED_WEIGHT = 4 * 1024 * 1024

/** A single write, or one write of a batch. Data and patches are JSON text. */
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

/** The result of a write: the stored entry, or the number of entries deleted. */
export type WriteResult = { readonly entry: Entry } | { readonly deleted: number }

/** The store operations of one validated request. */
export interface Plan<Result = WriteResult> {
  readonly writes: readonly Write[]
  /** Builds the request's result from the store's result for each write of this plan. */
  result(written: readonly Written[]): Result
}

/** Any write request other than a delete. */
type DataRequest = Exclude<WriteRequest, { op: 'delete' }>

/** The outcome of applying a patch to the JSON text `base`: the patched text, or an error. */
interface Patched {
  readonly base: string
  readonly text?: string
  readonly error?: unknown
}

/** The results of patching and validating a write ahead of its commit. Recomputed if the entry changes first. */
interface Precomputed {
  readonly patched?: Patched | undefined
  readonly verdict?: Verdict | undefined
  readonly edit?: PatchEdit
  /** Makes the write filter run before the commit, even for short data. */
  readonly isEarly?: boolean
}

export interface PlannerOptions {
  readonly store: EntryStore
  readonly env: Env
  readonly versions: Versions
  readonly rules: Rules
  readonly uniqueness: Uniqueness | undefined
  readonly maxDataCharacters: number
  /** The paths and globs where concurrent patches are merged per JSON field. */
  readonly merge?: readonly string[] | undefined
}

/** Validates write requests, and turns them into store operations. */
export class Planner {
  readonly #options: PlannerOptions
  #suffix = { epoch: '', digits: '' }

  constructor(options: PlannerOptions) {
    this.#options = options
  }

  /** Makes a time slicer for planning many writes. */
  turns(): Turns {
    return new Turns(this.#options.env)
  }

  /** Creates the tracker that limits how much data the patches of one batch may rewrite. */
  rewriting(characters: number): Rewriting {
    return new Rewriting(this.#options.maxDataCharacters, characters)
  }

  /** Estimates the cost of a write before it runs, for admission control. */
  loadOf(request: WriteRequest): Load {
    const { op, path } = request
    if (op === 'delete' && isGlob(path)) return { weight: LISTED_WEIGHT }
    const [isPatch, length] = [op === 'patch', this.#options.store.lengthOf?.(path, 0) ?? 0]
    const long = length < LONG_CHARACTERS ? 0 : length
    const held = (isPatch || length > 0) && long === 0 ? this.#heldAt(path) : undefined
    const merges = op === 'patch' && this.#merges(request, held)
    const own = charactersOf([request])
    const growth = (merges ? WEIGHTS.mergedPatch : 1) * own
    const stored = (merges ? WEIGHTS.mergedEntry : 1) * (held?.data?.length ?? long)
    const judged = this.#options.rules.judges(path) ? WEIGHTS.judged * own : 0
    return { weight: growth + stored + membersWeight(held) + judged, growth, path, isPatch }
  }

  /** Estimates the CPU cost of a write, as a number of characters to process. */
  workOf(request: WriteRequest): number {
    const held = this.#heldAt(request.path)
    if (request.op !== 'patch') return this.loadOf(request).weight + (held?.data?.length ?? 0)
    if (this.#merges(request, held)) return mergingWeight(request.data, held)
    return this.loadOf(request).weight
  }

  /** Finds the lengths of stored entries that {@link Planner.workOf} leaves out, because the store is remote. */
  async remoteLengths(paths: readonly string[]): Promise<Map<string, number>> {
    // Spare a single write the round trip, since it shares its commit with no other.
    return (paths.length > 1 ? this.#options.store.lengthsOf?.(paths) : undefined) ?? new Map()
  }

  /** Returns the entry at `path` if it is readable synchronously. Ignores errors; the later write reports them. */
  #heldAt(path: string): Entry | undefined {
    if (pathFault(path) !== undefined || this.#options.store.disk?.reopening !== undefined)
      return undefined
    try {
      return this.#options.store.readNow?.(path)
    } catch {
      return undefined
    }
  }

  /**
   * Validates a write request and returns its store operations. Only a glob delete returns a promise.
   * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED, SKERRY_JSON_INVALID, SKERRY_DATA_TOO_LARGE,
   * SKERRY_CONDITION_INVALID, SKERRY_ROUTE_CLOSED
   */
  plan(request: WriteRequest): Plan | Promise<Plan> {
    if (request.op === 'delete') return this.#delete(request)
    this.#assertWrites(request)
    scanData(request.data)
    return this.#planOf(request, NOTHING_PRECOMPUTED)
  }

  /**
   * Plans a write, and runs its patch, filter and schema check ahead of the commit, in time slices. Inside the commit,
   * that work would block other writes.
   * @param batch tracks the limits of the batch that contains the request
   */
  async planInTurns(request: WriteRequest, turns: Turns, batch?: Rewriting): Promise<Plan> {
    if (request.op === 'delete') return this.#delete(request, batch)
    this.#assertWrites(request)
    const { store } = this.#options
    await turns.run(scanningData(request.data))
    // Prefetch a long entry only now, or it could leave the cache again. The write itself reports a failed read.
    if (request.op === 'patch' && store.readNow && store.lengthOf?.(request.path))
      await store.read(request.path).catch(() => undefined)
    return this.#planOf(request, await turns.run(this.#planning(request, batch)), batch)
  }

  *#planning(request: DataRequest, batch: Rewriting | undefined): Steps<Precomputed> {
    const { op, path, data } = request
    const held = () => this.#heldAt(path)?.data ?? undefined
    const base = op !== 'patch' ? undefined : batch ? batch.baseOf(path, held) : held()
    const isEarly = batch?.isLong === true
    const isMinted = op === 'push' && (isEarly || data.length >= STEP_CHARACTERS)
    // Generate a push's path now, since its write filter needs it. The commit reuses that path.
    const stamp = isMinted ? this.#options.store.nextStamp?.() : undefined
    const at = stamp === undefined ? path : this.#pushed(path, stamp)
    const precomputed = yield* this.#precomputing(request, at, base, { isEarly })
    const text = precomputed.verdict?.text ?? (op === 'set' ? data : precomputed.patched?.text)
    if (op !== 'push' && text !== undefined) batch?.sets(path, text)
    const { patched } = precomputed
    if (op !== 'patch' || patched?.text === undefined) return precomputed
    const seen = patched.base.length + data.length >= STEP_CHARACTERS && this.#heldAt(path)
    if (!seen || seen.data !== base) return precomputed
    const edit = this.#editOf(request)
    yield* edit.preparing(seen, patched.text, text)
    return { edit, ...precomputed }
  }

  /** Precomputes a write's patch result and its filter and schema checks. `known` holds earlier results to reuse. */
  *#precomputing(
    request: DataRequest,
    path: string,
    base: string | undefined,
    known = NOTHING_PRECOMPUTED,
  ): Steps<Precomputed> {
    let { patched } = known
    if (request.op === 'patch' && patched?.base !== base) {
      patched = base === undefined ? undefined : yield* this.#patching(base, request)
    }
    const text = request.op === 'patch' ? patched?.text : request.data
    const { rules } = this.#options
    if (text === undefined) return { patched }
    const isLate = isGlob(path) || (text.length < STEP_CHARACTERS && !known.isEarly)
    if (isLate && rules.hasWriteFilter(path)) return { patched }
    return { patched, verdict: yield* rules.judging(path, text, request.by, known.verdict) }
  }

  #planOf(request: DataRequest, planned: Precomputed, batch?: Rewriting): Plan {
    const { op, data, by } = request
    let known = planned
    const precomputing = (held: Entry | undefined, path: string) =>
      this.#precomputing(request, path, held?.data ?? undefined, known)
    // The entry may have changed since the plan, and a push may get its path only in the commit.
    function* prepare(held: Entry | undefined, path: string): Steps<void> {
      const characters = data.length + (held?.data?.length ?? 0)
      if (characters >= STEP_CHARACTERS) known = yield* precomputing(held, path)
    }
    const { path, edit, decide } =
      op === 'patch'
        ? this.#patch(request, () => known, batch)
        : op === 'set'
          ? this.#set(request, () => known)
          : this.#push(request, () => known)
    const mayBeLong = op === 'patch' || data.length >= STEP_CHARACTERS
    return {
      writes: [{ path, decide, by, edit, prepare: mayBeLong ? prepare : undefined }],
      result: ([written]) => ({ entry: written!.entry! }),
    }
  }

  /**
   * Deletes all entries of a glob with one range delete. Returns undefined if the request is not a glob delete, or if
   * the store does not support range deletes.
   * @throws the errors of {@link Planner.plan}
   */
  deleteAll(request: WriteRequest): Promise<number> | undefined {
    const { op, path, by } = request
    if (op !== 'delete' || !isGlob(path)) return undefined
    this.#assertDeletes(request)
    return this.#options.store.deleteAll?.(path, (at) => this.#options.rules.delete(at, by), by)
  }

  #set(request: WriteRequest & { op: 'set' }, known: () => Precomputed): Write {
    const { path, data, by } = request
    const decide: Decide = (...seen) => {
      this.#assertCondition(request, ...seen)
      return this.#admitted(path, data, by, known().verdict)
    }
    return { path, decide }
  }

  #push({ path: glob, data, by }: WriteRequest & { op: 'push' }, known: () => Precomputed): Write {
    let path = glob
    const mint = (stamp: bigint, collisions?: number): string => {
      // Keep the path that the write filter has seen, since the filter's result may depend on it.
      const filtered = collisions === 0 ? known().verdict?.filteredAt : undefined
      return (path = filtered ?? this.#pushed(glob, stamp))
    }
    return { path: mint, decide: () => this.#admitted(path, data, by, known().verdict) }
  }

  #patch(
    request: WriteRequest & { op: 'patch' },
    known: () => Precomputed,
    batch?: Rewriting,
  ): Write {
    const { path } = request
    const count = batch?.counter(path)
    const { edit = this.#editOf(request) } = known()
    const decide: Decide = (held, isDamaged) => {
      if (isDamaged) throw skerryError('ENTRY_DAMAGED', path)
      this.#assertCondition(request, held)
      if (held === undefined) throw skerryError('NOT_FOUND', path)
      const { patched: early, verdict } = known()
      const { text: patched, error } =
        early?.base === held.data ? early : atOnce(this.#patching(held.data!, request))
      if (patched === undefined) throw error
      const members = edit.check(held, patched)
      count?.(patched.length + membersWeight(held), members)
      return this.#admitted(path, patched, request.by, verdict)
    }
    return { path, edit: edit.of, decide }
  }

  #editOf(request: WriteRequest & { op: 'patch' }): PatchEdit {
    return new PatchEdit(request, (held) => this.#merges(request, held))
  }

  /** True if the patch must be merged by field. With merge metadata, a whole write would lose concurrent additions. */
  #merges({ path, form }: WriteRequest & { op: 'patch' }, held: Entry | undefined): boolean {
    if (form === 'add' || held?.members !== undefined) return true
    return this.#options.merge?.some((key) => matches(key, path)) === true
  }

  /** Applies a patch to `base`. Returns an error instead of throwing, since a failed precondition is reported first. */
  *#patching(
    base: string,
    { data, form = 'merge' }: WriteRequest & { op: 'patch' },
  ): Steps<Patched> {
    try {
      const text =
        form === 'add'
          ? applyAddition(base, data)
          : yield* patches[form](base, data, this.#options.maxDataCharacters)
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
    if (isGlob(path)) return this.#expand(path, by, batch)
    this.#options.rules.delete(path, by)
    const checked: Decide = (...seen) => {
      this.#assertCondition(request, ...seen)
      return null
    }
    const decide = isUnconditional(request) ? DELETE : checked
    return { writes: [{ path, decide, by }], result: countDeleted }
  }

  /**
   * Plans a delete for each entry that matches the glob.
   * @param total is shared by the globs of a batch, or a repeated glob would multiply the memory
   */
  async #expand(glob: string, by: Writer | undefined, total = { listedDeletes: 0 }): Promise<Plan> {
    const { store, rules } = this.#options
    const writes: Write[] = []
    const expansion = { glob, seq: 0, generation: store.generation, count: 0, characters: 0 }
    expansion.seq = await store.visit(glob, (entry) => {
      if (++total.listedDeletes > MAX_LISTED_DELETES && store.deleteAll !== undefined) {
        throw skerryError('DELETE_TOO_LARGE', glob, MAX_LISTED_DELETES)
      }
      // Run the filter before any write: one refusal cancels the delete of the whole glob.
      rules.delete(entry.path, by)
      expansion.count = writes.push({ path: entry.path, decide: DELETE, by, expansion })
      expansion.characters += sizeOf(entry)
    })
    return { writes, result: countDeleted }
  }

  #assertDeletes(request: WriteRequest & { op: 'delete' }): void {
    const { path } = request
    assertWritable(path)
    this.#options.rules.assertOpen(path, 'delete')
    if (isGlob(path) && !isUnconditional(request)) {
      throw skerryError('CONDITION_INVALID', 'a glob names many; delete one by one')
    }
  }

  /** Throws if a conditional write's precondition fails, or can't be checked because the entry is damaged. */
  #assertCondition(
    request: Condition & { readonly path: string },
    ...[held, isDamaged]: Parameters<Decide>
  ): void {
    const { path } = request
    if (isDamaged && !isUnconditional(request)) throw skerryError('ENTRY_DAMAGED', path)
    this.#options.versions.assert(path, held, request)
  }

  /** Runs the write filters, checks the size limit and unique constraints, and returns the data to store. */
  #admitted(
    path: string,
    data: string,
    by: Writer | undefined,
    verdict: Verdict | undefined,
  ): string {
    const admitted = this.#options.rules.write(path, data, by, verdict)
    this.#assertSize(admitted)
    this.#options.uniqueness?.claim(path, admitted)
    return admitted
  }

  /** Validates a write's path, and the size and encoding of its data. The caller checks the JSON syntax. */
  #assertWrites({ op, path, data }: DataRequest): void {
    assertWritable(path)
    this.#options.rules.assertOpen(path, 'write')
    if (isGlob(path) !== (op === 'push')) throw skerryError('PATH_INVALID', path, WRONG_TARGET[op])
    if (op === 'push' && path.length - 1 + INDEX_LENGTH > MAX_PATH_LENGTH) {
      throw skerryError('PATH_INVALID', path, 'no index fits behind it; use a shorter glob')
    }
    this.#assertSize(data)
    // Data must survive being encoded as UTF-8.
    if (!(data as string & { isWellFormed(): boolean }).isWellFormed()) {
      throw skerryError('JSON_INVALID', 'it holds half of a surrogate pair; escape it as \\ud8…')
    }
  }

  #assertSize(data: string): void {
    const max = this.#options.maxDataCharacters
    if (data.length > max) throw skerryError('DATA_TOO_LARGE', max)
  }

  /** Generates the path of a push. Its last eight digits keep different nodes from generating the same path. */
  #pushed(glob: string, stamp: bigint): string {
    const { nodeId, epoch } = this.#options.store
    if (this.#suffix.epoch !== epoch) {
      this.#suffix = { epoch, digits: this.#options.env.hash(`${nodeId}\n${epoch}`).slice(0, 8) }
    }
    return glob.slice(0, -1) + stamp.toString(16).padStart(16, '0') + this.#suffix.digits
  }
}

function countDeleted(written: readonly Written[]): WriteResult {
  return { deleted: written.filter(({ changed }) => changed).length }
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

/** JSON up to this length is too short to exceed the nesting limit, so the check of its complexity is skipped. */
const SHORT = 2 * MAX_DEPTH

/** The length of the id generated for a pushed entry: 16 hex digits of its timestamp, and 8 for the store. */
const INDEX_LENGTH = 24
