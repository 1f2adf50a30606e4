/**
 * Finds the mistake in what the function of an action or a transaction has returned.
 * @param openReads the number of its reads that had not settled by then
 */
export function returnedMistake(returned: unknown, openReads: number): string | undefined {
  const what = describeFault(returned, openReads)
  return what && `the function has returned ${what}; await each read, and return a list of writes`
}

function describeFault(returned: unknown, openReads: number): string | undefined {
  if (!Array.isArray(returned)) return isWrite(returned) ? 'one write' : 'no list'
  if (returned.some((each) => each instanceof Promise)) {
    // Nobody awaits these, and an unhandled rejection would end the process.
    void Promise.allSettled(returned)
    return 'promises without Promise.all'
  }
  if (openReads > 0) return 'before its reads'
  return returned.every(isWrite) ? undefined : 'an item that is no write'
}

export function isWrite(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'op' in value
}
