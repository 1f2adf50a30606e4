import { serial } from '../../../core/serial.ts'
import { type Change, type Engine, MemoryEngine, type Step, type TableName } from './engine.ts'
import { fromText, toText } from './text.ts'

/** A durable map of texts, such as a table of SQLite on a phone. Only one client at a time may use it. */
export interface KeyValueStore {
  /** Reads all pairs, in any order. */
  load(): Promise<Iterable<readonly [key: string, value: string]>>
  /** Applies all changes or none, and resolves once they are durable. Null deletes its key. */
  save(changes: ReadonlyMap<string, string | null>): Promise<void>
  close?(): void
}

/**
 * Makes the storage of an offline client from a map of texts.
 * @example connect(url, { offline: true, storage: (name) => keyValueStorage(openTable(name)) })
 */
export async function keyValueStorage(store: KeyValueStore): Promise<Engine> {
  const engine = new KeyValueEngine(store)
  await engine.load()
  return engine
}

class KeyValueEngine extends MemoryEngine {
  override readonly lasts = true
  readonly #store: KeyValueStore
  readonly #inOrder = serial()

  constructor(store: KeyValueStore) {
    super()
    this.#store = store
  }

  async load(): Promise<void> {
    const pairs = Array.from(await this.#store.load())
    this.apply(pairs.map(([, value]) => fromText(value) as Change))
  }

  override change<T>(_names: readonly TableName[], run: Step<T>): Promise<T> {
    return this.#inOrder(async () => {
      const changes: Change[] = []
      const result = await run(this.tables(changes))
      const texts = changes.map(
        (change) => [toText(change.slice(0, 2)), change[2] ? toText(change) : null] as const,
      )
      if (texts.length > 0) await this.#store.save(new Map(texts))
      this.apply(changes)
      return result
    })
  }

  override close(): void {
    void this.#inOrder(() => this.#store.close?.())
  }
}
