import { SkerryError } from '../../core/errors.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import type { Reads } from '../../core/reads.ts'
import type { StateParts } from '../../state/parts.ts'
import { readTask } from '../../state/rules/task-entry.ts'
import type { Attempt } from '../../state/transactions/transactions.ts'
import { PARENT_TASK } from '../../state/writes/checks.ts'
import { commitPlan } from '../../state/writes/commit.ts'
import { allWithKey } from '../../state/writes/once.ts'
import { asEffects, planAll } from '../../state/writes/plans.ts'
import { isGlobDelete, type WriteRequest } from '../../state/writes/writing.ts'
import type { Write } from '../../store/entry-store.ts'
import { guardRepeat, type PossibleRepeat } from './doubt.ts'

export interface Ending {
  readonly path: string
  readonly key: string
  /** Set if it may have run before a loss. */
  readonly repeat: PossibleRepeat | undefined
  /** The write that ends the task. */
  readonly end: Write
  /** Calls the task's `run`. */
  readonly run: (read: Reads) => unknown
  /** True if an effect has happened, whose outcome must be stored even if the task was cancelled meanwhile. */
  readonly hasEffect: boolean
  /** Rejects with a `FunctionTimeout` when the try is aborted. */
  readonly aborted: Promise<never>
}

/** Runs the `run` of a scheduled task as a transaction, and commits its writes once, together with the task's end. */
export async function endWithRun(parts: StateParts, ending: Ending): Promise<void> {
  const { transactions, reads } = parts.functions
  let hasEnded = false
  try {
    hasEnded = await transactions.run(reads, (attempt) => attemptRun(parts, ending, attempt))
  } catch (error) {
    // The additions show that it has run before a restore, and a peer has brought them back.
    if (!(error instanceof SkerryError) || error.code !== 'SKERRY_ALREADY_WRITTEN') throw error
  }
  if (!hasEnded) await parts.store.write([ending.end])
}

/** Resolves to false if it has written nothing. The end of such a task is no decision, whose loss would pause the node. */
async function attemptRun(
  parts: StateParts,
  { path, key, repeat, end, run, hasEffect, aborted }: Ending,
  attempt: Attempt,
): Promise<boolean> {
  const { store, functions } = parts
  await attempt.trackRead(path)
  await store.catchUp?.()
  const isCancelled = readTask((await store.read(path))?.data).record.key !== key
  if (isCancelled && !hasEffect) return false
  const deciding = attempt.run.decide(run, functions.maxDataCharacters)
  const returned = await Promise.race([deciding, aborted])
  for (const request of returned) assertAllowed(request, path)
  // A task that sets itself again must not undo its cancel.
  const requests = allWithKey(returned, key)
    .filter((each) => !isCancelled || each.path !== path)
    .map((each) => ({ ...each, [PARENT_TASK]: { key, notRunUntil: repeat?.notRunUntil } }))
  if (requests.length === 0) {
    await store.write([attempt.check])
    return false
  }
  // The entry can't tell a task that another server has ended from a cancelled one, but the key can.
  const once: Write = { path, decide: () => undefined, idempotencyKey: key, requestDigest: 'task' }
  const { writes } = asEffects(await planAll(functions.planner, requests))
  const guarded = repeat ? await guardRepeat(parts, path, repeat, { requests, writes }) : writes
  const plan = { writes: [once, attempt.check, end, ...guarded], result: () => [] }
  const { isRepeat } = await commitPlan(functions, () => plan, {})
  return !isRepeat
}

function assertAllowed(request: WriteRequest, path: string): void {
  if (isGlobDelete(request)) refuseMistake('a scheduled task must name each entry that it deletes')
  if (request.op === 'patch' && request.path === path)
    refuseMistake("a scheduled task ends with its 'run'; to go on, set its path instead of a patch")
}
