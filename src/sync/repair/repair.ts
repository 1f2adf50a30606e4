import type { Hash } from '../../core/entry.ts'
import type { Digest, DigestScope } from '../../store/digest.ts'
import { DIGEST_BYTES, DIGEST_FANOUT, DIGEST_LEVELS, hashRange } from '../../store/digest.ts'
import type { HashedEntry, SequencedEntry, Store } from '../../store/store.ts'
import type { EntryCarrier } from '../protocol/carrier.ts'
import type { Following } from './following.ts'
import { freshOf, type IsSettled, packItems } from './items.ts'
import type { Compare, Compared, Copy, Entries, Items, Push, Pushed } from '../protocol/messages.ts'

/** A differing tree node with at most this many entries is compared entry by entry. */
const FEW_ITEMS = 16

/** A range with more entries at the peer is split and fetched in parallel. */
const MANY_ITEMS = 1000

/** Limit on the entries of one repair frame. */
export const MAX_PAGE_ENTRIES = 1000

/** Limit on the parent nodes in one `compare` message. */
const MAX_PARENTS = 512

/** The number of pages of a copy that are merged at the same time. */
const MERGES_AHEAD = 8

/** Hash ranges exchanged concurrently. */
const CONCURRENCY = 8
const CONCURRENCY_WITH_FIRST_KEYS = 2

/** A request without its id and kind. */
type Question<M> = Omit<M, 'id' | 'kind'>

/** Entries received in a repair, with their marks. */
export type RepairEntries = Pick<Entries, 'entries' | 'fresh' | 'had' | 'seq'>

/** The link's services for one repair. */
export interface RepairLink {
  compare(question: Question<Compare>): Promise<Compared>
  items(question: Question<Items>): Promise<Entries>
  /** Omitted if the peer does not support full copies. */
  copy?(question: Question<Copy>): Promise<Entries>
  push(question: Question<Push>): Promise<Pushed>
  merge(received: RepairEntries): Promise<void>
  /** Set if the peer's versions always win under the key. */
  readonly following?: Following
  /** True for a tombstone that the peer has acknowledged. */
  readonly isSettled: IsSettled
  readonly carrier: EntryCarrier
  /** True if urgent changes must not wait behind many pages. */
  readonly yieldsToFirstKeys: boolean
  /** Indexes of the entries that the peer once had; undefined if unneeded or unknown. */
  had(found: readonly SequencedEntry[]): Promise<readonly number[] | undefined>
  /** Reports that about `done` of the peer's `total` entries are here. */
  progress(done: number, total: number): void
}

/** A range of path hashes: `from` ≤ hash < `to`. */
interface HashRange {
  readonly from: string
  readonly to: string
}

/**
 * Anti-entropy for one shared key, driven by the node that opened the link. It compares hash trees level by level,
 * descends where they differ, and exchanges entries once few are left. Equal subtrees cost nothing, so an interrupted
 * repair resumes cheaply.
 *
 * After: Riak's anti-entropy (hash trees compared top down).
 */
export class Repair {
  readonly #store: Store
  readonly #link: RepairLink
  readonly #hash: Hash
  readonly #key: string
  /** The key's index in messages. */
  readonly #index: number
  /** Excludes tombstones once the streams have carried them, since nodes collect them at different times. */
  readonly #scope: DigestScope
  #total = 0

  constructor(
    store: Store,
    link: RepairLink,
    hash: Hash,
    shared: { readonly key: string; readonly index: number; readonly scope: DigestScope },
  ) {
    this.#store = store
    this.#link = link
    this.#hash = hash
    this.#key = shared.key
    this.#index = shared.index
    this.#scope = shared.scope
  }

  async run(): Promise<void> {
    const digest = await this.#store.digest(this.#key)
    if (digest.count(0, 0) === 0) await this.#copy(digest)
    let parents: readonly number[] = []
    for (let level = 0; level <= DIGEST_LEVELS; level++) {
      const differing = await this.#compare(digest, level, parents)
      if (level === 0) this.#total = differing[0]?.[1] ?? 0
      const deeper: number[] = []
      const ranges: HashRange[] = []
      for (const [index, theirs] of differing) {
        const mine = digest.count(level, index, this.#scope)
        const few = mine <= FEW_ITEMS || theirs === 0 || level === DIGEST_LEVELS
        if (!few) deeper.push(index)
        else if (theirs <= MANY_ITEMS || level === DIGEST_LEVELS) {
          ranges.push(hashRange(level, index))
        } else {
          for (const child of childrenOf(level + 1, [index])) {
            ranges.push(hashRange(level + 1, child))
          }
        }
      }
      const concurrency = this.#link.yieldsToFirstKeys ? CONCURRENCY_WITH_FIRST_KEYS : CONCURRENCY
      await eachOf(ranges, concurrency, (range) => this.#exchange(digest, range))
      if (deeper.length === 0) return
      parents = deeper
    }
  }

  /** Fetches a full copy into an empty key. The comparison afterwards finds concurrent changes. */
  async #copy(digest: Digest): Promise<void> {
    const link = this.#link
    if (link.copy === undefined) return
    // Counting may take the peer a full scan, so don't wait for it.
    let total = 0
    const counted = this.#compare(digest, 0, []).then(([root]) => void (total = root?.[1] ?? 0))
    counted.catch(() => undefined)
    // Merge several pages at once: they share one disk sync, and the next page is fetched meanwhile.
    const merging: Promise<void>[] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const page: Entries = await link.copy({ key: this.#index, after })
      after = page.upTo === '' ? undefined : page.upTo
      const merged = link.merge(page)
      // The error surfaces where the merge is awaited below.
      merged.catch(() => undefined)
      merging.push(merged)
      if (merging.length === MERGES_AHEAD) await merging.shift()
      if (total > 0) this.#report(digest, total)
    }
    await Promise.all([counted, ...merging])
  }

  /** The differing children of `parents`, with the peer's entry counts. */
  async #compare(
    digest: Digest,
    level: number,
    parents: readonly number[],
  ): Promise<(readonly [index: number, count: number])[]> {
    const differing: (readonly [number, number])[] = []
    for (let at = 0; at === 0 || at < parents.length; at += MAX_PARENTS) {
      const some = parents.slice(at, at + MAX_PARENTS)
      const sums = packSums(digest, this.#scope, level, some)
      const live = this.#scope === 'live'
      const question = { key: this.#index, level, live, parents: some, sums }
      differing.push(...(await this.#link.compare(question)).differing)
    }
    return differing
  }

  /** Exchanges the differing versions in a range of hashes, page by page. */
  async #exchange(digest: Digest, { from, to }: HashRange): Promise<void> {
    let next = from
    while (next < to) {
      const page = await this.#store.hashed(this.#key, next, to, MAX_PAGE_ENTRIES)
      const items = packItems(page.entries, this.#hash, this.#link.isSettled)
      const question = { key: this.#index, from: next, to: page.upTo, items }
      const answer = await this.#link.items(question)
      await Promise.all([this.#link.merge(answer), this.#reconcile(page.entries, answer)])
      this.#report(digest, this.#total)
      next = answer.upTo
    }
  }

  /**
   * Reports progress. The count is capped, since entries of this node and writes during the repair are not in the
   * peer's total.
   */
  #report(digest: Digest, total: number): void {
    this.#link.progress(Math.min(digest.count(0, 0, this.#scope), total), total)
  }

  /** Sends the versions that the peer wants. Under a pull-only key, adopts the leader's versions instead. */
  async #reconcile(here: readonly HashedEntry[], answer: Entries): Promise<void> {
    const { following, carrier } = this.#link
    if (following !== undefined) return following.takeAnswer(here, answer.entries)
    const wanted = new Set(answer.wanted)
    await this.#push(here.filter(({ hash, entry }) => wanted.has(hash) && carrier.fits(entry)))
  }

  async #push(hashed: readonly HashedEntry[]): Promise<void> {
    if (hashed.length === 0) return
    const entries = hashed.map(({ entry }) => entry)
    const { seq } = this.#store
    const fresh = freshOf(this.#store, hashed)
    const had = await this.#link.had(hashed)
    await this.#link.push({ key: this.#index, entries, fresh, seq, had })
  }
}

/** Concatenates the digests of the parents' children. At level 0, returns the root's digest. */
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

/** The indexes of the parents' children in the hash tree. At level 0, the root. */
export function childrenOf(level: number, parents: readonly number[]): number[] {
  if (level === 0) return [0]
  return parents.flatMap((parent) =>
    Array.from({ length: DIGEST_FANOUT }, (_, i) => parent * DIGEST_FANOUT + i),
  )
}

/** Runs `work` on each item, at most `limit` at a time; the first failure rejects. */
async function eachOf<T>(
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
