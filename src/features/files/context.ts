import type { Entry } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import type { Store } from '../../store/store.ts'
import type { Volume } from '../../store/volume.ts'
import type { Fact, Ledger } from './ledger.ts'

/** A caller or peer that brings a file or a reference. */
export interface Bearer {
  readonly owner: string
  /** The paths and globs that the bearer may read. */
  readonly reads: readonly string[]
  /** The conditions under which the bearer may read further entries. Other nodes get the paths that they cover. */
  readonly scopes?: Fact['scopes']
  /** True if the bearer must not learn which files are in the entries that it may write. */
  readonly isRestricted?: boolean
  readonly isLeader?: boolean
  /** True if an action writes for the bearer. */
  readonly isEffect?: boolean
  /** True if an operator has written the bearer's copy of a lost entry. */
  readonly isTrusted?: true
}

/** The context shared by all parts of the files feature. */
export interface FileContext {
  readonly store: Store
  readonly env: Env
  readonly volume: Volume
  readonly ledger: Ledger
  readonly maxFileBytes: number
  /** Computes the SHA-256 of the bytes that the volume stores under a name. */
  readonly hashOf: (name: string) => Promise<string>
  /** True if the entry at this path is replicated to a leader. */
  readonly goesUp: (path: string) => boolean
  /** True if the entry at this path is only copied from a leader. */
  readonly isPulled: (path: string) => boolean
  /** False if filters keep readers of the path from seeing the reference. */
  readonly isShown: (attachment: Fact, scopes?: Fact['scopes']) => Promise<boolean>
  /** Lists the paths of the entries within these scopes that show a reference to the file. */
  readonly pathsWith: (file: string, scopes: NonNullable<Fact['scopes']>) => Promise<string[]>
  /** Lists the files that read filters show of a version. Undefined if none applies. */
  readonly shownIn: (entry: Entry) => Promise<string[] | undefined>
  /** Called when the node's report on its files may have changed. */
  readonly changed: () => void
  /** Reports a failure of work that nobody waits for. */
  readonly failed: (error: unknown) => void
}
