import { type ClientOptions, keyValueStorage } from '../../../src/client.ts'

/** The storages of one device, which share a number of bytes as those of a browser's origin do. */
export class Quota {
  bytes: number
  /** Called with the rows of each transaction that finds no room. */
  onRefusal: (name: string, rows: string[]) => void = () => undefined
  readonly #storages = new Map<string, Map<string, string>>()

  constructor(bytes: number) {
    this.bytes = bytes
  }

  /** All stored rows, each as the text `["table",key,row]`. */
  get rows(): string[] {
    return [...this.#storages.values()].flatMap((rows) => [...rows.values()])
  }

  get used(): number {
    return this.rows.reduce((sum, { length }) => sum + length, 0)
  }

  readonly storage: NonNullable<ClientOptions['storage']> = (name) =>
    keyValueStorage({
      load: async () => this.#storages.get(name) ?? [],
      save: async (changes) => {
        const before = this.#storages.get(name) ?? new Map<string, string>()
        const after = new Map(before)
        for (const [key, row] of changes) {
          if (row === null) after.delete(key)
          else after.set(key, row)
        }
        this.#storages.set(name, after)
        const written = [...changes.values()].filter((row) => row !== null)
        if (written.length === 0 || this.used <= this.bytes) return
        this.#storages.set(name, before)
        this.onRefusal(name, written)
        throw new Error('database or disk is full (code 13 SQLITE_FULL)')
      },
    })
}
