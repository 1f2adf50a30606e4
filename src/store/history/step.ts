import { type Entry, timestampOf } from '../../core/entry.ts'
import { newEditIn } from '../../core/merge/merge.ts'
import type { Engine, EngineOp } from '../engine.ts'
import type { KeptVersion } from '../store.ts'
import type { StoreEngine } from '../store-engine.ts'
import type { HistoryChange } from './change.ts'
import { type HistoryPolicy, MAX_HISTORY_BYTES } from './policy.ts'
import {
  EMPTY_INDEX,
  goneKey,
  keptKey,
  packKept,
  packIndex,
  type HistoryIndex,
  indexKey,
  unpackKept,
  unpackIndex,
} from './record.ts'
import { wasSeen, withSeen } from './seen-writes.ts'

const NOTHING = new Uint8Array(0)

export interface ArchiveParts {
  readonly engine: Required<Pick<StoreEngine, 'get' | 'scan' | 'sizeOf'>>
  readonly policy: HistoryPolicy
  /** Wall time in nanoseconds. */
  time(): bigint
}

/** Returns the history's age cutoff for a path. Versions with a lower timestamp are neither shown nor kept. */
export function oldestOf(parts: ArchiveParts, path: string): bigint {
  const maxAge = parts.policy.maxAgeNs(path)
  return maxAge === undefined ? 0n : parts.time() - maxAge
}

export function readIndex(engine: Pick<Engine, 'get'>, path: string): HistoryIndex {
  const packed = engine.get(indexKey(path))
  return packed === undefined ? EMPTY_INDEX : unpackIndex(packed)
}

/** Computes the storage operations that update the version history for one atomic write. */
export class Step {
  readonly #parts: ArchiveParts
  readonly #ops = new Map<string, Uint8Array | undefined>()

  constructor(parts: ArchiveParts) {
    this.#parts = parts
  }

  ops(): EngineOp[] {
    return Array.from(this.#ops, ([key, value]) => (value === undefined ? { key } : { key, value }))
  }

  take(change: HistoryChange): void {
    switch (change.does) {
      case 'keep':
        return this.#keep(change)
      case 'outlive':
        return this.#outlive(change)
      case 'clear':
        return this.#clear(change.path)
      case 'return':
        return this.#return(change.path)
    }
  }

  #keep({ path, entry, kind, by, offered, gapUntil }: HistoryChange & { does: 'keep' }): void {
    const index = this.#index(path)
    if (kind === 'superseded' && this.#isAmidAdditions(index, entry, by)) {
      const trimmed = this.#trimmed(path, index)
      if (trimmed.first !== index.first) this.#set(path, trimmed)
      return
    }
    const before = offered ? withSeen(index.seen, by) : index.seen
    if (offered && wasSeen(before, entry)) return
    const seen = withSeen(withSeen(before, entry), by)
    const added = this.#added(path, { ...index, seen }, { entry, kind, gapUntil })
    this.#set(path, this.#trimmed(path, added))
  }

  /**
   * True if additions have made a version, and additions replace it. Sales would push all edits out of a history, so
   * only the last version of such a run is kept. The ledger lists the single ones.
   */
  #isAmidAdditions({ first, next }: HistoryIndex, entry: Entry, by: Entry): boolean {
    const onlyAdds = (later: Entry, earlier: Entry) =>
      later.members !== undefined && later.data !== null && !newEditIn(later, earlier)
    if (first === next || !onlyAdds(by, entry)) return false
    const key = keptKey(entry.path, next - 1)
    const last = this.#ops.get(key) ?? this.#parts.engine.get(key)
    return last !== undefined && onlyAdds(entry, unpackKept(0, last).entry)
  }

  #outlive({ path, tombstone }: HistoryChange & { does: 'outlive' }): void {
    let index = this.#index(path)
    if (index === EMPTY_INDEX) return
    if (index.gone !== 0n) this.#ops.set(goneKey(index.gone, path), undefined)
    const gone = timestampOf(tombstone)
    this.#ops.set(goneKey(gone, path), NOTHING)
    if (this.#parts.policy.versions(path) > 0) {
      const version = { entry: tombstone, kind: 'superseded' } as const
      // The delete is still the current version, so it must not push out the last value.
      index = this.#added(path, this.#trimmed(path, index), version)
    }
    this.#set(path, { ...index, gone })
  }

  #clear(path: string): void {
    const { first, next, gone } = this.#index(path)
    // Include the next place, where an earlier release may have left a copy of the current version.
    for (let place = first; place <= next; place++) this.#ops.set(keptKey(path, place), undefined)
    if (gone !== 0n) this.#ops.set(goneKey(gone, path), undefined)
    this.#ops.set(indexKey(path), undefined)
  }

  #return(path: string): void {
    const index = this.#index(path)
    if (index.gone === 0n) return
    this.#ops.set(goneKey(index.gone, path), undefined)
    this.#set(path, { ...index, gone: 0n })
  }

  #added(
    path: string,
    index: HistoryIndex,
    version: Pick<KeptVersion, 'entry' | 'kind' | 'gapUntil'>,
  ): HistoryIndex {
    const value = packKept({ keptAt: this.#parts.time(), ...version })
    this.#ops.set(keptKey(path, index.next), value)
    return { ...index, next: index.next + 1, bytes: index.bytes + value.length }
  }

  /** Drops the oldest versions beyond the limits of number, size and age. */
  #trimmed(path: string, index: HistoryIndex): HistoryIndex {
    const { engine, policy } = this.#parts
    const most = policy.versions(path)
    let { first, bytes } = index
    const { next } = index
    const oldest = oldestOf(this.#parts, path)
    while (first < next) {
      const key = keptKey(path, first)
      const read = () => this.#ops.get(key) ?? engine.get(key)
      const kept = next - first
      const tooMuch = kept > most || (bytes > MAX_HISTORY_BYTES && kept > 1)
      if (!tooMuch && (oldest === 0n || !isOlder(read(), oldest))) break
      bytes -= this.#ops.get(key)?.length ?? engine.sizeOf(key)
      this.#ops.set(key, undefined)
      first++
    }
    return { ...index, first, bytes }
  }

  #index(path: string): HistoryIndex {
    const get = (key: string) =>
      this.#ops.has(key) ? this.#ops.get(key) : this.#parts.engine.get(key)
    return readIndex({ get }, path)
  }

  #set(path: string, index: HistoryIndex): void {
    this.#ops.set(indexKey(path), packIndex(index))
  }
}

function isOlder(value: Uint8Array | undefined, oldest: bigint): boolean {
  return value !== undefined && timestampOf(unpackKept(0, value).entry) < oldest
}
