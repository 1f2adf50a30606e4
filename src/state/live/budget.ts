import type { View } from './view.ts'

export const SUBSCRIPTION_BYTES = 1000

/** Counts the memory of views and subscriptions, without their entries. One caller may use half of it. */
export class WatchBudget {
  readonly #maxBytes: number
  readonly #byCaller = new Map<string | undefined, number>()
  #bytes = 0

  constructor(maxBytes = Infinity) {
    this.#maxBytes = maxBytes
  }

  isUsedUp(caller: string | undefined): boolean {
    const own = caller === undefined ? 0 : (this.#byCaller.get(caller) ?? 0)
    return this.#bytes >= this.#maxBytes || own >= this.#maxBytes / 2
  }

  /** Charges memory to a caller; negative `bytes` refund it. */
  add(caller: string | undefined, bytes: number): void {
    this.#bytes += bytes
    const own = (this.#byCaller.get(caller) ?? 0) + bytes
    if (own === 0) this.#byCaller.delete(caller)
    else this.#byCaller.set(caller, own)
  }
}

/** Estimates the memory of a view without its contents. The router keeps a set for each value of a condition. */
export function bytesOf({ name, query }: View): number {
  const values = (query?.clauses ?? []).reduce((sum, { operands }) => sum + operands.length, 0)
  return 2000 + 4 * name.length + 300 * values
}
