import type { CommitAsked, Committer } from '../../core/commitment.ts'
import { skerryError } from '../../core/errors.ts'
import type { Turns } from '../../core/turns.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Write, Written } from '../../store/store.ts'
import { itemWrites, MAX_BATCH_WRITES, ofItem } from './batch.ts'
import {
  changesOf,
  commitAsked,
  CommitError,
  type CommitOptions,
  type Performed,
} from './commitment.ts'
import type { Rules } from '../rules/rules.ts'
import { type Planning, StalePlan } from './rewriting.ts'
import type { Plan, Planner, WriteRequest, WriteResult } from './writing.ts'

/** The characters that one commit may patch again; beyond them the write is planned anew. */
const MAX_REPEATED_CHARACTERS = 256 * 1024

/** The most plans of one write. The commit of the last one patches any amount, so a busy entry starves no writer. */
const MAX_PLANS = 4

export interface WriterParts {
  readonly store: Pick<EntryStore, 'write'>
  readonly planner: Planner
  readonly rules: Rules
  readonly committer: Committer
}

/** Performs single writes and atomic batches, and waits for their commit level. */
export class Writer {
  readonly #parts: WriterParts

  constructor(parts: WriterParts) {
    this.#parts = parts
  }

  /** See `State.perform`. */
  perform(
    request: WriteRequest,
    options: CommitOptions,
    turns?: Turns,
  ): Promise<Performed<WriteResult>> {
    // Deliberately not async: most writes are planned synchronously, and each await costs microtasks.
    try {
      const asked = commitAsked(options)
      const { planner } = this.#parts
      const deleting = asked === undefined ? planner.deleteAll(request) : undefined
      if (deleting !== undefined) {
        return deleting.then((deleted) => ({ result: { deleted }, commitment: undefined }))
      }
      if (turns !== undefined) {
        return replanned(turns, async (planning) =>
          this.#carryOut(await planner.planInTurns(request, planning), asked),
        )
      }
      const plan = planner.plan(request)
      return plan instanceof Promise
        ? plan.then((made) => this.#carryOut(made, asked))
        : this.#carryOut(plan, asked)
    } catch (error) {
      return rejected(error)
    }
  }

  #carryOut(plan: Plan, asked: CommitAsked | undefined): Promise<Performed<WriteResult>> {
    if (asked === undefined) return this.#writeHere(plan)
    return this.#write(asked, plan.writes, (written) => plan.result(written))
  }

  /** The fast path for writes without a commit level. */
  #writeHere(plan: Plan): Promise<Performed<WriteResult>> {
    const { store, rules } = this.#parts
    return store.write(plan.writes).then((written) => {
      const result = plan.result(written)
      if ('entry' in result) rules.afterWrite(result.entry.path)
      return { result, commitment: undefined }
    })
  }

  /** Performs the writes atomically; resolves once they are durable locally. */
  async performAll(
    requests: readonly WriteRequest[],
    options: CommitOptions,
    turns = this.#parts.planner.turns(),
  ): Promise<Performed<WriteResult[]>> {
    const asked = commitAsked(options)
    if (requests.length > MAX_BATCH_WRITES) throw skerryError('BATCH_TOO_LARGE', MAX_BATCH_WRITES)
    return replanned(turns, (planning) => {
      return this.#writeAll(requests, asked, {
        ...planning,
        rewriting: this.#parts.planner.rewriting(),
      })
    })
  }

  async #writeAll(
    requests: readonly WriteRequest[],
    asked: CommitAsked | undefined,
    planning: Planning,
  ): Promise<Performed<WriteResult[]>> {
    const plans: Plan[] = []
    const writes: Write[] = []
    const { planner } = this.#parts
    const { turns } = planning
    for (const [item, request] of requests.entries()) {
      const plan = await planner.planInTurns(request, planning).catch((error: unknown) => {
        throw ofItem(item, error)
      })
      if (turns.isOver) await turns.next()
      plans.push(plan)
      for (const write of itemWrites(item, plan.writes)) writes.push(write)
    }
    return this.#write(asked, writes, (written) => {
      let at = 0
      return plans.map((plan) => plan.result(written.slice(at, (at += plan.writes.length))))
    })
  }

  /** Writes, after reserving a slot if there is a commit level. */
  async #write<T extends WriteResult | WriteResult[]>(
    asked: CommitAsked | undefined,
    writes: readonly Write[],
    resultOf: (written: readonly Written[]) => T,
  ): Promise<Performed<T>> {
    const { store, rules, committer } = this.#parts
    const place = asked && (await committer.reserve(asked))
    const written = await store.write(writes).catch((error: unknown) => {
      place?.release()
      throw error
    })
    const commitment = place?.wait(changesOf(written))
    const result = resultOf(written)
    for (const each of [result].flat()) if ('entry' in each) rules.afterWrite(each.entry.path)
    return { result, commitment }
  }
}

/** Plans and commits a write again while its commit finds the plan stale. */
async function replanned<T>(turns: Turns, attempt: (planning: Planning) => Promise<T>): Promise<T> {
  for (let plans = 1; plans < MAX_PLANS; plans++) {
    try {
      return await attempt({ turns, repeatable: MAX_REPEATED_CHARACTERS })
    } catch (error) {
      if (!(error instanceof StalePlan)) throw error
    }
  }
  return attempt({ turns })
}

/**
 * Waits for the commit level, if any.
 * @throws CommitError if it is not reached in time
 */
export async function reached<T extends WriteResult | WriteResult[]>({
  result,
  commitment,
}: Performed<T>): Promise<T> {
  const found = await commitment
  if (found?.reached === false) throw new CommitError(found, [result].flat())
  return result
}

async function rejected(thrown: unknown): Promise<never> {
  throw thrown
}
