import { skerryError } from '../../core/errors.ts'
import { depthOf, isGlob, matches } from '../../core/path.ts'
import type { Store } from '../../store/store.ts'

/** A key as the pivot protocol knows it: one path, or a glob that ends in its only `*`. */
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

/** Maps pivot requests to the shared keys. */
export class PivotKeys {
  readonly all: readonly PivotKey[]

  constructor(all: readonly PivotKey[]) {
    this.all = all
  }

  /** The key that a poll names by its path without `/*`. */
  ofBase(base: string): PivotKey {
    return shared(base, this.based(base))
  }

  /** Like {@link ofBase}, but returns undefined for an unknown key. */
  based(base: string): PivotKey | undefined {
    return this.all.find((key) => key.base === base)
  }

  /** The key that a GET reads. Any path directly below a glob's base means the whole list. */
  ofRead(target: string): PivotKey {
    return shared(target, this.read(target))
  }

  /** Like {@link ofRead}, but returns undefined for an unknown key. */
  read(target: string): PivotKey | undefined {
    const depth = depthOf(target)
    return this.all.find(({ path, base, isGlob: glob }) =>
      glob ? depth === depthOf(path) && target.startsWith(`${base}/`) : path === target,
    )
  }

  /** The key that covers the path of a write. */
  ofPath(path: string): PivotKey {
    return shared(
      path,
      this.all.find((key) => matches(key.path, path)),
    )
  }
}

function shared(asked: string, key: PivotKey | undefined): PivotKey {
  if (key === undefined) throw skerryError('KEY_NOT_SHARED', asked)
  return key
}
