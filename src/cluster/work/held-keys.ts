import { type Env, elapsedMs } from '../../core/env.ts'
import { sleep } from '../../core/sleep.ts'
import type { Head, Registry } from '../registry/registry.ts'

const RENEW_TIMEOUT_MS = 500

interface Keys {
  /** The serial number of the request that fetched these work keys. It keeps a late reply from replacing newer data. */
  readonly readNumber: number
  readonly names: readonly string[]
}

/**
 * Caches the work keys (job names) assigned to a worker, so that it continues while the cluster's registry is
 * unreachable.
 */
export class HeldKeys {
  readonly #env: Env
  readonly #registry: Registry
  /** Interval between reloads of a worker's keys. Used only with old registries that don't report key changes. */
  readonly #periodMs: number
  readonly #slots = new Map<number, Keys>()
  #reads = 0
  #readAt = -Infinity
  #keysStamp: string | undefined
  #registryLife: string | undefined

  constructor(env: Env, registry: Registry, periodMs: number) {
    this.#env = env
    this.#registry = registry
    this.#periodMs = periodMs
  }

  of(slot: number): readonly string[] {
    return this.#slots.get(slot)?.names ?? []
  }

  retain(isNeeded: (slot: number) => boolean): void {
    for (const slot of this.#slots.keys()) if (!isNeeded(slot)) this.#slots.delete(slot)
  }

  /**
   * Loads the work keys (job names) in these hash slots from the cluster registry. If the registry has lost its data,
   * first writes the locally cached keys back to it.
   * @throws SKERRY_REGISTRY_UNAVAILABLE
   */
  async read(slots: readonly number[]): Promise<void> {
    const readNumber = ++this.#reads
    const found = await this.#registry.keysIn(slots)
    const { life } = await this.#registry.head()
    const isEmptied =
      ![undefined, this.#registryLife].includes(life) && this.#registryLife !== undefined
    if (isEmptied) await this.#restore()
    this.#registryLife = life
    if (isEmptied) return this.read(slots)
    for (const slot of slots) {
      if ((this.#slots.get(slot)?.readNumber ?? 0) > readNumber) continue
      this.#slots.set(slot, { readNumber, names: found.get(slot) ?? [] })
    }
  }

  /** Reloads the work keys (job names) in these hash slots. Keeps the cached keys after a timeout or failure. */
  async renew(slots: readonly number[]): Promise<void> {
    const settled = new AbortController()
    const end = (): void => settled.abort()
    this.read(slots).then(end, end)
    await sleep(this.#env, RENEW_TIMEOUT_MS, settled.signal)
  }

  /**
   * Reloads the cached keys from the registry, if outdated.
   * @returns true if reloaded
   */
  async follow({ keysStamp }: Head): Promise<boolean> {
    const now = elapsedMs(this.#env)
    const isCurrent =
      keysStamp === undefined ? now - this.#readAt < this.#periodMs : keysStamp === this.#keysStamp
    if (isCurrent) return false
    await this.read([...this.#slots.keys()])
    this.#readAt = now
    this.#keysStamp = keysStamp
    return true
  }

  async #restore(): Promise<void> {
    const known = [...this.#slots].filter(([, { names }]) => names.length > 0)
    if (known.length === 0) return
    await this.#registry.addKeys(new Map(known.map(([slot, { names }]) => [slot, names])))
  }
}
