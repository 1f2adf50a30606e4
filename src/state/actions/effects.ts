import { type ActionCall, parentOf } from '../../core/action.ts'
import { SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { principalName, type Writer } from '../../store/entry-store.ts'
import type { StateOptions } from '../options.ts'
import type { AnyAction } from '../rules/actions.ts'
import type { FunctionRun } from '../transactions/function-run.ts'
import { BatchError } from '../writes/batch.ts'
import type { EffectWriter } from '../writes/guard.ts'
import { isGlobDelete, type WriteRequest } from '../writes/writing.ts'

/** An error of an action's function or writes. The caller must not learn more than that there was one. */
export class ActionFailure extends Error {}

/** The errors by which a rule of the app rejects an effect. */
const REJECTIONS = ['SKERRY_FILTER_REFUSED', 'SKERRY_SCHEMA_VIOLATED', 'SKERRY_VALUE_TAKEN']

const LATE_REFUSAL =
  "the function has called 'refuse' after it had returned, so the call was not refused; await each check"

interface StoredCall {
  readonly path: string
  readonly args: unknown
  readonly by: Writer | undefined
}

export interface EffectParts extends Pick<StateOptions, 'actionFailed'> {
  /** The limit for one entry, and for all effects of a call, as for the body of a batch. */
  readonly maxDataCharacters: number
}

/**
 * Runs the function of an action, and returns its writes.
 * @throws SKERRY_ACTION_REFUSED, ActionFailure
 */
export async function effectsOf(
  action: AnyAction,
  { path, args, by }: StoredCall,
  run: FunctionRun,
  { actionFailed, maxDataCharacters }: EffectParts,
): Promise<WriteRequest[]> {
  let hasReturned = false
  const call: ActionCall = {
    parent: parentOf(path),
    principal: principalName(by),
    refuse(why) {
      if (hasReturned) actionFailed?.({ path, error: skerryError('CALL_MISTAKEN', LATE_REFUSAL) })
      return run.fail(skerryError('ACTION_REFUSED', String(why)))
    },
  }
  try {
    const requests = await run.decide((read) => action.run(read, args, call), maxDataCharacters)
    hasReturned = true
    // An id of `*` in the arguments would delete all entries.
    if (requests.some(isGlobDelete))
      throw new Error('an action must name each entry that it deletes')
    const writer = by && effectWriter(by)
    return requests.map((request) => ({ ...request, by: writer }))
  } catch (error) {
    if (error instanceof SkerryError && error.code === 'SKERRY_ACTION_REFUSED') throw error
    throw new ActionFailure('', { cause: error })
  }
}

/** Turns the error of an effect into a refusal or a failure. Other errors, such as those of the disk, stay. */
export function ofEffect(error: unknown): unknown {
  const isOfEffect =
    error instanceof BatchError ||
    (error instanceof SkerryError && error.status < 500 && !isOfCall(error))
  if (!isOfEffect) return error
  if (!REJECTIONS.includes(error.code)) return new ActionFailure('', { cause: error })
  const { message } = error instanceof BatchError ? (error.cause as Error) : error
  return skerryErrorFrom(error, 'ACTION_REFUSED', message)
}

function isOfCall({ code }: SkerryError): boolean {
  return /^SKERRY_(CALL_INVALID|ALREADY_WRITTEN|IDEMPOTENCY_KEY_REUSED|COMMIT)/.test(code)
}

function effectWriter(caller: Writer): EffectWriter {
  const { name = '', authenticated = false } = caller
  return { name, authenticated, may: () => true, actsFor: caller }
}
