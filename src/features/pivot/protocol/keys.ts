import { depthOf, isGlob } from '../../../core/path.ts'
import type { Store } from '../../../store/store.ts'

/** A shared key of the pivot protocol: one path, or a glob that ends in its only `*`. */
export interface PivotKey {
  /** The path or glob, such as `settings` or `users/*`. */
  readonly path: string
  readonly base: string
  readonly isGlob: boolean
  readonly store: Store
  /** The URL of the key's leader; undefined if this node leads. */
  readonly leader: string | undefined
}

/** True if the pivot protocol can express the key: Go nodes support no glob but a single trailing `/*`. */
export function isPivotPath(path: string): boolean {
  if (!isGlob(path)) return true
  return path.endsWith('/*') && !path.slice(0, -2).includes('*')
}

export function pivotKey(path: string, store: Store, leader: string | undefined): PivotKey {
  const glob = isGlob(path)
  return { path, base: glob ? path.slice(0, -2) : path, isGlob: glob, store, leader }
}

/** Finds the key that a poll names by its path without `/*`. */
export function polledKey(keys: readonly PivotKey[], base: string): PivotKey | undefined {
  return keys.find((key) => key.base === base)
}

/** Finds the key that a GET reads. Any path directly below a glob's base means the whole list. */
export function readKey(keys: readonly PivotKey[], target: string): PivotKey | undefined {
  const depth = depthOf(target)
  return keys.find(({ path, base, isGlob: glob }) =>
    glob ? depth === depthOf(path) && target.startsWith(`${base}/`) : path === target,
  )
}
