import type { Registry } from '../registry/registry.ts'

/** `lost`: a node knew of job keys before this life of the registry. `distributed`: `distribute` was called in it. */
type Marker = 'lost' | 'distributed'

/**
 * Tells all processes whether a registry that has lost its data still lacks job keys. The keys themselves can't tell,
 * since the surviving workers write theirs back.
 *
 * A marker is stored as a key in the slot after the last one, which no worker reads. So it needs no method of its
 * own in a registry.
 */
export class KeyMarkers {
  readonly #registry: Registry
  readonly #slot: number

  constructor(registry: Registry, slots: number) {
    this.#registry = registry
    this.#slot = slots
  }

  /** Resolves to true if the marker is new. */
  async add(marker: Marker, life: string): Promise<boolean> {
    return (await this.#registry.addKeys(new Map([[this.#slot, [`${marker} ${life}`]]]))) > 0
  }

  async areKeysLost(life: string): Promise<boolean> {
    const markers = (await this.#registry.keysIn([this.#slot])).get(this.#slot) ?? []
    return markers.includes(`lost ${life}`) && !markers.includes(`distributed ${life}`)
  }
}
