import type { Digest, DigestScope } from '../../store/digest.ts'
import { DIGEST_BYTES, DIGEST_FANOUT, DIGEST_LEVELS, hashRange } from '../../store/digest.ts'
import type { HashedEntry } from '../../store/store.ts'
import {
  type Compare,
  type Compared,
  type Copy,
  type Entries,
  type Items,
  type Push,
  type Pushed,
  supports,
} from '../protocol/messages.ts'
import { adoptOlder } from './following.ts'
import { packItems } from './items.ts'
import {
  hashedPage,
  repairEntries,
  type RepairLink,
  type RepairTarget,
  settledUnder,
} from './target.ts'

/** A differing hash tree node with at most this many local entries is not descended, but compared by entry. */
const FEW_ITEMS = 16

/** Number of the peer's entries above which a hash range is split, so that the pieces are fetched in parallel. */
const MANY_ITEMS = 1000

/** Maximum number of hash tree nodes whose children are compared in one `compare` message. */
const MAX_PARENTS = 512

/** Maximum number of pages merged concurrently while copying all of a peer's entries. */
const MERGES_AHEAD = 8

const CONCURRENCY = 8
const CONCURRENCY_WITH_FIRST_KEYS = 2

export type Request = Compare | Items | Copy | Push
export type Response = Compared | Entries | Pushed

/** Connects an anti-entropy repair to the peer: sends its requests, and is told of its progress. */
export interface RepairDriver {
  /** Sends a request under a new id, and resolves to the response of the given kind. */
  request<K extends Response['kind']>(
    kind: K,
    make: (id: number) => Request,
  ): Promise<Extract<Response, { kind: K }>>
  /** Reports repair progress: this node has about `done` of the peer's `total` entries under `key`. */
  progressed(key: string, done: number, total: number): void
}

/** A range of path hashes: `from` ≤ hash < `to`. */
interface HashRange {
  readonly from: string
  readonly to: string
}

/**
 * Runs anti-entropy repair for one replicated path or glob, on the node that opened the connection. Compares the two
 * nodes' hash trees from the root down, and exchanges the entries of small differing subtrees. Equal subtrees are
 * skipped, so an interrupted repair resumes cheaply.
 *
 * Modelled on Riak's anti-entropy.
 */
export class Repair {
  readonly #link: RepairLink
  readonly #driver: RepairDriver
  readonly #target: RepairTarget
  /** The versions to compare. Periodic repairs leave out tombstones, since nodes purge them at different times. */
  readonly #scope: DigestScope
  #total = 0

  constructor(link: RepairLink, driver: RepairDriver, target: RepairTarget, scope: DigestScope) {
    this.#link = link
    this.#driver = driver
    this.#target = target
    this.#scope = scope
  }

  async run(): Promise<void> {
    const digest = await this.#link.store.digest(this.#target.paths)
    if (digest.count(0, 0) === 0) await this.#copy(digest)
    let parents: readonly number[] = []
    for (let level = 0; level <= DIGEST_LEVELS; level++) {
      // Wait until the digest includes the entries merged so far. Large commits are hashed late.
      await this.#link.store.digest(this.#target.paths)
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
      const concurrency = this.#link.first.length > 0 ? CONCURRENCY_WITH_FIRST_KEYS : CONCURRENCY
      await forEachLimited(ranges, concurrency, (range) => this.#exchange(digest, range))
      if (deeper.length === 0) return
      parents = deeper
    }
  }

  /** Copies the peer's entries of a key that is empty here. Comparing hash trees then finds the changes meanwhile. */
  async #copy(digest: Digest): Promise<void> {
    const { key, index } = this.#target
    if (!supports(this.#link.peer, 'copy')) return
    // Counting may take the peer a full scan, so don't wait for it.
    let total = 0
    const counted = this.#compare(digest, 0, []).then(([root]) => void (total = root?.[1] ?? 0))
    counted.catch(() => undefined)
    // Queue several pages, so that the next ones are fetched while one is merged.
    const merging: Promise<void>[] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const request: Omit<Copy, 'id'> = { kind: 'copy', key: index, after }
      const page = await this.#driver.request('entries', (id) => ({ ...request, id }))
      after = page.upTo === '' ? undefined : page.upTo
      const merged = this.#link.merge(page, key)
      // The error surfaces where the merge is awaited below.
      merged.catch(() => undefined)
      merging.push(merged)
      if (merging.length === MERGES_AHEAD) await merging.shift()
      if (total > 0) this.#report(digest, total)
    }
    await Promise.all([counted, ...merging])
  }

  /** Compares the children of `parents` in the hash tree; returns those that differ, with the peer's entry counts. */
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
      const request = {
        kind: 'compare',
        key: this.#target.index,
        level,
        live,
        parents: some,
        sums,
      } as const
      const answer = await this.#driver.request('compared', (id) => ({ ...request, id }))
      differing.push(...answer.differing)
    }
    return differing
  }

  /** Exchanges the differing versions in a range of hashes, page by page. */
  async #exchange(digest: Digest, { from, to }: HashRange): Promise<void> {
    const link = this.#link
    const { key, paths, index } = this.#target
    let next = from
    while (next < to) {
      const page = await hashedPage(link, paths, next, to)
      const items = packItems(page.entries, link.env.hash, settledUnder(link, key))
      const request = { kind: 'items', key: index, from: next, to: page.upTo, items } as const
      const answer = await this.#driver.request('entries', (id) => ({ ...request, id }))
      await Promise.all([link.merge(answer, key), this.#reconcile(page.entries, answer)])
      this.#report(digest, this.#total)
      next = answer.upTo
    }
  }

  /** Reports progress as the local entry count out of the peer's `total`. Extra local entries don't count. */
  #report(digest: Digest, total: number): void {
    const done = Math.min(digest.count(0, 0, this.#scope), total)
    this.#driver.progressed(this.#target.key, done, total)
  }

  /**
   * Sends the versions that the peer has requested in an anti-entropy repair. If replication is one-way from the peer,
   * sends nothing, and overwrites the local versions with the peer's instead.
   */
  async #reconcile(local: readonly HashedEntry[], answer: Entries): Promise<void> {
    const link = this.#link
    const { key, index } = this.#target
    if (link.sharing.follows(key)) {
      await link.mirror.compared(local, answer)
      return adoptOlder(link, local, answer.entries)
    }
    const wanted = new Set(answer.wanted)
    const found = local.filter(({ hash, entry }) => wanted.has(hash) && link.carrier.fits(entry))
    if (found.length === 0) return
    const sent = await repairEntries(link, key, found)
    const release = await link.carrier.upload(sent.entries)
    const pushed = this.#driver.request('pushed', (id) => ({
      kind: 'push',
      id,
      key: index,
      ...sent,
    }))
    release?.()
    await pushed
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
