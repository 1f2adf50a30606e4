import { othersIn } from '../../core/mistakes/options.ts'
import { writeOptionMistake } from '../../core/mistakes/write-options.ts'
import { type Doubt, report } from '../../core/strictness.ts'

// A write is checked for mistakes only if its interface asks for that, so links, restores and the outboxes of earlier
// releases never are. The keys are symbols to keep them apart from a caller's options, and out of a request's digest.

/** The handler of the doubts about a request's options and conditions. */
export const DOUBT = Symbol('doubt')

/** Set to check the data of a patch too. A caller who has chosen the format gets exactly that format. */
export const CHECKS_PATCH = Symbol('checksPatch')

/** Set for a write from the outbox of a device, which may be of an earlier release. */
export const FROM_OUTBOX = Symbol('fromOutbox')

/** Set for a recovered version that has passed the write filter before. The filter can refuse it, but not change it. */
export const RECOVERED = Symbol('recovered')

/** Set for a restore or an undo. Its caller has not sent the data, and may not see all of it. */
export const FROM_HISTORY = Symbol('fromHistory')

/** Set for a write that may store the call of an action: one that runs it, or recovers it. */
export const STORES_CALL = Symbol('storesCall')

export interface Recovery {
  /** Called with the data that the filter would have stored instead. */
  readonly onChanged?: (filtered: string) => void
}

export interface Checked {
  readonly [RECOVERED]?: Recovery | undefined
  readonly [FROM_OUTBOX]?: boolean
  readonly [FROM_HISTORY]?: boolean
  readonly [STORES_CALL]?: boolean
  readonly [DOUBT]?: Doubt | undefined
  readonly [CHECKS_PATCH]?: boolean
}

const COMMIT_OPTIONS = ['commit', 'commitTimeoutMs', 'idempotencyKey']

/** The fields that requests have besides those that their kind of write honours. */
const INTERNAL = ['idempotencyKey', 'refusesRetry', 'isKeyShared']

/**
 * Reports the options that a request ignores.
 * @param overwrite the JSON before and after a `set`, if its entry exists
 */
export function checkWriteOptions(
  request: Checked & { readonly ifNoneMatch?: unknown },
  honoured: readonly string[],
  overwrite?: readonly [before: string, after: string],
): void {
  const doubt = request[DOUBT]
  if (doubt === undefined) return
  const names = othersIn(request, honoured).filter((name) => !INTERNAL.includes(name))
  if (request.ifNoneMatch === true) names.push('ifNoneMatch')
  if (names.length === 0) return
  const known = [...honoured.filter((name) => /^(if|form)/.test(name)), ...COMMIT_OPTIONS]
  report(writeOptionMistake(picked(request, names), known, overwrite), doubt)
}

/** Reports the options that a push or a whole batch ignores. */
export function checkCommitOptions(options: object, doubt: Doubt): void {
  const names = othersIn(options, [...COMMIT_OPTIONS, 'from'])
  report(writeOptionMistake(picked(options, names), COMMIT_OPTIONS), doubt)
}

function picked(options: object, names: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(Object.entries(options).filter(([name]) => names.includes(name)))
}
