import { skerryError } from '../../../core/errors.ts'
import type { EngineOp } from '../../../store/engine.ts'
import { Horizons, unpackHorizon } from '../../../store/tombstones/horizons.ts'
import { KIND, nameInKey, prefixRange } from '../../../store/layout.ts'
import type { Withheld } from '../../../store/store.ts'
import { unpackWithheld } from '../../../store/withheld/withheld.ts'
import type { Keyspace } from './keyspace.ts'

/** Limit of attempts to read the tombstone metadata while other servers change it. */
const MAX_READS = 64

/** A commit's changes to the tombstone metadata. `revision` is the metadata's version before that commit. */
export interface GcUpdate {
  readonly revision: number
  readonly ops: readonly EngineOp[]
}

export function changesGcMetadata({ key }: EngineOp): boolean {
  return key[0] === KIND.withheld || key[0] === KIND.horizon
}

/**
 * Caches the metadata that keeps deleted entries from reappearing: how far tombstones are purged, and which suspect
 * versions wait for an operator's decision. Redis rejects a commit that was prepared with an outdated cache.
 */
export class GcMetadata {
  readonly #keyspace: Keyspace
  #revision = -1
  #horizons = new Horizons()
  /** The withheld versions stay encoded, outside the heap, since each may be long. */
  #withheld = new Map<string, Uint8Array>()

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace
  }

  /** The revision number of the cached metadata; -1 if nothing is cached. */
  get revision(): number {
    return this.#revision
  }

  get horizons(): Horizons {
    return this.#horizons
  }

  get count(): number {
    return this.#withheld.size
  }

  withheld(path: string): Withheld | undefined {
    const bytes = this.#withheld.get(path)
    return bytes && unpackWithheld(bytes)
  }

  /** The size of a path's withheld version in bytes; 0 if it has none. */
  sizeOf(path: string): number {
    return this.#withheld.get(path)?.length ?? 0
  }

  forget(): void {
    this.#revision = -1
  }

  /**
   * Loads a consistent copy of the tombstone metadata from Redis.
   * @throws SKERRY_STORE_BUSY if the data changes during every attempt
   */
  async load(): Promise<void> {
    let revision = await this.#readRevision()
    for (let read = 0; read < MAX_READS; read++) {
      const horizons = await Horizons.load(this.#keyspace)
      const withheld = new Map<string, Uint8Array>()
      for await (const chunk of this.#keyspace.scan(prefixRange(KIND.withheld))) {
        for (const [key, value] of chunk) withheld.set(nameInKey(key), value)
      }
      const after = await this.#readRevision()
      if (after === revision) {
        // This server has committed a newer revision meanwhile.
        if (revision < this.#revision) return
        this.#revision = revision
        this.#horizons = horizons
        this.#withheld = withheld
        return
      }
      revision = after
    }
    throw skerryError('STORE_BUSY')
  }

  /** Applies a commit of this server to the cache, unless the cache has been reloaded since the commit began. */
  apply({ revision, ops }: GcUpdate): void {
    if (ops.length === 0 || revision !== this.#revision) return
    this.#revision = revision + 1
    for (const { key, value } of ops) {
      if (key.startsWith(KIND.horizon)) this.#horizons.set([unpackHorizon(nameInKey(key), value!)])
      else if (value === undefined) this.#withheld.delete(nameInKey(key))
      else this.#withheld.set(nameInKey(key), value)
    }
  }

  async #readRevision(): Promise<number> {
    return (await this.#keyspace.head())?.gcRevision ?? 0
  }
}
