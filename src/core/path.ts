import { skerryError } from './errors.ts'

// Paths name entries: `users/42`. Globs name sets of them: in `users/*` and `users/*/posts/*` each
// `*` stands for exactly one segment. `**` names every path at any depth, and `users/**` all below
// `users`: these two appear in keys, filters and permissions, never in a request. In a read or delete, a `*` may also
// stand for the rest of a segment, as in `log/2026*`.

/** The longest path or glob, in characters. */
export const MAX_PATH_LENGTH = 1024

export const MAX_SEGMENTS = 64

/** The pattern that matches every path at any depth. */
export const EVERYTHING = '**'

/** The suffix that makes a path a subtree pattern. The pattern matches all descendants of that path, at any depth. */
const SUBTREE = '/**'

/** Top-level names that the server keeps for its own routes. */
export const RESERVED_NAMES: ReadonlySet<string> = new Set([
  'metrics',
  'healthz',
  'readyz',
  'openapi.json',
  '_skerry',
  '_pivot',
])

/** The read-only path at which the server publishes the status of its nodes. */
export const STATUS_PATH = 'pivot/status'

/** Matches ordinary paths of letters and digits, as a fast path of validation. */
const PLAIN = /^(?![_-])(?:[\w-]+\/)*[\w-]*[A-Za-z0-9]$/
const MAX_PLAIN_LENGTH = 2 * MAX_SEGMENTS

/** Matches the paths that are valid both in Skerry 0.1.0 and in `pivot`, the Go library. */
const NARROW = /^[A-Za-z0-9*](?:[A-Za-z0-9_.*/-]*[A-Za-z0-9*])?$/

const UNPRINTABLE = /[\p{Cc}\p{Cs}]/u

/** True if the pattern holds a `*` and so may match several paths. */
export function isGlob(pattern: string): boolean {
  return pattern.includes('*')
}

/** True for a glob like `users/*`, whose only `*` is its whole last segment. */
export function isCollection(glob: string): boolean {
  return glob === '*' || (glob.endsWith('/*') && glob.indexOf('*') === glob.length - 1)
}

/** Returns the glob of a path and its siblings, such as `users/*` for `users/42`. */
export function collectionOf(path: string): string {
  return `${path.slice(0, path.lastIndexOf('/') + 1)}*`
}

/** Returns the last segment of a path, such as `42` for `users/42`. Entries expose it as `index`. */
export function lastSegment(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

export function depthOf(pattern: string): number {
  let depth = 1
  for (let at = pattern.indexOf('/'); at !== -1; at = pattern.indexOf('/', at + 1)) depth++
  return depth
}

/** Returns the part of a pattern before its first `*`. Every matching path begins with it. */
export function literalPrefix(pattern: string): string {
  const star = pattern.indexOf('*')
  return star === -1 ? pattern : pattern.slice(0, star)
}

/** Checks the rules common to paths and globs. Returns the reason if one is broken. */
function faultOf(pattern: string): string | undefined {
  if (pattern.length < MAX_PLAIN_LENGTH && PLAIN.test(pattern)) return undefined
  if (pattern === '') return 'it is empty'
  if (pattern.length > MAX_PATH_LENGTH) return `it is longer than ${MAX_PATH_LENGTH} characters`
  const segments = pattern.split('/')
  if (segments.length > MAX_SEGMENTS) return `it has more than ${MAX_SEGMENTS} segments`
  for (const segment of segments) {
    if (segment === '') return 'it has an empty segment'
    if (segment === '.' || segment === '..') return `'${segment}' can't be a segment`
    if (segment.slice(0, -1).includes('*')) return 'a * must be a whole segment, or the end of one'
  }
  if (UNPRINTABLE.test(pattern)) return 'it contains a control character or an unpaired surrogate'
  return undefined
}

/**
 * True if the path is also valid for legacy servers (the Go library pivot and Skerry 0.1.0). They allow only ASCII
 * letters, digits, `_`, `.`, `-` and `/`. The first and last character must be a letter or digit.
 */
export function isNarrow(path: string): boolean {
  return NARROW.test(path)
}

/** URL-encodes a path or glob, without a leading slash. */
export function urlPath(path: string): string {
  return path.split('/').map(encodeURIComponent).join('/')
}

/** Quotes a path or segment as a JSON string. */
export function pathJson(path: string): string {
  return path.includes('"') || path.includes('\\') ? JSON.stringify(path) : `"${path}"`
}

/** Validates a path or glob. Returns the reason if it is invalid. */
export { faultOf as patternFault }

/** Validates the path of one entry. Returns the reason if it is invalid. */
export function pathFault(path: string): string | undefined {
  return isGlob(path) ? 'it must not contain a *' : faultOf(path)
}

/** True if the path is reserved for the server's own routes. */
export function isReserved(path: string): boolean {
  if (path === STATUS_PATH) return true
  const slash = path.indexOf('/')
  return RESERVED_NAMES.has(slash === -1 ? path : path.slice(0, slash))
}

/**
 * Checks a path or glob to read from.
 * @throws SKERRY_PATH_INVALID
 */
export function assertPattern(pattern: string): void {
  const fault = faultOf(pattern)
  if (fault !== undefined) throw skerryError('PATH_INVALID', pattern, fault)
}

/**
 * Checks a path or glob to delete.
 * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED
 */
export function assertDeletable(pattern: string): void {
  assertPattern(pattern)
  if (isReserved(pattern)) throw skerryError('PATH_RESERVED', pattern)
}

/**
 * Checks a path or glob to write to: at most one `*`, and only as the last segment; no reserved name.
 * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED
 */
export function assertWritable(pattern: string): void {
  assertPattern(pattern)
  if (isGlob(pattern) && !isCollection(pattern)) {
    throw skerryError('PATH_INVALID', pattern, 'a write allows only one *, as its last segment')
  }
  if (isReserved(pattern)) throw skerryError('PATH_RESERVED', pattern)
}

/**
 * Validates a pattern of paths to replicate: a path, a glob, a subtree such as `users/**`, or `**` for everything.
 * @throws SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED
 */
export function assertKey(key: string): void {
  if (key === EVERYTHING) return
  assertPattern(isSubtree(key) ? key.slice(0, -SUBTREE.length) : key)
  if (/[^/*]\*/.test(key)) throw skerryError('PATH_INVALID', key, 'a * must be a whole segment')
  if (isReserved(key)) throw skerryError('PATH_RESERVED', key)
}

/** True for a pattern like `users/**`. */
export function isSubtree(pattern: string): boolean {
  return pattern.endsWith(SUBTREE)
}

/** True if the path matches the pattern. `*` matches the rest of a segment, and a final `**` one or more. */
export function matches(pattern: string, path: string): boolean {
  if (pattern === EVERYTHING || pattern === path) return true
  let p = 0
  let s = 0
  while (p < pattern.length) {
    if (pattern[p] === '*') {
      if (pattern[p + 1] === '*') return s < path.length
      const end = path.indexOf('/', s)
      s = end === -1 ? path.length : end
      p++
    } else if (pattern[p] === path[s]) {
      p++
      s++
    } else {
      return false
    }
  }
  return s === path.length
}

/** Returns the pattern for the paths that match both `a` and `b`; undefined if there are none. */
export function intersect(a: string, b: string): string | undefined {
  if (a === EVERYTHING) return b
  if (b === EVERYTHING) return a
  // Most patterns differ before their first `*`.
  for (let at = 0; at < a.length && a[at] !== '*' && b[at] !== '*'; at++)
    if (a[at] !== b[at]) return undefined
  const left = a.split('/')
  const right = b.split('/')
  const [shorter, longer] = left.length < right.length ? [left, right] : [right, left]
  const isOpenEnded = shorter.at(-1) === EVERYTHING
  if (left.length !== right.length && !isOpenEnded) return undefined
  const both: string[] = []
  for (const [i, segment] of longer.entries()) {
    const other = isOpenEnded && i >= shorter.length - 1 ? EVERYTHING : shorter[i]!
    const narrower = narrowerOf(segment, other)
    if (narrower === undefined) return undefined
    both.push(narrower)
  }
  return both.join('/')
}

/** The intersection of two pattern segments; undefined if it is empty. */
function narrowerOf(a: string, b: string): string | undefined {
  if (a === b || b === EVERYTHING) return a
  if (a === EVERYTHING || (a.endsWith('*') && b.startsWith(a.slice(0, -1)))) return b
  return b.endsWith('*') && a.startsWith(b.slice(0, -1)) ? a : undefined
}

/** True if every path that matches `inner` also matches `outer`. */
export function covers(outer: string, inner: string): boolean {
  if (!isGlob(inner)) return matches(outer, inner)
  return outer === EVERYTHING || intersect(outer, inner) === inner
}

/** Lists the paths and globs that two nodes both replicate, sorted and without redundancy. Both get the same list. */
export function sharedKeys(mine: readonly string[], theirs: readonly string[]): string[] {
  const both = new Set<string>()
  for (const a of mine) {
    for (const b of theirs) {
      const shared = intersect(a, b)
      if (shared !== undefined) both.add(shared)
    }
  }
  const keys = [...both].sort()
  for (const [at, key] of keys.entries()) {
    // All that a key covers begin with its literal prefix, so they sort next to it.
    const prefix = literalPrefix(key)
    for (const step of [-1, 1])
      for (let near = at + step; keys[near]?.startsWith(prefix); near += step)
        if (covers(key, keys[near]!)) both.delete(keys[near]!)
  }
  return keys.filter((key) => both.has(key))
}
