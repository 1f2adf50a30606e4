import { firstWhere } from '../../../core/binary-search.ts'
import { literalPrefix, matches } from '../../../core/path.ts'

/** The most paths in one chunk of the sorted list. A larger chunk is split. */
const MAX_CHUNK = 1024

/** A character that sorts after every path character. Appended to a prefix, it gives the end of that prefix's range. */
const LAST = '\uffff'

/** The first segment of a path. */
export function groupOf(path: string): string {
  const slash = path.indexOf('/')
  return slash === -1 ? path : path.slice(0, slash)
}

/** A sorted set of paths. It is stored in chunks, so that both inserting and skipping to a late page are cheap. */
export class SortedPaths {
  readonly #chunks: string[][] = []
  readonly #groups = new Map<string, number>()
  #size = 0
  #characters = 0
  /** The chunk of the last insertion. It is tried first, since a scan delivers paths nearly in order. */
  #latest = 0

  get size(): number {
    return this.#size
  }

  /** The length of all paths together. */
  get characters(): number {
    return this.#characters
  }

  /** The number of paths by their first segment, in no particular order. */
  get groups(): ReadonlyMap<string, number> {
    return this.#groups
  }

  has(path: string): boolean {
    return this.#atOrAfter(path) === path
  }

  add(path: string): void {
    const at = this.#isInChunk(this.#latest, path) ? this.#latest : this.#chunkOf(path)
    const chunk = this.#chunks[at] ?? (this.#chunks[at] = [])
    // A scan mostly appends, which needs no search.
    const place = (chunk.at(-1) ?? '') < path ? chunk.length : placeOf(chunk, path)
    if (chunk[place] === path) return
    if (place === chunk.length) chunk.push(path)
    else chunk.splice(place, 0, path)
    this.#latest = at
    if (chunk.length > MAX_CHUNK) this.#split(at, place)
    this.#count([path], 1)
  }

  delete(path: string): void {
    const at = this.#chunkOf(path)
    const chunk = this.#chunks[at]
    if (chunk === undefined) return
    const place = placeOf(chunk, path)
    if (chunk[place] !== path) return
    chunk.splice(place, 1)
    if (chunk.length === 0) this.#chunks.splice(at, 1)
    this.#count([path], -1)
  }

  deleteAll(glob: string): void {
    const [from, to] = boundsOf(glob)
    for (let at = this.#chunkOf(from); at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at]!
      if (chunk[0]! > to) break
      const kept = chunk.filter((path) => !matches(glob, path))
      this.#count(chunk, -1)
      this.#count(kept, 1)
      if (kept.length > 0) this.#chunks[at] = kept
      else this.#chunks.splice(at--, 1)
    }
  }

  /** Returns up to `limit` paths in order, after skipping the first `skip`. */
  slice(skip: number, limit: number): string[] {
    const paths: string[] = []
    let left = skip
    for (const chunk of this.#chunks) {
      if (left < chunk.length) paths.push(...chunk.slice(left, left + limit - paths.length))
      if (paths.length === limit) break
      left = Math.max(0, left - chunk.length)
    }
    return paths
  }

  /** Copies the paths that begin with `prefix`, in chunks. */
  chunksOf(prefix: string): string[][] {
    const found: string[][] = []
    for (let at = this.#chunkOf(prefix); at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at]!
      if (chunk[0]! > prefix + LAST) break
      found.push(chunk.slice(placeOf(chunk, prefix), placeOf(chunk, prefix + LAST)))
    }
    return found
  }

  /** The distinct first segments of paths, in order, up to `limit`. */
  firstGroups(limit: number): string[] {
    const found = new Set<string>()
    let path = this.#atOrAfter('')
    while (path !== undefined && found.size < limit) {
      const group = groupOf(path)
      found.add(group)
      // Other paths may sort between `a` and `a/b`, such as `a-b`.
      path = this.#atOrAfter(path === group ? `${group}\0` : `${group}/${LAST}`)
    }
    return [...found]
  }

  #atOrAfter(path: string): string | undefined {
    const at = this.#chunkOf(path)
    const chunk = this.#chunks[at]
    return chunk?.[placeOf(chunk, path)] ?? this.#chunks[at + 1]?.[0]
  }

  /** True if `path` belongs in the chunk at index `at` of the sorted list of paths. */
  #isInChunk(at: number, path: string): boolean {
    const [chunk, next] = [this.#chunks[at], this.#chunks[at + 1]]
    return chunk !== undefined && chunk[0]! <= path && (next === undefined || path < next[0]!)
  }

  /** Finds the index of the chunk in which `path` belongs, by binary search. */
  #chunkOf(path: string): number {
    return Math.max(0, firstWhere(this.#chunks.length, (at) => this.#chunks[at]![0]! > path) - 1)
  }

  #split(at: number, place: number): void {
    const chunk = this.#chunks[at]!
    // Splitting at the end keeps chunks full when paths arrive in order.
    const rest = chunk.splice(place === chunk.length - 1 ? place : chunk.length >>> 1)
    this.#chunks.splice(at + 1, 0, rest)
    if (place >= chunk.length) this.#latest = at + 1
  }

  /** Updates the path counts and the total path length after adding (1) or removing (-1) the sorted `paths`. */
  #count(paths: readonly string[], sign: 1 | -1): void {
    this.#size += sign * paths.length
    for (let at = 0; at < paths.length;) {
      const group = groupOf(paths[at]!)
      const from = at
      for (; at < paths.length && isIn(group, paths[at]!); at++) {
        this.#characters += sign * paths[at]!.length
      }
      const count = (this.#groups.get(group) ?? 0) + sign * (at - from)
      if (count === 0) this.#groups.delete(group)
      else this.#groups.set(group, count)
    }
  }
}

/** True if the path is `group` or lies below it. */
export function isIn(group: string, path: string): boolean {
  return path.startsWith(group) && (path.length === group.length || path[group.length] === '/')
}

/** The position of `path` in the chunk, or its insertion point. */
function placeOf(chunk: readonly string[], path: string): number {
  return firstWhere(chunk.length, (at) => chunk[at]! >= path)
}

/** Returns a sorted range of paths that contains all matches of the glob. */
function boundsOf(glob: string): [from: string, to: string] {
  const prefix = literalPrefix(glob)
  return [prefix, prefix + LAST]
}
