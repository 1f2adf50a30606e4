import { SkerryError } from '../../core/errors.ts'
import { isGlob } from '../../core/path.ts'
import { utf8Length } from '../../core/text.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import { BatchError } from './batch.ts'
import { ON_STORE } from './checks.ts'
import {
  type ClientWrite,
  type DeliveryItem,
  type DeliveryResult,
  WaitingError,
} from './client-write.ts'
import { type Allowance, type Cost, ENTRY_BYTES, QuotaError } from '../quota.ts'
import type { WriteRequest } from './writing.ts'

/** A write with its data as JSON text. A delete has none. */
interface Priced {
  readonly path: string
  readonly data?: string | null
}

/** Sums the costs of writes. Deletes are free, so that a user at the limit can still make room. */
export function costOf(writes: readonly Priced[]): Cost {
  const cost = { writes: 0, bytes: 0 }
  for (const { path, data } of writes) {
    if (!data) continue
    cost.writes++
    cost.bytes += ENTRY_BYTES + utf8Length(path) + utf8Length(data)
  }
  return cost
}

/** Finds the refusal of a quota in the error of a request. It concerns no single write of a batch. */
export function findQuotaError(error: unknown): QuotaError | undefined {
  const cause = error instanceof BatchError ? error.cause : error
  return cause instanceof QuotaError ? cause : undefined
}

/** Charges one request, whose cost may grow on its way to the commit. Concurrent requests see each other's costs. */
export class RequestCharge {
  readonly #allowance: Allowance
  #cost: Cost = {}

  /** @throws SKERRY_QUOTA_EXCEEDED */
  constructor(allowance: Allowance, cost: Cost) {
    this.#allowance = allowance
    this.raiseTo(cost)
  }

  /**
   * Admits the request again, at a higher cost. Its own cost does not count, so none is too large to pass in the end.
   * @param raised names the buckets in which something must be left
   * @throws SKERRY_QUOTA_EXCEEDED
   */
  raiseTo(cost: Cost, raised = cost): void {
    this.settle({})
    this.#allowance.admit(raised)
    this.settle(cost)
  }

  /** Replaces what the request has cost so far. */
  settle(cost: Cost): void {
    this.#allowance.refund(this.#cost)
    this.#allowance.charge(cost)
    this.#cost = cost
  }

  /** Returns a write that also costs what it adds to its entry beyond its own size, as a JSON Patch does by `copy`. */
  meter(request: WriteRequest): WriteRequest {
    // Any other write adds more than its own size only by a filter of the app.
    if (request.op !== 'patch' || request.form !== 'json-patch') return request
    let chargedBytes = utf8Length(request.data)
    const onStore = (data: string, before: string): void => {
      const addedBytes = utf8Length(data) - utf8Length(before)
      if (addedBytes <= chargedBytes) return
      const bytes = (this.#cost.bytes ?? 0) + addedBytes - chargedBytes
      this.raiseTo({ ...this.#cost, bytes }, { bytes })
      chargedBytes = addedBytes
    }
    return { ...request, [ON_STORE]: onStore }
  }
}

/** Charges one delivery of an offline client, which is admitted or delayed as a whole, and so keeps its order. */
export class DeliveryCharge {
  readonly #allowance: Allowance
  readonly #items: readonly DeliveryItem[]
  /** The deletes that have found an entry. */
  readonly #removing = new Set<ClientWrite>()

  /** @throws SKERRY_QUOTA_EXCEEDED */
  constructor(allowance: Allowance, items: readonly DeliveryItem[]) {
    this.#allowance = allowance
    this.#items = items
    const cost = costOfItems(items)
    // Whether it leaves records shows only afterwards. Looking first would reveal which hidden entries exist.
    allowance.admit({ ...cost, records: 1 })
    allowance.charge(cost)
  }

  /** Notes which deletes find an entry. Call it once the earlier writes of the connection are stored. */
  async findDeletedEntries(store: EntryStore): Promise<void> {
    for (const write of this.#items.flat())
      if (write.kind === 'delete' && !isGlob(write.path) && (await exists(store, write.path)))
        this.#removing.add(write)
  }

  /**
   * Refunds the writes that were not stored, or the retries of refused ones would use the quota up. Charges the
   * records that are left in place of entries: a tombstone for each delete of a missing entry, or else the
   * checkpoint of the client's id.
   * @param results fewer than the items if the delivery has failed
   */
  settle(results: readonly DeliveryResult[]): void {
    const stored = this.#items.filter((_, at) => isStored(results[at]))
    this.#allowance.refund(costOfItems(this.#items.filter((_, at) => !isStored(results[at]))))
    const taken = this.#items.filter(
      (_, at) => typeof results[at] === 'string' || isStored(results[at]),
    )
    const isUseful = (write: ClientWrite) => write.kind !== 'delete' || this.#removing.has(write)
    const useless = stored.flat().filter((write) => !isUseful(write)).length
    const isWithoutEffect = taken.length > 0 && !stored.flat().some(isUseful)
    this.#allowance.charge({ records: Math.max(useless, Number(isWithoutEffect)) })
  }
}

function costOfItems(items: readonly DeliveryItem[]): Cost {
  return costOf(items.flat().filter(({ kind }) => kind !== 'delete'))
}

function isStored(result: DeliveryResult | undefined): boolean {
  return result === 'written' || result === 'partly' || result instanceof WaitingError
}

async function exists(store: EntryStore, path: string): Promise<boolean> {
  try {
    return (await store.read(path)) !== undefined
  } catch (error) {
    // A delete is the remedy for a damaged entry.
    if (error instanceof SkerryError && error.code === 'SKERRY_ENTRY_DAMAGED') return true
    throw error
  }
}
