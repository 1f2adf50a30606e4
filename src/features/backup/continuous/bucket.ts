/** A place for objects that never change: a prefix in an S3 bucket, or a folder. */
export interface Bucket {
  /** @param note a line of ASCII that is stored unencrypted beside the object, by the same request */
  put(name: string, bytes: Uint8Array, note?: string): Promise<void>
  /** Reads the note of the last object in its folder. A bucket need not keep earlier ones. */
  getNote(name: string): Promise<string | undefined>
  /** Resolves to undefined if there is no such object. */
  get(name: string): Promise<Uint8Array | undefined>
  /**
   * Lists the objects and folders directly in a folder, sorted, and by their full names. A folder's name ends in a
   * slash.
   * @param after leaves out the names up to this one
   */
  list(folder: string, after?: string): Promise<string[]>
  /** Succeeds too if there is no such object. */
  delete(name: string): Promise<void>
}

/** The most requests that one task has under way. */
const PARALLEL_REQUESTS = 8

/** Yields the results of `work` in the order of the items, and works on the next few meanwhile. */
export async function* prefetch<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  ahead = PARALLEL_REQUESTS,
): AsyncGenerator<Result> {
  const running: Promise<Result>[] = []
  for (const item of items) {
    const result = work(item)
    // The error is thrown in its turn, unless an earlier one has ended the loop.
    result.catch(() => undefined)
    if (running.push(result) === ahead) yield await running.shift()!
  }
  for (const result of running) yield await result
}

/** Works on several items at a time, and resolves to the results in their order. */
export async function mapInParallel<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  for await (const result of prefetch(items, work)) results.push(result)
  return results
}
