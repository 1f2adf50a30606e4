import type { CommitAsked, Committer } from '../../core/commitment.ts'
import { skerryError } from '../../core/errors.ts'
import type { Turns } from '../../core/turns.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Write, Written } from '../../store/store.ts'
import { charactersOf, itemWrite, MAX_BATCH_WRITES, ofItem } from './batch.ts'
import {
  changesOf,
  commitAsked,
  CommitError,
  type CommitOptions,
  type Performed,
} from './commitment.ts'
import { submitPrepared } from './preparation.ts'
import type { Rules } from '../rules/rules.ts'
import type { Plan, Planner, WriteRequest, WriteResult } from './writing.ts'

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

  /** Performs one write, and resolves once it is durable locally. With `turns`, the work is done in time slices. */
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
      const plan = turns ? planner.planInTurns(request, turns) : planner.plan(request)
      return plan instanceof Promise
        ? plan.then((made) => this.#write(asked, made, turns, charactersOf([request])))
        : this.#carryOut(plan, asked)
    } catch (error) {
      return rejected(error)
    }
  }

  #carryOut(plan: Plan, asked: CommitAsked | undefined): Promise<Performed<WriteResult>> {
    if (asked !== undefined) return this.#write(asked, plan)
    // Most writes have no commit level, and this path saves them two promises.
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
    const plans: Plan[] = []
    const writes: Write[] = []
    const { planner } = this.#parts
    const characters = charactersOf(requests)
    const rewriting = planner.rewriting(characters)
    for (const [item, request] of requests.entries()) {
      const plan = await planner.planInTurns(request, turns, rewriting).catch((error: unknown) => {
        throw ofItem(item, error)
      })
      plans.push(plan)
      await turns.each(plan.writes, (write) => writes.push(itemWrite(item, write)))
    }
    const result = (written: readonly Written[]): WriteResult[] => {
      let at = 0
      return plans.map((plan) => plan.result(written.slice(at, (at += plan.writes.length))))
    }
    return this.#write(asked, { writes, result }, turns, characters)
  }

  /** Applies writes to the store. With a commit level, first reserves a slot among the writes that await peers. */
  async #write<T extends WriteResult | WriteResult[]>(
    asked: CommitAsked | undefined,
    plan: Plan<T>,
    turns?: Turns,
    characters?: number,
  ): Promise<Performed<T>> {
    const { store, planner, rules, committer } = this.#parts
    const { writes } = plan
    const place = asked && (await committer.reserve(asked))
    const submit = (all: readonly Write[]) => store.write(all, turns && characters)
    const writing = turns ? submitPrepared(writes, turns, submit) : submit(writes)
    const written = await writing.catch((error: unknown) => {
      place?.release()
      throw error
    })
    const commitment = place?.wait(await planner.turns().run(changesOf(written)))
    const result = plan.result(written)
    for (const each of [result].flat()) if ('entry' in each) rules.afterWrite(each.entry.path)
    return { result, commitment }
  }
}

/**
 * Waits until a write has reached its requested commit level (such as QUORUM), if any, and returns its result.
 * @throws CommitError if the level is not reached in time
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
