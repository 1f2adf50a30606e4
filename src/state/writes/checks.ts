import { conditionMistake } from '../../core/mistakes/arguments.ts'
import { othersIn } from '../../core/mistakes/options.ts'
import { CREATE_ONLY, describeWriteOption } from '../../core/mistakes/write-options.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import type { ParentTask } from '../rules/task-entry.ts'

// The keys are symbols to keep them apart from a caller's options, and out of a request's digest.

/**
 * Whether the data of a patch is checked for mistakes. Default: only if it names no `form`. So links, restores and
 * queued patches without `checked` never are, and a caller who has chosen the format gets exactly that format.
 */
export const CHECKS_PATCH = Symbol('checksPatch')

/** Set if the data was printed from JavaScript's values, in which a read may have rounded long numbers. */
export const FROM_VALUES = Symbol('fromValues')

/** Set for a write from the outbox of a device, which may be of an earlier release. */
export const FROM_OUTBOX = Symbol('fromOutbox')

/** The timestamp of a write from an outbox. */
export const MADE_AT = Symbol('madeAt')

/** Set for a recovered version that has passed the write filter before. The filter can refuse it, but not change it. */
export const RECOVERED = Symbol('recovered')

/** Set for a restore or an undo. Its caller has not sent the data, and may not see all of it. */
export const FROM_HISTORY = Symbol('fromHistory')

/** Set for the effect of a call whose path has the call's id. Only a repeat of that call can have created the entry. */
export const HAS_CALL_ID = Symbol('hasCallId')

/** Set for a write that may store the call of an action: one that runs it, or recovers it. */
export const STORES_CALL = Symbol('storesCall')

/** The time in milliseconds before which a scheduled task of this write must not begin. */
export const NOT_BEFORE = Symbol('notBefore')

/** The scheduled task whose `run` makes this write. */
export const PARENT_TASK = Symbol('parentTask')

/** Called in the commit with the data that a write would store and the data that it replaces. Throws to refuse it. */
export const ON_STORE = Symbol('onStore')

export interface Recovery {
  /** Called with the data that the filter would have stored instead. */
  readonly onChanged?: (filtered: string) => void
  /** True for an effect from the seal of a call. No filter is asked, since a refusal would leave half of the call. */
  readonly isSealed?: boolean | undefined
}

export interface Checked {
  readonly [RECOVERED]?: Recovery | undefined
  readonly [FROM_VALUES]?: boolean
  readonly [FROM_OUTBOX]?: boolean
  readonly [MADE_AT]?: bigint
  readonly [FROM_HISTORY]?: boolean
  readonly [HAS_CALL_ID]?: boolean
  readonly [STORES_CALL]?: boolean
  readonly [NOT_BEFORE]?: number
  readonly [PARENT_TASK]?: ParentTask
  readonly [CHECKS_PATCH]?: boolean
  readonly [ON_STORE]?: (data: string, before: string) => void
}

const COMMIT_OPTIONS = ['commit', 'commitTimeoutMs', 'idempotencyKey']

/** The fields that requests have besides those that their kind of write honours. */
const INTERNAL = ['idempotencyKey', 'refusesRetry', 'isKeyShared']

/** Refuses the options that a request would ignore. */
export function checkWriteOptions(
  request: Checked & { readonly ifNoneMatch?: unknown },
  honoured: readonly string[],
): void {
  if (request.ifNoneMatch === true) refuseMistake(`'ifNoneMatch' can't be true; ${CREATE_ONLY}`)
  const name = othersIn(request, honoured).find((other) => !INTERNAL.includes(other))
  if (name === undefined) return
  const known = [...honoured.filter((each) => /^(if|form)/.test(each)), ...COMMIT_OPTIONS]
  refuseMistake(describeWriteOption(name, known))
}

/** Refuses the options that a push or a whole batch would ignore. */
export function checkCommitOptions(options: object): void {
  refuseMistake(conditionMistake(options))
  const [name] = othersIn(options, [...COMMIT_OPTIONS, 'from'])
  if (name !== undefined) refuseMistake(describeWriteOption(name, COMMIT_OPTIONS))
}
