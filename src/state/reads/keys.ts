/** The options of a list of paths. */
export interface KeyRange {
  /** Restricts the list to paths that sort after the given path. */
  readonly after?: string
  /** The most paths to return, from the start of the order. Default: all. */
  readonly limit?: number
  /** Filters the paths. It is called once for each, in no particular order. Default: accepts all. */
  readonly accepts?: (path: string) => boolean
}

/** Returns the first `limit` paths of a scan, sorted. Keeps at most twice that many in memory. */
export async function firstKeys(
  scan: (visitor: (path: string) => void) => unknown,
  { after = '', limit = Infinity, accepts }: KeyRange,
): Promise<string[]> {
  let paths: string[] = []
  let last: string | undefined
  await scan((path) => {
    if (accepts?.(path) === false || path <= after || path > (last ?? path)) return
    if (paths.push(path) < 2 * limit) return
    paths = paths.sort().slice(0, limit)
    last = paths.at(-1)
  })
  return paths.sort().slice(0, limit)
}
