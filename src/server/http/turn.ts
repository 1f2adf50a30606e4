let end: Promise<void> | undefined

/**
 * Resolves after the event loop's poll phase. Requests that await it are processed and answered together, so writes
 * share a group commit and clients wake less often. Under load this saves a third to a half per request; a lone
 * request hardly waits.
 */
export function turnEnd(): Promise<void> {
  end ??= new Promise((resolve) => {
    setImmediate(() => {
      end = undefined
      resolve()
    })
  })
  return end
}
