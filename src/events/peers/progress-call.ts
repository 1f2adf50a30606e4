import { isObject } from '../../core/value.ts'

/** The most event keys in one list of a call or reply. It equals the largest batch. */
export const MAX_CALL_KEYS = 10_000

/** The first key that a consumer may still have to handle. */
export interface Position {
  readonly key: string
  /** True while it is only where the consumer was told to start. Otherwise all lower keys are handled. */
  readonly isStart: boolean
}

/** A request to one member's copy of a shared consumer's progress. */
export interface ProgressCall {
  readonly name: string
  /** Sent only by a member that runs the consumer. A call without it creates no copy, so it undoes no `forget`. */
  readonly position?: Position | undefined
  /** Keys to save as handled. Needs `position`. */
  readonly add?: readonly string[]
  /** Asks which of these keys are handled. */
  readonly check?: readonly string[]
  /** Asks for a page of the handled keys from this one on. */
  readonly listFrom?: string
  /** Deletes a part of the copy, since the whole could outlast the call's timeout. Repeat it while the reply has `copy`. */
  readonly forget?: boolean
}

/** A `full` copy has merged the whole progress of the other members, so it counts towards a read quorum. */
export type CopyState = 'partial' | 'full'

/** How a member runs a consumer. */
export interface ConsumerMode {
  readonly isShared: boolean
  readonly by?: string | undefined
  /** The lowest key that the member has read, and does not know to be handled. */
  readonly waitingFrom?: string | undefined
  /** True once the member has read the backlog since its start, so that `waitingFrom` covers it. */
  readonly hasResumed?: boolean | undefined
}

export interface ProgressReply {
  /** The answer to `check` or `listFrom`. */
  readonly handled: readonly string[]
  readonly position?: Position | undefined
  /** A key at or above all that the member has saved as handled; empty if there are none. Absent up to 0.9.0. */
  readonly newest?: string | undefined
  /** Absent if the member has no shared progress under this name. */
  readonly copy?: CopyState | undefined
  /** Absent if the member does not run the consumer. */
  readonly runs?: ConsumerMode | undefined
  /** A key at or below the events that waited when the member last ran the consumer. Absent if none did. */
  readonly backlogFrom?: string | undefined
  /** The members that this one replicates entries with, also while their links are down. Absent if there are none. */
  readonly linkedWith?: readonly string[] | undefined
}

export function isProgressCall(value: unknown): value is ProgressCall {
  if (!isObject(value)) return false
  const { name, position, add, check = [], listFrom = '', forget = false } = value
  return (
    typeof name === 'string' &&
    name !== '' &&
    (position === undefined ? add === undefined : isPosition(position)) &&
    (add === undefined || areKeys(add)) &&
    areKeys(check) &&
    areKeys([listFrom]) &&
    typeof forget === 'boolean'
  )
}

export function isProgressReply(value: unknown): value is ProgressReply {
  if (!isObject(value)) return false
  const { handled, position, newest = '', copy, runs, backlogFrom = '', linkedWith = [] } = value
  return (
    areKeys(handled) &&
    (position === undefined || isPosition(position)) &&
    (copy === undefined || copy === 'partial' || copy === 'full') &&
    (runs === undefined || isMode(runs)) &&
    areKeys([newest, backlogFrom]) &&
    Array.isArray(linkedWith) &&
    linkedWith.every((id) => typeof id === 'string')
  )
}

function isMode(value: unknown): boolean {
  if (!isObject(value)) return false
  const { isShared, by = '', waitingFrom = '', hasResumed = false } = value
  return (
    typeof isShared === 'boolean' &&
    typeof hasResumed === 'boolean' &&
    typeof by === 'string' &&
    typeof waitingFrom === 'string'
  )
}

function isPosition(value: unknown): boolean {
  return (
    isObject(value) && typeof value['key'] === 'string' && typeof value['isStart'] === 'boolean'
  )
}

/** Keys become names of records, which must be printable ASCII. */
function areKeys(value: unknown): boolean {
  const isKey = (key: unknown) => typeof key === 'string' && /^[ -~]{0,1024}$/.test(key)
  return Array.isArray(value) && value.length <= MAX_CALL_KEYS && value.every(isKey)
}
