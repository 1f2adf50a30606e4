import { type Env, elapsedMs } from '../../core/env.ts'
import { sleep } from '../../core/sleep.ts'
import type { Head, KeyChange, Registry } from '../registry/registry.ts'

const RENEW_TIMEOUT_MS = 500
/** The most announced changes that are kept until the worker follows them. */
const CHANGES_MAX = 1000
/** How long a notice may arrive after its change, while notices are coming in. */
const NOTICE_DELAY_MS = 1000
/**
 * The time after which a change reloads all keys. That picks up keys which Redis has stored without counting them,
 * since their sender crashed.
 */
const FULL_READ_MS = 300_000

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
  /** Interval between reloads of a worker's keys. Used only with custom registries that don't report key changes. */
  readonly #periodMs: number
  readonly #slots = new Map<number, Keys>()
  readonly #onRead: (slot: number) => void
  /** Announced changes, by the timestamp before each. */
  readonly #changes = new Map<string, KeyChange>()
  #followedAt = -Infinity
  #unexplainedAt = -Infinity
  #reads = 0
  #readAt = -Infinity
  #keysTimestamp: string | undefined
  #registryLife: string | undefined

  /** @param onRead called for each slot whose keys were loaded */
  constructor(
    env: Env,
    registry: Registry,
    periodMs: number,
    onRead: (slot: number) => void = () => {},
  ) {
    this.#onRead = onRead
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
      this.#onRead(slot)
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
   * Remembers a notice, so that {@link follow} need only reload the slots that it names.
   * @param change undefined if any keys may have changed
   */
  note(change: KeyChange | undefined): void {
    if (change === undefined) return void (this.#unexplainedAt = elapsedMs(this.#env))
    if (this.#changes.size >= CHANGES_MAX) this.#changes.clear()
    this.#changes.set(change.from, change)
  }

  /**
   * Reloads the cached keys that are outdated.
   * @returns true if any were reloaded
   */
  async follow({ keysStamp }: Head): Promise<boolean> {
    const now = elapsedMs(this.#env)
    const isCurrent =
      keysStamp === undefined
        ? now - this.#readAt < this.#periodMs
        : keysStamp === this.#keysTimestamp
    if (isCurrent) return false
    if (now - this.#readAt < FULL_READ_MS) {
      const hasRead = await this.#followChanges(keysStamp)
      // In a stream of small changes, the registry is often one change ahead of the notices.
      const mayWait =
        now - this.#followedAt < NOTICE_DELAY_MS && now - this.#unexplainedAt >= NOTICE_DELAY_MS
      if (keysStamp !== undefined && (keysStamp === this.#keysTimestamp || mayWait)) return hasRead
    }
    for (const from of this.#changes.keys()) if (from !== keysStamp) this.#changes.delete(from)
    await this.read([...this.#slots.keys()])
    this.#readAt = now
    this.#keysTimestamp = keysStamp
    return true
  }

  /** Reloads the slots of the announced changes that lead on from the cached keys, up to the timestamp `last`. */
  async #followChanges(last: string | undefined): Promise<boolean> {
    const slots = new Set<number>()
    let timestamp = this.#keysTimestamp
    while (timestamp !== undefined && timestamp !== last) {
      const change = this.#changes.get(timestamp)
      if (change === undefined) break
      this.#changes.delete(timestamp)
      for (const slot of change.slots) if (this.#slots.has(slot)) slots.add(slot)
      timestamp = change.to
    }
    if (timestamp === this.#keysTimestamp) return false
    if (slots.size > 0) await this.read([...slots])
    this.#keysTimestamp = timestamp
    this.#followedAt = elapsedMs(this.#env)
    return slots.size > 0
  }

  async #restore(): Promise<void> {
    const known = [...this.#slots].filter(([, { names }]) => names.length > 0)
    if (known.length === 0) return
    await this.#registry.addKeys(new Map(known.map(([slot, { names }]) => [slot, names])))
  }
}
