import { isObject } from '../value.ts'
import { isOwnTime } from './field-name.ts'

/** Dates in coarser units lie below this. As nanoseconds, it is in April 1970. */
const MAX_COARSE = 1e16

const NOT_NANOSECONDS =
  '$created, $updated, from and to take nanoseconds; multiply milliseconds by 1e6, or use since or before'

interface Bounds {
  readonly where?: unknown
  readonly from?: unknown
  readonly to?: unknown
}

/** Finds a time of a query that is not in nanoseconds. The options need not be valid. */
export function timeMistake({ where, from, to }: Bounds = {}): string | undefined {
  return [from, to].some(isCoarse) || hasCoarseTime(where) ? NOT_NANOSECONDS : undefined
}

/** True if a condition compares an entry's own time with a coarser one. */
function hasCoarseTime(where: unknown): boolean {
  return Object.entries(isObject(where) ? where : {}).some(([field, given]) => {
    if (field === '$or' && Array.isArray(given)) return given.some(hasCoarseTime)
    return (
      isOwnTime(field) && (isObject(given) ? Object.values(given) : [given]).flat().some(isCoarse)
    )
  })
}

/** True for a date in seconds, milliseconds or microseconds. As nanoseconds, it lies in early 1970. */
function isCoarse(time: unknown): boolean {
  return (typeof time === 'number' || typeof time === 'bigint') && time >= 1e9 && time < MAX_COARSE
}
