import { skerryError } from '../../../core/errors.ts'
import { atOnce } from '../../../core/turns.ts'
import type { Group } from '../../../store/commit/group.ts'
import { Horizons, unpackHorizon } from '../../../store/tombstones/horizons.ts'
import { KIND, nameInKey, prefixRange } from '../../../store/layout.ts'
import type { Withheld } from '../../../store/store.ts'
import { isHeldStep } from '../../../store/store-engine.ts'
import { unpackWithheld } from '../../../store/withheld/withheld.ts'
import type { Keyspace } from './keyspace.ts'

/** Limit of attempts to read the tombstone metadata while other servers change it. */
const MAX_READS = 64

/**
 * Caches the metadata that keeps deleted entries from reappearing: how far tombstones are purged, and which suspect
 * versions wait for an operator's decision. Redis rejects a commit that was prepared with an outdated cache.
 */
export class GcMetadata {
  readonly #keyspace: Keyspace
  #revision = -1
  #horizons = new Horizons()
  #withheld = new Map<string, Withheld>()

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
    return this.#withheld.get(path)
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
      const withheld = new Map<string, Withheld>()
      for await (const chunk of this.#keyspace.scan(prefixRange(KIND.withheld))) {
        for (const [key, value] of chunk) withheld.set(nameInKey(key), unpackWithheld(value))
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

  /** Updates the cached tombstone metadata with a local commit. Does nothing unless the cache is at `revision`. */
  apply(group: Group, revision: number): void {
    const ops = atOnce(group.steps()).flatMap((step) => {
      return !isHeldStep(step) && /^[wz]/.test(step.key) ? step : []
    })
    // A reload in between already includes these changes.
    if (ops.length === 0 || revision !== this.#revision) return
    this.#revision = revision + 1
    for (const { key, value } of ops) {
      if (key.startsWith(KIND.horizon)) this.#horizons.set([unpackHorizon(nameInKey(key), value!)])
      else if (value === undefined) this.#withheld.delete(nameInKey(key))
      else this.#withheld.set(nameInKey(key), unpackWithheld(value))
    }
  }

  async #readRevision(): Promise<number> {
    return (await this.#keyspace.head())?.gcRevision ?? 0
  }
}
