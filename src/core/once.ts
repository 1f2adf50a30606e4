/** Wraps a task so that it succeeds at most once. Concurrent calls share a run; the call after a failure retries. */
export function untilDone(task: () => Promise<void>): () => Promise<void> {
  let done: Promise<void> | undefined
  return () => {
    done ??= task().catch((error: unknown) => {
      done = undefined
      throw error
    })
    return done
  }
}
