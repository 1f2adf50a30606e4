import type { Hash } from '../../core/entry.ts'
import { exactJson } from '../../core/query/target.ts'
import type { Write } from '../../store/store.ts'
import type { CommitOptions } from './commitment.ts'
import { isGlobDelete, type Plan, type WriteRequest } from './writing.ts'

// An idempotency key works in two ways. The store notes it for the whole request, and skips a repeat. Pushes and
// additions also carry it in their path and their ledger row, so they count once at other nodes too.

/** Gives a request's key to its push or addition. `item` is its place in a batch. */
export function withKey(request: WriteRequest, key: string, item?: number): WriteRequest {
  if (request.op !== 'push' && !isAddition(request)) return request
  return {
    idempotencyKey: item === undefined ? key : `${key}\n${item}`,
    ...request,
  }
}

/** Gives a batch's key to its pushes and additions. */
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

/** Makes the store skip a plan if its requests were made under their key before. */
export function plannedOnce<T>(
  plan: Plan<T>,
  requests: readonly WriteRequest[],
  options: CommitOptions,
  hash: Hash,
): Plan<T> {
  const { idempotencyKey: key, commit, from } = options
  if (key === undefined || requests.every(isAddition) || isRefusedByAdditions(requests)) return plan
  const digests = requests.map((request) => {
    const given = Object.entries(request).filter(
      ([name, value]) => !/^(by|data)$/.test(name) && value !== undefined,
    )
    return hash(exactJson(Object.fromEntries(given)) + ('data' in request ? request.data : ''))
  })
  const { path, by } = requests[0]!
  const opening: Write = {
    ...{ path, by, caller: from?.caller, decide: () => undefined },
    idempotencyKey: `request\n${key}`,
    requestDigest: hash(digests.join()),
    // Nothing tells which entries the first delete took, so their commit level can't be checked again.
    refusesRetry: commit !== undefined && requests.some(isGlobDelete),
  }
  return { writes: [opening, ...plan.writes], result: (written) => plan.result(written.slice(1)) }
}

function isAddition(request: WriteRequest): request is WriteRequest & { op: 'patch' } {
  return request.op === 'patch' && request.form === 'add'
}

/** True for a batch that pushes and adds. Its additions tell a repeat at any node, and refuse it. */
function isRefusedByAdditions(requests: readonly WriteRequest[]): boolean {
  return requests.some(isAddition) && requests.some(({ op }) => op === 'push')
}
