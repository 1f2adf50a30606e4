/** The tables of a client's offline storage, each with the name of its primary key field. */
export const TABLES = { record: 'key', outbox: 'key', refused: 'key', copies: 'pattern' } as const

export type TableName = keyof typeof TABLES

/** A row of a table: an object of JSON values and bigints. */
export type Row = object

/** A table within a transaction. Reads may not see the transaction's own writes. */
export interface Table {
  get(key: string | number): Promise<unknown>
  /** Reads all rows in the order of their keys, numbers before texts. */
  all(): Promise<unknown[]>
  put(row: Row): void
  delete(key: string | number): void
  clear(): void
}

export type Step<T> = (tables: Readonly<Record<TableName, Table>>) => Promise<T>

/** The transactional tables that hold a client's entries and outbox. Tabs that open the same name share them. */
export interface Engine {
  /** True if the data outlives the page or process. */
  readonly lasts: boolean
  /** True if a row may hold a `Blob` or a `Uint8Array`. */
  readonly holdsBlobs?: boolean
  /** True if rows stay on the disk until they are read. Otherwise a device's files are limited to 128 MiB. */
  readonly readsOnDemand?: boolean
  /**
   * Runs a write transaction on the tables `names`, and resolves once the transaction is durable. If there is no room
   * for it, the error must say so, by "quota", "full" or "ENOSPC".
   * @param isRepeatable true to resolve without waiting for the disk, because losing the transaction in a crash is
   * harmless
   */
  change<T>(names: readonly TableName[], run: Step<T>, isRepeatable?: boolean): Promise<T>
  read<T>(names: readonly TableName[], run: Step<T>): Promise<T>
  /**
   * Runs a transaction that only deletes. It needs no room, and afterwards no deleted or replaced row can be read from
   * the storage's files. Default: `change`.
   */
  purge?(names: readonly TableName[], run: Step<void>): Promise<void>
  /** Rewrites the storage's files without deleted and replaced rows. Only a storage that appends to a log needs it. */
  compactLog?(): Promise<void>
  /** Commits a row of the table `record` without waiting for anything. Only the storage of a web page needs it. */
  putAtOnce?(row: Row): void
  /** Repeats each `putAtOnce` that a closed page has left unfinished. Later transactions see those rows. */
  repeatPuts?(): void
  close(): void
}

/** Seals the chunks of files outside a transaction, since reading a Blob would end that. */
export interface ChunkCipher {
  seal(key: string, bytes: Uint8Array): Uint8Array<ArrayBuffer>
  /** Returns undefined if the chunk is damaged. */
  open(key: string, bytes: Uint8Array): Uint8Array<ArrayBuffer> | undefined
}

/** Opens or creates the storage of this name. Each user of a device has a name. */
export type OpenEngine = (name: string) => Promise<Engine>

/** A change of a row; `row` is undefined for a delete. */
export type Change = readonly [table: TableName, key: string | number, row: Row | undefined]

/** A storage engine that keeps an offline client's tables in memory. */
export class MemoryEngine implements Engine {
  readonly lasts: boolean = false
  protected readonly rows: Readonly<Record<TableName, Map<string | number, Row>>> = {
    record: new Map(),
    outbox: new Map(),
    refused: new Map(),
    copies: new Map(),
  }
  #queue: Promise<unknown> = Promise.resolve()

  read<T>(names: readonly TableName[], run: Step<T>): Promise<T> {
    return this.change(names, run)
  }

  async change<T>(_names: readonly TableName[], run: Step<T>, isRepeatable = false): Promise<T> {
    const step = this.#queue.then(async () => {
      const changes: Change[] = []
      const result = await run(this.tables(changes))
      const kept = changes.length > 0 ? this.keep(changes) : undefined
      this.apply(changes)
      return { result, kept }
    })
    this.#queue = step.catch(() => undefined)
    const { result, kept } = await step
    // Later transactions need not wait for the disk, and share its next sync.
    if (isRepeatable) kept?.catch(() => undefined)
    else await kept
    return result
  }

  close(): void {
    // Memory needs no closing.
  }

  /** Persists changes, in the order of the calls. */
  protected keep(_changes: readonly Change[]): Promise<void> | undefined {
    return undefined
  }

  protected apply(changes: readonly Change[]): void {
    for (const [name, key, row] of changes) {
      const rows = this.rows[name]
      if (row === undefined) rows.delete(key)
      else rows.set(key, row)
    }
  }

  protected tables(changes: Change[]): Readonly<Record<TableName, Table>> {
    const table = (name: TableName): Table => {
      const rows = this.rows[name]
      return {
        get: async (key) => rows.get(key),
        all: async () => [...rows].sort(byKey).map(([, row]) => row),
        put: (row) => {
          changes.push([name, (row as Record<string, string | number>)[TABLES[name]]!, row])
        },
        delete: (key) => void changes.push([name, key, undefined]),
        clear: () => {
          for (const key of rows.keys()) changes.push([name, key, undefined])
        },
      }
    }
    return {
      record: table('record'),
      outbox: table('outbox'),
      refused: table('refused'),
      copies: table('copies'),
    }
  }
}

/** Compares two rows by key. Numeric keys sort before string keys, as in IndexedDB. */
export function byKey([a]: [string | number, Row], [b]: [string | number, Row]): number {
  if (typeof a !== typeof b) return typeof a === 'number' ? -1 : 1
  return a < b ? -1 : 1
}
