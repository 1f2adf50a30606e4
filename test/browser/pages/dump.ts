/** The `localStorage` and IndexedDB that a browser has left. */
export interface Dump {
  readonly localStorage: Record<string, string>
  readonly databases: readonly {
    readonly name: string
    readonly version: number
    readonly stores: readonly StoreDump[]
  }[]
}

interface StoreDump {
  readonly name: string
  readonly keyPath: string
  readonly autoIncrement: boolean
  readonly indexes: readonly { name: string; keyPath: string }[]
  readonly rows: readonly unknown[]
}

declare const localStorage: { setItem(key: string, value: string): void }
declare const indexedDB: {
  open(
    name: string,
    version: number,
  ): {
    readonly result: Database
    readonly error: Error
    onupgradeneeded: () => void
    onsuccess: () => void
    onerror: () => void
  }
}

interface Database {
  createObjectStore(
    name: string,
    options: object,
  ): {
    createIndex(name: string, keyPath: string): void
    put(row: unknown): void
  }
  close(): void
}

/** Turns `$bigint` and `$undefined` back into the values that JSON lacks. */
function revived(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(revived)
  if ('$bigint' in value) return BigInt(value.$bigint as string)
  if ('$undefined' in value) return undefined
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, revived(inner)]))
}

function createDatabase({ name, version, stores }: Dump['databases'][number]): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(name, version)
    request.onupgradeneeded = () => {
      for (const { name, keyPath, autoIncrement, indexes, rows } of stores) {
        const store = request.result.createObjectStore(name, { keyPath, autoIncrement })
        for (const index of indexes) store.createIndex(index.name, index.keyPath)
        for (const row of rows) store.put(revived(row))
      }
    }
    request.onsuccess = () => resolve(request.result.close())
    request.onerror = () => reject(request.error)
  })
}

export async function load(dump: Dump): Promise<void> {
  for (const [key, value] of Object.entries(dump.localStorage)) localStorage.setItem(key, value)
  for (const database of dump.databases) await createDatabase(database)
}
