import type { Keyspace } from './keyspace.ts'

/** Caches the metadata records of one request, by storage key. They tell which writes are duplicates. */
export class MetadataCache {
  readonly #keyspace: Keyspace
  readonly #values: Map<string, Buffer | undefined>

  constructor(keyspace: Keyspace, keys: readonly string[]) {
    this.#keyspace = keyspace
    this.#values = new Map(keys.map((key) => [key, undefined]))
  }

  get values(): ReadonlyMap<string, Buffer | undefined> {
    return this.#values
  }

  async load(): Promise<void> {
    const read = async (key: string) => this.#values.set(key, await this.#keyspace.data(key))
    await Promise.all([...this.#values.keys()].map(read))
  }
}
