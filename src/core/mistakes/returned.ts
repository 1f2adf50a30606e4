const REMEDY = 'it must return a list of writes'

/** Finds the mistake in what the function of an action or a transaction has returned. */
export function returnedMistake(returned: unknown): string | undefined {
  if (!Array.isArray(returned)) {
    if (isWrite(returned)) return `the function has returned one write; ${REMEDY}`
    const what = returned === undefined ? 'nothing' : 'no list'
    return `the function has returned ${what}; ${REMEDY}, if only an empty one`
  }
  const promises = returned.filter((each) => each instanceof Promise)
  // Nobody awaits these, and an unhandled rejection would end the process.
  void Promise.allSettled(promises)
  if (promises.length > 0)
    return `the function has returned promises; ${REMEDY}, so await them by Promise.all`
  const item = returned.findIndex((each) => !isWrite(each))
  return item < 0 ? undefined : `item ${item} of the function's result is no write; ${REMEDY}`
}

function isWrite(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'op' in value
}
