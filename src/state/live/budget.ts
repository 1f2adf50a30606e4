import { SkerryError, skerryError } from '../../core/errors.ts'
import type { View } from './view.ts'

export const SUBSCRIPTION_BYTES = 1000

/** The refusal or end of a watch of an ordinary size, because all others use up the memory. A retry may succeed. */
export class NodeFullError extends SkerryError {
  constructor(pattern: string) {
    const { code, status, message } = skerryError('WATCH_TOO_LARGE', pattern)
    super(code, status, message)
  }
}

/** How full a node's memory for watches is. */
export interface WatchMemory {
  /** The part that subscribed lists use, from 0 to 1. */
  readonly usedShare: number
  /** True if the node has lately ended or refused a watch of an ordinary size. */
  readonly hasRefused: boolean
}

/** Counts the memory of views and subscriptions, without their entries. One caller may use half of it. */
export class WatchBudget {
  readonly #maxBytes: number
  readonly #byCaller = new Map<string | undefined, number>()
  #bytes = 0
  #reclaim: ((caller?: string) => boolean) | undefined

  constructor(maxBytes = Infinity) {
    this.#maxBytes = maxBytes
  }

  /** @param reclaim evicts an idle hash tree of a caller, or of anyone, and returns false if there is none */
  onShortage(reclaim: (caller?: string) => boolean): void {
    this.#reclaim = reclaim
  }

  /** True if the caller has no room, even after idle trees are evicted. */
  isUsedUp(caller: string | undefined): boolean {
    return this.shortageOf(caller) !== undefined
  }

  /** Tells whose memory is used up, even after idle trees are evicted: the caller's half, or that of the node. */
  shortageOf(caller: string | undefined): 'caller' | 'node' | undefined {
    const own = () => (caller === undefined ? 0 : (this.#byCaller.get(caller) ?? 0))
    while (own() >= this.#maxBytes / 2) if (!this.#reclaim?.(caller)) return 'caller'
    while (this.#bytes >= this.#maxBytes) if (!this.#reclaim?.()) return 'node'
    return undefined
  }

  /** The part of the memory that is in use, apart from these views. */
  shareWithout(views: Iterable<View>): number {
    let bytes = this.#bytes
    for (const view of views) bytes -= bytesOf(view)
    return bytes / this.#maxBytes
  }

  /** Charges memory to a caller; negative `bytes` refund it. */
  add(caller: string | undefined, bytes: number): void {
    this.#bytes += bytes
    addTo(this.#byCaller, caller, bytes)
  }
}

/** Counts the entries that all views hold, in characters. */
export class WatchedEntries {
  readonly maxCharacters: number
  readonly #byView = new Map<View, number>()
  readonly #byCaller = new Map<string | undefined, number>()
  #characters = 0

  constructor(maxCharacters = Infinity) {
    this.maxCharacters = maxCharacters
  }

  get isOverfull(): boolean {
    return this.#characters > this.maxCharacters
  }

  /** The part of the memory that is in use, apart from these views. */
  shareWithout(views: Iterable<View>): number {
    let characters = this.#characters
    for (const view of views) characters -= this.#byView.get(view) ?? 0
    return characters / this.maxCharacters
  }

  set(view: View, characters: number): void {
    const more = characters - (this.#byView.get(view) ?? 0)
    this.#characters += more
    addTo(this.#byView, view, more)
    addTo(this.#byCaller, view.caller, more)
  }

  /** Finds the largest view of the caller that uses the most memory. */
  largest(): View {
    const caller = keyOfMost(this.#byCaller, () => true)
    return keyOfMost(this.#byView, (view) => view.caller === caller)
  }
}

function addTo<Key>(sums: Map<Key, number>, key: Key, more: number): void {
  const sum = (sums.get(key) ?? 0) + more
  if (sum === 0) sums.delete(key)
  else sums.set(key, sum)
}

function keyOfMost<Key>(sums: ReadonlyMap<Key, number>, counts: (key: Key) => boolean): Key {
  let [found, most] = [undefined as Key, 0]
  for (const [key, sum] of sums) if (sum >= most && counts(key)) [found, most] = [key, sum]
  return found
}

/** Estimates the memory of a view without its contents. The router keeps a set for each value of a condition. */
export function bytesOf({ name, query }: View): number {
  const values = (query?.allClauses ?? []).reduce((sum, { operands }) => sum + operands.length, 0)
  return 2000 + 4 * name.length + 300 * values
}
