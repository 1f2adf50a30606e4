import type { Digest, DigestScope } from '../../store/digest.ts'
import { DIGEST_BYTES, DIGEST_FANOUT, DIGEST_LEVELS, hashRange } from '../../store/digest.ts'
import type {
  Compare,
  Compared,
  Copy,
  Entries,
  Items,
  Push,
  Pushed,
  Recover,
} from '../protocol/messages.ts'
import type { Peering } from '../protocol/peering.ts'
import type { RepairTarget } from './target.ts'

/** A differing hash tree node with at most this many local entries is not descended, but compared by entry. */
const FEW_ITEMS = 16

/** The tombstones that such a node may have if only live entries are compared. Its exchange lists them all. */
const FEW_TOMBSTONES = 100

/** Number of the peer's entries above which a hash range is split, so that the pieces are fetched in parallel. */
const MANY_ITEMS = 1000

/** Maximum number of hash tree nodes whose children are compared in one `compare` message. */
const MAX_PARENTS = 512

const CONCURRENCY = 8
const CONCURRENCY_WITH_FIRST_KEYS = 2

export type Request = Compare | Items | Copy | Push | Recover
export type Response = Compared | Entries | Pushed

export interface Requester {
  /** Sends a request under a new id, and resolves to the response of the given kind. */
  request<K extends Response['kind']>(
    kind: K,
    make: (id: number) => Request,
  ): Promise<Extract<Response, { kind: K }>>
}

/** A range of path hashes: `from` ≤ hash < `to`. */
export interface HashRange {
  readonly from: string
  readonly to: string
}

/** Compares this node's hash tree of a pattern with the peer's, from the root down. Equal subtrees are skipped. */
export class TreeComparison {
  /** The number of the peer's entries, once the roots were found to differ. */
  total = 0
  readonly #link: Peering
  readonly #requester: Requester
  readonly #target: RepairTarget
  readonly #scope: DigestScope

  constructor(link: Peering, requester: Requester, target: RepairTarget, scope: DigestScope) {
    this.#link = link
    this.#requester = requester
    this.#target = target
    this.#scope = scope
  }

  /** Calls `visit` for each small range of path hashes in which the trees differ, several at a time. */
  async run(visit: (range: HashRange) => Promise<void>): Promise<void> {
    let parents: readonly number[] = []
    for (let level = 0; level <= DIGEST_LEVELS; level++) {
      // Wait until the digest includes the entries merged so far. Large commits are hashed late.
      const digest = await this.#link.store.digest(this.#target.paths)
      const differing = await this.compare(digest, level, parents)
      if (level === 0) this.total = differing[0]?.[1] ?? 0
      const deeper: number[] = []
      const ranges: HashRange[] = []
      for (const [index, theirs] of differing) {
        const mine = digest.count(level, index, this.#scope)
        const tombstones = digest.count(level, index) - mine
        const few =
          (mine <= FEW_ITEMS || theirs === 0) && tombstones <= Math.max(FEW_TOMBSTONES, mine)
        if (!few && level < DIGEST_LEVELS) deeper.push(index)
        else if (theirs <= MANY_ITEMS || level === DIGEST_LEVELS) {
          ranges.push(hashRange(level, index))
        } else {
          for (const child of childrenOf(level + 1, [index])) {
            ranges.push(hashRange(level + 1, child))
          }
        }
      }
      const concurrency = this.#link.first.length > 0 ? CONCURRENCY_WITH_FIRST_KEYS : CONCURRENCY
      await forEachLimited(ranges, concurrency, visit)
      if (deeper.length === 0) return
      parents = deeper
    }
  }

  /** Compares the children of `parents` in the hash tree; returns those that differ, with the peer's entry counts. */
  async compare(
    digest: Digest,
    level: number,
    parents: readonly number[],
  ): Promise<(readonly [index: number, count: number])[]> {
    const differing: (readonly [number, number])[] = []
    for (let at = 0; at === 0 || at < parents.length; at += MAX_PARENTS) {
      const some = parents.slice(at, at + MAX_PARENTS)
      const sums = packSums(digest, this.#scope, level, some)
      const live = this.#scope === 'live'
      const request = {
        kind: 'compare',
        key: this.#target.index,
        level,
        live,
        parents: some,
        sums,
      } as const
      const answer = await this.#requester.request('compared', (id) => ({ ...request, id }))
      differing.push(...answer.differing)
    }
    return differing
  }
}

/** Concatenates the hashes at `level` of the hash tree below the nodes `parents`. Level 0 is just the root. */
function packSums(
  digest: Digest,
  scope: DigestScope,
  level: number,
  parents: readonly number[],
): Uint8Array {
  const nodes = childrenOf(level, parents)
  const sums = new Uint8Array(nodes.length * DIGEST_BYTES)
  nodes.forEach((index, i) => sums.set(digest.sum(level, index, scope), i * DIGEST_BYTES))
  return sums
}

/** Returns the indexes at hash tree level `level` of all children of `parents`. For level 0, returns the root. */
export function childrenOf(level: number, parents: readonly number[]): number[] {
  if (level === 0) return [0]
  return parents.flatMap((parent) =>
    Array.from({ length: DIGEST_FANOUT }, (_, i) => parent * DIGEST_FANOUT + i),
  )
}

/** Runs `work` on each item, at most `limit` at a time; the first failure rejects. */
async function forEachLimited<T>(
  items: readonly T[],
  limit: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  let next = 0
  const worker = async (): Promise<void> => {
    while (next < items.length) await work(items[next++]!)
  }
  await Promise.all(Array.from({ length: Math.min(limit, items.length) }, worker))
}
