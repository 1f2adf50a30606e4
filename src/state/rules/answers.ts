import { isObject, isRecord } from '../../core/value.ts'

// Reads what a filter has returned. These run inside its hook, so what they throw refuses the request.

/** Treats `false` and an `Error` as if the filter had thrown. */
export function assertAllowed(answer: unknown): void {
  if (answer instanceof Error) throw answer
  if (answer === false) throw new Error('it returned false')
}

/**
 * Returns the data that a write filter wants stored.
 * @param value the filter's argument, which it may have changed in place
 */
export function chooseData(value: unknown, answer: unknown): unknown {
  if (answer === undefined || answer === value) return value
  assertAllowed(answer)
  if (answer === true || (isRecord(value) && !isObject(answer)))
    throw new TypeError(
      'it returned a plain value, which would replace the whole entry; a write filter takes (path, data), and returns the data, nothing, or false to refuse',
    )
  return answer
}
