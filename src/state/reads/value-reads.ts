import type { Entry } from '../../core/entry.ts'
import { listMistake } from '../../core/mistakes/arguments.ts'
import { cursorWarning } from '../../core/mistakes/cursor.ts'
import { unknownOptionMistake } from '../../core/mistakes/options.ts'
import { cursorKeys } from '../../core/query/cursor.ts'
import { timeMistake } from '../../core/query/milliseconds.ts'
import {
  type Count,
  type CountQuery,
  type Found,
  type ListQuery,
  withSource,
} from '../../core/query/options.ts'
import { withPlace } from '../../core/query/target.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import { serializable, type StateEntry } from '../../core/value.ts'
import { valueOf } from '../rules/filters.ts'
import type { Queries } from './queries.ts'
import type { Range } from './range.ts'

/** An entry with its version id, as reads and writes return it. */
export interface VersionedEntry<T = unknown> extends StateEntry<T> {
  /** The version id for `ifMatch` and `ifNoneMatch`; it is the same on every node. */
  readonly version: string
}

const MATCHING = ['where', 'search', 'from', 'to', 'readable']

export const READ_OPTIONS = {
  list: [...MATCHING, 'orderBy', 'order', 'collate', 'limit', 'after'],
  count: [...MATCHING, 'groupBy', 'sum'],
}

interface Parts {
  readonly versions: { of(entry: Entry): string }
}

/** Reads entries as plain values, and refuses the mistakes in the arguments. */
export class ValueReads {
  readonly #queries: Queries
  readonly #parts: Parts
  readonly #warn: ((message: string) => void) | undefined

  constructor(queries: Queries, parts: Parts, warn?: (message: string) => void) {
    this.#queries = queries
    this.#parts = parts
    this.#warn = warn
  }

  async get<T = unknown>(path: string): Promise<VersionedEntry<T> | null> {
    const entry = await this.#queries.get(path)
    return entry === undefined ? null : this.versioned<T>(entry)
  }

  async list<T = unknown>(
    glob: string,
    options: ListQuery<NoInfer<T>> = {},
  ): Promise<Found<VersionedEntry<T>>> {
    const entries = await this.#queries.list(glob, rangeOf(options as ListQuery))
    return withSource(
      entries.map((entry) => this.versioned<T>(entry)),
      entries.source!,
      [...this.#checkRead('list', glob, options), ...entries.hints!],
    )
  }

  async count<T = unknown>(glob: string, options?: CountQuery<NoInfer<T>>): Promise<Count> {
    const count = await this.#queries.count(glob, options as CountQuery)
    const hints = [...this.#checkRead('count', glob, options), ...(count.hints ?? [])]
    return hints.length > 0 ? { ...count, hints } : count
  }

  /** Refuses the mistakes in the arguments of a read, and returns the hints that its result lacks. */
  #checkRead(
    read: keyof typeof READ_OPTIONS,
    glob: string,
    options: Parameters<typeof timeMistake>[0],
  ): string[] {
    refuseMistake(
      listMistake(glob) ??
        timeMistake(options) ??
        unknownOptionMistake(read, options, READ_OPTIONS[read]),
    )
    return [this.checkCursor(options) ?? []].flat()
  }

  checkCursor(options: object | undefined): string | undefined {
    const warning = cursorWarning(options)
    if (warning) this.#warn?.(warning)
    return warning
  }

  versioned<T>(entry: Entry): VersionedEntry<T> {
    const version = this.#parts.versions.of(entry)
    return serializable(Object.assign(valueOf(entry) as StateEntry<T>, { version }))
  }
}

export function rangeOf(options: ListQuery): Range {
  const { after, ...rest } = withPlace(options)
  return { ...rest, after: after && { ...after, ...cursorKeys(after, rest.orderBy) } }
}
