import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { Head, KeyChange, Registry } from '../registry/registry.ts'
import { slotOf } from '../ring/slots.ts'

/** The most work keys in one call of the registry. */
const KEYS_BATCH = 100_000
/**
 * The ratio of hash slots to work keys from which keys are balanced by count. With so few keys, hashing alone would
 * spread them unevenly.
 */
const SLOTS_PER_KEY = 4
/** The number of hash slots that are read first, as a sample, to estimate how many work keys the cluster has. */
const SAMPLE = 16
const SAMPLE_GROWTH = 8
/** The most hash slots that a notice names. After a larger change, workers reload all their keys. */
const ANNOUNCED_SLOTS_MAX = 500

export interface KeysChanged {
  /** The number of keys that were added or removed. */
  readonly count: number
  /** Undefined if the change was large, or another one may have happened at the same time. */
  readonly change: KeyChange | undefined
  /** The registry's life before the change; undefined if unknown. */
  readonly life: string | undefined
}

/** The set of work items that a cluster divides among its members. The registry stores their keys by hash slot. */
export class Workload {
  readonly #registry: Registry
  readonly #slots: number
  readonly #env: Env
  /** True after a failed change, which the registry may have applied and may count with the next one. */
  #isUncertain = false

  constructor(registry: Registry, slots: number, env: Env) {
    this.#env = env
    this.#registry = registry
    this.#slots = slots
  }

  add(keys: Iterable<string>): Promise<KeysChanged> {
    return this.#inBatches(keys, (batch) => this.#registry.addKeys(batch))
  }

  remove(keys: Iterable<string>): Promise<KeysChanged> {
    return this.#inBatches(keys, (batch) => this.#registry.removeKeys(batch))
  }

  async of(id: string, owners: readonly string[]): Promise<string[]> {
    const slots: number[] = []
    owners.forEach((owner, slot) => {
      if (owner === id) slots.push(slot)
    })
    const keys = await this.#registry.keysIn(slots)
    // `flat` takes ten times as long.
    const all: string[] = []
    for (const some of keys.values()) for (const key of some) all.push(key)
    return all
  }

  /**
   * Lists the hash slots that contain work keys, in ascending order. Returns an empty list if the keys are so many that
   * hashing alone spreads them evenly.
   */
  async usedSlots(): Promise<number[]> {
    const used: number[] = []
    let keys = 0
    for (const slots of this.#samples()) {
      const found = await this.#registry.keysIn(slots)
      for (const slot of slots) {
        const count = found.get(slot)?.length ?? 0
        if (count > 0) used.push(slot)
        keys += count
      }
      if (keys * SLOTS_PER_KEY > this.#slots) return []
    }
    return used
  }

  async hasKeys(): Promise<boolean> {
    for (const slots of this.#samples()) {
      const found = await this.#registry.keysIn(slots)
      if ([...found.values()].some((keys) => keys.length > 0)) return true
    }
    return false
  }

  /** Yields all slots in growing groups, so that a caller who stops early reads few keys. */
  *#samples(): Iterable<number[]> {
    for (let from = 0, to = SAMPLE; from < this.#slots; from = to, to *= SAMPLE_GROWTH)
      yield Array.from({ length: Math.min(to, this.#slots) - from }, (_, at) => from + at)
  }

  async #inBatches(
    keys: Iterable<string>,
    send: (batch: ReadonlyMap<number, readonly string[]>) => Promise<number>,
  ): Promise<KeysChanged> {
    if (typeof keys === 'string') {
      throw skerryError('OPTION_INVALID', 'keys', keys, 'a string is one key; give a list of keys')
    }
    const all = [...keys]
    const batches = await groupBySlot(all, this.#slots, new TimeSlice(this.#env))
    const slots = [...(batches[0]?.keys() ?? [])]
    const isSmall = batches.length === 1 && slots.length <= ANNOUNCED_SLOTS_MAX
    const { life, keysStamp } = (await this.#head()) ?? {}
    const from = isSmall ? keysStamp : undefined
    let count = 0
    try {
      for (const batch of batches) count += await send(batch)
    } catch (error) {
      this.#isUncertain = true
      throw error
    }
    if (count === 0) return { count, life, change: undefined }
    const to =
      from !== undefined && !this.#isUncertain ? (await this.#head())?.keysStamp : undefined
    this.#isUncertain = false
    const isAlone = from !== undefined && to !== undefined && to === successorOf(from)
    return { count, life, change: isAlone ? { from, to, slots } : undefined }
  }

  /** Undefined if the registry does not answer. That is not an error: workers then reload all their keys. */
  #head(): Promise<Head | undefined> {
    return this.#registry.head().catch(() => undefined)
  }
}

/** The timestamp after exactly one more change; undefined if the timestamp does not end in a counter. */
function successorOf(timestamp: string): string | undefined {
  const [, prefix, counter] = /^(.* )(\d+)$/.exec(timestamp) ?? []
  return prefix === undefined ? undefined : `${prefix}${Number(counter) + 1}`
}

/** Validates work keys, and splits them into batches that are grouped by hash slot. */
async function groupBySlot(
  keys: readonly string[],
  slots: number,
  slice: TimeSlice,
): Promise<Map<number, string[]>[]> {
  const batches: Map<number, string[]>[] = []
  for (const [at, key] of keys.entries()) {
    if (typeof key !== 'string' || !key.isWellFormed()) throw skerryError('WORK_KEY_INVALID', key)
    if (at % KEYS_BATCH === 0) batches.push(new Map())
    if (at % 1024 === 1023 && slice.isOver) await slice.next()
    const slot = slotOf(key, slots)
    const groups = batches.at(-1)!
    const group = groups.get(slot)
    if (group) group.push(key)
    else groups.set(slot, [key])
  }
  return batches
}
