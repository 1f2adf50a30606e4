const nothing = (): void => undefined

/** Makes a queue that starts each task once the one before has settled. A task's failure reaches only its caller. */
export function serial(): <Result>(task: () => Result | Promise<Result>) => Promise<Result> {
  let last: Promise<unknown> = Promise.resolve()
  return (task) => {
    const result = last.then(task)
    // Keep no result, since it may be large.
    last = result.then(nothing, nothing)
    return result
  }
}
