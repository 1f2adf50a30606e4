import { isEqual } from '../isolated.ts'
import { isObject, isRecord } from '../value.ts'

// Each function describes a filter that does not do what its author probably means, or returns undefined.

/** The length up to which the input of a write filter is parsed a second time, to see whether it was changed. */
const MAX_COMPARED = 4096

/** Finds a result that is meant to refuse a request. */
export function refusalMistake(result: unknown): string | undefined {
  return result === false || result instanceof Error
    ? 'returned false or an Error, which does not refuse the request; throw to refuse, and otherwise return nothing'
    : undefined
}

/** @param value the filter's argument after the call, which was parsed from `text` */
export function writeFilterMistake(
  text: string,
  value: unknown,
  result: unknown,
): string | undefined {
  if (result instanceof Error) return refusalMistake(result)
  if (!isRecord(value) || isObject(result)) return undefined
  if (result !== undefined)
    return 'returned a value that is not an object, which replaces the whole entry; a write filter takes (path, data), returns the data or nothing, and throws to refuse'
  return text.length <= MAX_COMPARED && !isEqual(JSON.parse(text), value)
    ? 'changed the data but returned nothing, so the change is not stored; return the data'
    : undefined
}
