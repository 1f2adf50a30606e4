import type { Entry } from '../../core/entry.ts'
import { listMistake } from '../../core/mistakes/arguments.ts'
import { cursorKeys } from '../../core/query/cursor.ts'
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
import { checkReadOptions } from './options.ts'
import type { Queries } from './queries.ts'
import type { Range } from './range.ts'

/** An entry with its version id, as reads and writes return it. */
export interface VersionedEntry<T = unknown> extends StateEntry<T> {
  /** The version id for `ifMatch` and `ifNoneMatch`; it is the same on every node. */
  readonly version: string
}

interface Parts {
  readonly versions: { of(entry: Entry): string }
}

/** Learns of the entries that reads return. */
export interface ReadObserver {
  /** Throws to fail the read. */
  beforeParse(entries: readonly Entry[]): void
  parsed(entry: Entry, value: unknown): void
}

/** Reads entries as plain values, and refuses the mistakes in the arguments. */
export class ValueReads {
  readonly #queries: Queries
  readonly #parts: Parts
  readonly #observer: ReadObserver | undefined

  constructor(queries: Queries, parts: Parts, observer?: ReadObserver) {
    this.#queries = queries
    this.#parts = parts
    this.#observer = observer
  }

  observed(observer: ReadObserver): ValueReads {
    return new ValueReads(this.#queries, this.#parts, observer)
  }

  async get<T = unknown>(path: string): Promise<VersionedEntry<T> | null> {
    const entry = await this.#queries.get(path)
    return entry === undefined ? null : this.#parse<T>([entry])[0]!
  }

  async list<T = unknown>(
    glob: string,
    options: ListQuery<NoInfer<T>> = {},
  ): Promise<Found<VersionedEntry<T>>> {
    refuseMistake(listMistake(glob))
    checkReadOptions('list', options)
    const entries = await this.#queries.list(glob, rangeOf(options as ListQuery))
    return withSource(this.#parse<T>(entries), entries.source!, entries.hints)
  }

  async count<T = unknown>(glob: string, options?: CountQuery<NoInfer<T>>): Promise<Count> {
    refuseMistake(listMistake(glob))
    checkReadOptions('count', options)
    return this.#queries.count(glob, options as CountQuery)
  }

  #parse<T>(entries: readonly Entry[]): VersionedEntry<T>[] {
    this.#observer?.beforeParse(entries)
    return entries.map((entry) => {
      const value = this.versioned<T>(entry)
      this.#observer?.parsed(entry, value.data)
      return value
    })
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
