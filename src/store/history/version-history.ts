import { relayingNode } from '../../core/author.ts'
import { type Entry, timestampOf } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import {
  type HistoryBreak,
  losesHiddenEdits,
  losesUnseenWrites,
  lossOf,
  returnedWrite,
} from '../../core/merge/merge.ts'
import { literalPrefix, matches } from '../../core/path.ts'
import type { TimeSlice } from '../../core/time-slice.ts'
import type { EngineOp } from '../engine.ts'
import { conflictsOf } from './conflict.ts'
import {
  breaksAt,
  type Coverage,
  COVERAGE_KEY,
  coverageOp,
  unpackCoverage,
  withFloor,
  withLoss,
} from './coverage.ts'
import { type StoredVersion, visible } from '../stored-version.ts'
import { KIND, nameInKey, prefixRange } from '../layout.ts'
import type { PeerPositions } from '../epochs/peer-positions.ts'
import type { Deletion, HistoryPage, HistoryRange, KeptVersion } from '../history.ts'
import { MAX_PAGE_CHARACTERS } from '../store.ts'
import type { StoreEngine } from '../store-engine.ts'
import { isInferred, type HistoryChange, historyChangesOf } from './change.ts'
import { type HistoryPolicy, MAX_GONE_PATHS } from './policy.ts'
import {
  keptKey,
  pathOfGone,
  indexKey,
  timestampOfGone,
  unpackKept,
  unpackIndex,
} from './record.ts'
import { type ArchiveParts, oldestOf, readIndex, Step } from './step.ts'

/** The number of old versions to remove per transaction when version histories are cleared. */
const CLEAR_BATCH = 1000
const GONE_BATCH = 100

/** The number of latest versions that are searched for the writes of a losing version. */
const RECENT_VERSIONS = 20

/** Longer than a write takes from its timestamp to its commit, and shorter than a restore. */
const RETURN_DELAY_NS = 2000n * NS_PER_MS

interface ArchiveStore extends Omit<ArchiveParts, 'policy'> {
  readonly ledger: PeerPositions
  readonly node: { readonly nodeId: string; readonly beganEmpty: boolean }
}

interface HistoryGroup {
  readonly history: HistoryChange[]
  readonly metadata: ReadonlyMap<string, EngineOp>
  keep(op: EngineOp): void
  afterwards(callback: () => void): void
  held(path: string): StoredVersion | undefined
}

type Submit = (run: (group: HistoryGroup) => void) => Promise<void>

/** This node's history of replaced versions and conflict losers. It is updated in the same commit as the entry. */
export class VersionHistory {
  readonly #parts: ArchiveParts
  readonly #ledger: PeerPositions
  readonly #node: ArchiveStore['node']
  /** False if history is disabled and none is stored, so writes can skip the archive. */
  readonly active: boolean

  /**
   * Creates the archive of earlier versions.
   * @param holds true if the store already has some. They stay readable even if `policy` keeps no new ones.
   */
  constructor(parts: ArchiveStore, policy: HistoryPolicy, holds: boolean) {
    this.#parts = { ...parts, policy }
    this.#ledger = parts.ledger
    this.#node = parts.node
    this.active = holds || policy.keepsSome
  }

  keeps(path: string): boolean {
    return this.#parts.policy.versions(path) > 0
  }

  /** True if a peer's version belongs in the history, since the merged `winner` lacks a part of it. */
  keepsLoser(entry: Entry, winner: Entry): boolean {
    if (!this.keeps(entry.path)) return false
    if (lossOf(entry, winner) || losesHiddenEdits(entry, winner)) return true
    const recent = () => this.page(entry.path, undefined, { limit: RECENT_VERSIONS }).versions
    return losesUnseenWrites(entry, winner, recent)
  }

  changes(old: StoredVersion, record: StoredVersion): HistoryChange[] {
    const { path } = record.entry
    if (isInferred(record, old) && this.#parts.policy.expires(path))
      return [{ does: 'clear', path }]
    if (!this.keeps(path)) return []
    const unseen = record.from !== '' && this.#isUnseen(record.entry, old)
    return historyChangesOf(old, record, unseen)
  }

  /** Converts one transaction's updates to the version history into storage engine operations, in order. */
  async ops(changes: readonly HistoryChange[], slice: TimeSlice): Promise<EngineOp[]> {
    const step = new Step(this.#parts)
    await slice.each(changes, (change) => step.take(change))
    return step.ops()
  }

  /** Reads a page of a path's past versions, newest first. The result also has the path's current version. */
  page(
    path: string,
    stored: StoredVersion | undefined,
    { limit, before = Infinity }: HistoryRange,
  ) {
    const versions: KeptVersion[] = []
    const { first, next } = readIndex(this.#parts.engine, path)
    const oldest = oldestOf(this.#parts, path)
    let place = Math.min(next, before)
    let characters = 0
    while (place > first && versions.length < limit && characters < MAX_PAGE_CHARACTERS) {
      place--
      const bytes = this.#parts.engine.get(keptKey(path, place))
      if (bytes === undefined) continue
      const { marksGaps, ...kept } = unpackKept(place, bytes)
      if (timestampOf(kept.entry) < oldest) continue
      versions.push(marksGaps ? kept : this.#withInferredGap(kept, next, stored))
      characters += kept.entry.data?.length ?? 0
    }
    const page: HistoryPage = { current: currentOf(stored), versions }
    return place > first ? { ...page, next: place } : page
  }

  /**
   * Marks a gap that an earlier release has not marked: in a restored store, a write of this node has
   * replaced the version long after it was made.
   */
  #withInferredGap(kept: KeptVersion, end: number, stored: StoredVersion | undefined): KeptVersion {
    if (this.#node.beganEmpty || kept.kind !== 'superseded') return kept
    const successor = this.#nextSuperseded(kept, end) ?? currentOf(stored)
    const write = successor && returnedWrite(this.#node.nodeId, successor, kept.entry)
    if (!write || kept.keptAt - write.stamp <= RETURN_DELAY_NS) return kept
    // A device's write and the tombstones of a large delete are stored late without any restore.
    const mayBeLate = relayingNode(write.author) !== undefined || successor.data === null
    const isFromPeer = successor === stored?.entry && stored.from !== ''
    return { gapUntil: write.stamp, isGapDoubtful: mayBeLate && !isFromPeer, ...kept }
  }

  #nextSuperseded({ entry, place }: KeptVersion, end: number): Entry | undefined {
    for (let at = place + 1; at < end; at++) {
      const bytes = this.#parts.engine.get(keptKey(entry.path, at))
      const later = bytes && unpackKept(at, bytes)
      if (later?.kind === 'superseded') return later.entry
    }
    return undefined
  }

  breaks(): (path: string) => HistoryBreak[] {
    const stored = this.#parts.engine.get(COVERAGE_KEY)
    const coverage = stored && unpackCoverage(stored)
    return (path) => breaksAt(coverage, path)
  }

  /** Records that the versions under a pattern from a time until now may be lost. */
  recordLoss(group: HistoryGroup, pattern: string, from: bigint): void {
    this.#updateCoverage(group, (coverage) => withLoss(coverage, pattern, from, this.#parts.time()))
  }

  #updateCoverage(group: HistoryGroup, update: (coverage: Coverage) => Coverage): void {
    const stored = group.metadata.get(COVERAGE_KEY)?.value ?? this.#parts.engine.get(COVERAGE_KEY)
    if (stored !== undefined) group.keep(coverageOp(update(unpackCoverage(stored))))
  }

  /** Clears the history of a path or glob; resolves to the number of paths. */
  async clear(pattern: string, submit: Submit): Promise<number> {
    let count = 0
    for await (const paths of this.#paths(pattern)) {
      await submit((group) => {
        if (count === 0) this.recordLoss(group, pattern, 0n)
        for (const path of paths) group.history.push({ does: 'clear', path })
      })
      count += paths.length
    }
    return count
  }

  /**
   * Clears the history of paths whose tombstones are purged, if they were deleted at or before `expired`. Beyond
   * `MAX_GONE_PATHS` such paths, the oldest lose their history too.
   */
  async end(expired: bigint, submit: Submit): Promise<void> {
    if (!this.active) return
    for (let keys = await this.#due(expired); keys.length > 0; keys = await this.#due(expired)) {
      await submit((group) => {
        this.#updateCoverage(group, (coverage) =>
          withFloor(coverage, timestampOfGone(keys.at(-1)!) + 1n),
        )
        for (const key of keys) {
          const path = pathOfGone(key)
          group.keep({ key })
          // A path that was written again keeps its history.
          group.history.push({ does: group.held(path) ? 'return' : 'clear', path })
        }
      })
    }
  }

  /** Lists the matching paths that have a history, in batches small enough for one transaction. */
  async *#paths(pattern: string): AsyncGenerator<string[]> {
    let batch: string[] = []
    let versions = 0
    const range = prefixRange(indexKey(literalPrefix(pattern)))
    for await (const chunk of this.#parts.engine.scan(range)) {
      for (const [key, value] of chunk) {
        const path = nameInKey(key)
        if (!matches(pattern, path)) continue
        const { first, next } = unpackIndex(value)
        batch.push(path)
        versions += next - first + 1
        if (versions < CLEAR_BATCH) continue
        yield batch
        batch = []
        versions = 0
      }
    }
    if (batch.length > 0) yield batch
  }

  /** Returns the index keys of the next deleted paths to lose their history, because they are too old or too many. */
  async #due(expired: bigint): Promise<string[]> {
    const oldest: string[] = []
    let count = 0
    for await (const chunk of this.#parts.engine.scan(prefixRange(KIND.gonePath))) {
      count += chunk.length
      oldest.push(...chunk.slice(0, GONE_BATCH - oldest.length).map(([key]) => key))
    }
    const surplus = count - MAX_GONE_PATHS
    return oldest.filter((key, at) => at < surplus || timestampOfGone(key) <= expired)
  }

  /** True if a peer's version was written without knowledge of the stored version. */
  #isUnseen(entry: Entry, stored: StoredVersion): boolean {
    // An empty origin marks a peer of the pivot protocol. It acknowledges nothing, so all its writes would look unseen.
    if (entry.origin === '' || conflictsOf(entry, stored, entry).length === 0) return false
    return !this.#ledger.wasAcknowledged(entry.path, stored.seq)
  }
}

/** Lists deleted paths: first those with a tombstone, then those of which only the history remains. */
export async function* deletionsIn(engine: StoreEngine): AsyncGenerator<readonly Deletion[]> {
  for await (const chunk of engine.walk({ by: 'deletion', after: 0 })) {
    yield chunk.map(({ entry }) => ({
      path: entry.path,
      stamp: timestampOf(entry),
      tombstone: entry,
    }))
  }
  for await (const chunk of engine.scan(prefixRange(KIND.gonePath))) {
    const gone = chunk.map(([key]) => ({ path: pathOfGone(key), stamp: timestampOfGone(key) }))
    // A path stays in this index for a while after it is written again. Don't read a long entry to learn that.
    yield gone.filter(({ path }) => !engine.lengthOf?.(path, 0) && !engine.held(path))
  }
}

/** Returns the path's current version for its history: the entry visible to readers, or else its tombstone. */
function currentOf(stored: StoredVersion | undefined): HistoryPage['current'] {
  if (stored === undefined) return undefined
  return visible(stored) ?? (stored.visibleEntry === undefined ? stored.entry : undefined)
}
