import type { Committer } from '../core/commitment.ts'
import type { Env } from '../core/env.ts'
import type { EntryStore } from '../store/entry-store.ts'
import type { HistoryStore } from '../store/history.ts'
import type { Filters } from './rules/filters.ts'
import type { HookFailure } from './hooks.ts'
import type { SecondaryIndexes } from './indexes.ts'

export interface StateOptions {
  readonly store: EntryStore & HistoryStore
  readonly env: Env
  /** Default: queries scan, and no member is unique. */
  readonly indexes?: SecondaryIndexes | undefined
  /** The most characters that the data of one entry may have. Default 10,485,760. */
  readonly maxDataCharacters?: number
  /**
   * The most characters of all watched lists together, counting 90 per entry besides path and data. Default: no
   * limit.
   */
  readonly maxWatchedCharacters?: number
  /** Filters and hooks by path or glob. Default none. */
  readonly filters?: Filters
  /** Paths and globs where a patch changes only the members that it names. Default none. */
  readonly merge?: readonly string[] | undefined
  /** True serves only what a filter opens. Default false. */
  readonly static?: boolean
  /** Keys that are written elsewhere, and only read here. Default none. */
  readonly readOnly?: readonly string[]
  /** Called for each hook that throws. */
  readonly hookFailed?: (failure: HookFailure) => void
  /** Tracks which nodes have a write, for commit levels. Default: only this node counts. */
  readonly committer?: Committer
}
