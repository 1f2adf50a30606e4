import type { Hash } from '../../core/entry.ts'
import { exactJson } from '../../core/query/target.ts'
import { isRange } from '../../store/entry-store.ts'
import type { Write, Written } from '../../store/store.ts'
import type { CommitOptions, Performed } from './commitment.ts'
import { isGlobDelete, type Plan, type WriteRequest, type WriteResult } from './writing.ts'

// An idempotency key works in two ways. The store records it for the whole request, and skips a repeat. Pushes and
// additions also carry it in their path and their ledger row, so they count once at other nodes too.

/** The result of a single delete that the store has replaced by a range delete. */
const IN_RANGE: Written = { entry: undefined, changed: true, seq: 0 }

/** Attaches a request's idempotency key to its push or addition. `item` is its index in a batch. */
export function withKey(request: WriteRequest, key: string, item?: number): WriteRequest {
  if (request.op !== 'push' && !isAddition(request)) return request
  return {
    idempotencyKey: item === undefined ? key : `${key}\n${item}`,
    ...request,
  }
}

/** Attaches a batch's idempotency key to its pushes and additions. */
export function allWithKey(
  requests: readonly WriteRequest[],
  key: string | undefined,
): readonly WriteRequest[] {
  if (key === undefined) return requests
  // At another node, a repeated push would bring back an entry that was deleted since.
  const refusesRetry = isRefusedByAdditions(requests)
  return requests.map((request, item) =>
    withKey(isAddition(request) ? { ...request, refusesRetry } : request, key, item),
  )
}

/** Makes the store skip a plan if its requests were made under their key before. A list of requests is a batch. */
export function plannedOnce<T extends WriteResult | WriteResult[]>(
  plan: Plan<T>,
  requests: WriteRequest | readonly WriteRequest[],
  options: CommitOptions,
  hash: Hash,
): Plan<T> {
  const { idempotencyKey: key, commit, from } = options
  const all = [requests].flat()
  const isBatch = Array.isArray(requests)
  if (key === undefined || all.length === 0 || (!isBatch && isAddition(all[0]!))) return plan
  const { path, by } = all[0]!
  const outcomeOf: Write['outcomeOf'] = (writes, written) => {
    const own = alignedWith(plan, writes.slice(1), written.slice(1))
    return deletesIn(plan.result(own)).map(({ deleted }) => deleted)
  }
  const opening: Write = {
    ...{ path, by, caller: from?.caller, decide: () => undefined },
    idempotencyKey: `request\n${key}`,
    requestDigest: hash(all.map((request) => digestOf(request, hash)).join()),
    hasKeyedItems: isBatch && all.some((request) => request.op === 'push' || isAddition(request)),
    // The entries that the first attempt deleted are not recorded, so their commit level can't be checked again.
    refusesRetry: commit !== undefined && all.some(isGlobDelete),
    outcomeOf: all.some(({ op }) => op === 'delete') ? outcomeOf : undefined,
  }
  return {
    writes: [opening, ...plan.writes],
    result(written) {
      const result = plan.result(written.slice(1))
      const deletes = deletesIn(result)
      written[0]!.outcome?.forEach((deleted, at) => (deletes[at]!.deleted = deleted))
      return result
    },
  }
}

/** Reports whether the store has skipped a request as a retry, and whether it knows the first attempt's outcome. */
export function repeatIn(
  writes: readonly Write[],
  written: readonly Written[],
): Pick<Performed<unknown>, 'isRepeat' | 'isOutcomeKept'> | undefined {
  if (written[0]?.outcome) return { isRepeat: true, isOutcomeKept: true }
  // Only the node that made a request knows the key of the whole. Others know its pushes and additions.
  const own = writes.findIndex(({ requestDigest }) => requestDigest === undefined)
  const isRepeat =
    written[0]?.isRetry ?? (own > 0 && written.slice(own).every(({ isRetry }) => isRetry))
  return isRepeat ? { isRepeat } : undefined
}

function digestOf(request: WriteRequest, hash: Hash): string {
  const given = Object.entries(request).filter(
    ([name, value]) => !/^(by|data|allowsUnknownFields)$/.test(name) && value !== undefined,
  )
  return hash(exactJson(Object.fromEntries(given)) + ('data' in request ? request.data : ''))
}

/**
 * Lists a result for each write of a plan, though the store may have replaced the deletes of a glob by a range delete.
 */
function alignedWith(
  plan: Plan<unknown>,
  writes: readonly Write[],
  written: readonly Written[],
): readonly Written[] {
  if (!writes.some(isRange)) return written
  const others = written.filter((_, at) => writes[at]!.expansion === undefined).reverse()
  return plan.writes.map(({ expansion }) => (expansion ? IN_RANGE : others.pop()!))
}

function deletesIn(result: WriteResult | WriteResult[]): { deleted: number }[] {
  return [result].flat().filter((each) => 'deleted' in each)
}

export function isAddition(request: WriteRequest): request is WriteRequest & { op: 'patch' } {
  return request.op === 'patch' && request.form === 'add'
}

/** True for a batch with both pushes and additions. The additions let any node detect and refuse a retry. */
function isRefusedByAdditions(requests: readonly WriteRequest[]): boolean {
  return requests.some(isAddition) && requests.some(({ op }) => op === 'push')
}
