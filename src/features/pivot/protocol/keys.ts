import { depthOf, isGlob } from '../../../core/path.ts'
import type { Store } from '../../../store/store.ts'

/** A set of entries replicated by the pivot protocol: one path, or all paths directly below a prefix. */
export interface PivotKey {
  /** The path or glob, such as `settings` or `users/*`. */
  readonly path: string
  readonly base: string
  readonly isGlob: boolean
  readonly store: Store
  /** The URL of the leader for this replicated path or glob; undefined if this node is that leader. */
  readonly leader: string | undefined
}

/** True if the pivot protocol can replicate this pattern: a plain path, or one with a single trailing `/*`. */
export function isPivotPath(path: string): boolean {
  if (!isGlob(path)) return true
  return path.endsWith('/*') && !path.slice(0, -2).includes('*')
}

export function pivotKey(path: string, store: Store, leader: string | undefined): PivotKey {
  const glob = isGlob(path)
  return { path, base: glob ? path.slice(0, -2) : path, isGlob: glob, store, leader }
}

/** Finds the replicated path or glob named `base`. A glob is named without its `/*`: `users` means `users/*`. */
export function polledKey(keys: readonly PivotKey[], base: string): PivotKey | undefined {
  return keys.find((key) => key.base === base)
}

/** Finds the replicated path or glob that covers `target`, the path in a read request. */
export function readKey(keys: readonly PivotKey[], target: string): PivotKey | undefined {
  const depth = depthOf(target)
  return keys.find(({ path, base, isGlob: glob }) =>
    glob ? depth === depthOf(path) && target.startsWith(`${base}/`) : path === target,
  )
}
