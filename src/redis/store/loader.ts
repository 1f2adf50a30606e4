import type { Held } from '../../store/held.ts'
import type { Keyspace } from './keyspace.ts'

export type Records = ReadonlyMap<string, Held | undefined>

/** Batches the reads of one turn into one round trip. */
export class Loader {
  readonly #keyspace: Keyspace
  #paths = new Set<string>()
  #next: Promise<Records> | undefined

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace
  }

  /**
   * Reads these paths together with those of other calls in the same turn. Calls resolve in order.
   */
  load(paths: readonly string[]): Promise<Records> {
    for (const path of paths) this.#paths.add(path)
    this.#next ??= Promise.resolve().then(() => this.#read())
    return this.#next
  }

  async #read(): Promise<Records> {
    const paths = [...this.#paths]
    this.#paths = new Set()
    this.#next = undefined
    const records = paths.length === 0 ? [] : await this.#keyspace.heldMany(paths)
    return new Map(paths.map((path, i) => [path, records[i]]))
  }
}
