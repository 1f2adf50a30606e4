import { covers, isGlob, literalPrefix, matches } from './path.ts'

/** A set of items that each have a path or glob. Finds those that match a path without testing all of them. */
export class Patterns<Item extends { readonly pattern: string }> {
  /** The items by their segments before the first one with a `*`. */
  readonly #byPrefix = new Map<string, Set<Item>>()

  add(item: Item): void {
    const prefix = prefixOf(item.pattern)
    this.#byPrefix.set(prefix, (this.#byPrefix.get(prefix) ?? new Set<Item>()).add(item))
  }

  delete(item: Item): void {
    const prefix = prefixOf(item.pattern)
    const items = this.#byPrefix.get(prefix)
    if (items?.delete(item) && items.size === 0) this.#byPrefix.delete(prefix)
  }

  matching(path: string): Item[] {
    const found: Item[] = []
    // Each change is looked up in several sets, and most of them are empty.
    if (this.#byPrefix.size === 0) return found
    for (let end = 0; ; end = path.indexOf('/', end) + 1 || path.length) {
      for (const item of this.#byPrefix.get(path.slice(0, end)) ?? []) {
        if (matches(item.pattern, path)) found.push(item)
      }
      if (end === path.length) return found
    }
  }

  /** Finds the items whose pattern includes all of a path or glob. */
  covering(inner: string): Item[] {
    return this.matching(inner).filter(({ pattern }) => covers(pattern, inner))
  }
}

/** The number of patterns from which a lookup is faster than testing each. */
const INDEXED_FROM = 8

const indexes = new WeakMap<readonly string[], Patterns<{ pattern: string }>>()

/**
 * True if a path or glob lies within one of `wider`.
 * @param wider must not change afterwards, since its index is cached
 */
export function isCovered(inner: string, wider: readonly string[]): boolean {
  if (wider.length < INDEXED_FROM) return wider.some((outer) => covers(outer, inner))
  let index = indexes.get(wider)
  if (index === undefined) {
    indexes.set(wider, (index = new Patterns()))
    for (const pattern of new Set(wider)) index.add({ pattern })
  }
  return index.covering(inner).length > 0
}

function prefixOf(pattern: string): string {
  const prefix = literalPrefix(pattern)
  return isGlob(pattern) ? prefix.slice(0, prefix.lastIndexOf('/') + 1) : prefix
}
