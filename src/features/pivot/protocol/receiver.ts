import { type Entry, timestampOf, tombstone } from '../../../core/entry.ts'
import type { Writer } from '../../../store/store.ts'
import type { PivotKey } from './keys.ts'
import type { PivotPeers } from './peers.ts'
import { isSameWrite } from './wire.ts'

const DELETES_AT_ONCE = 500

export interface Target {
  readonly key: PivotKey
  readonly path: string
  /** The sender's peer name. */
  readonly from: string
  /**
   * True if the sender is a Skerry node rather than a Go server. A Skerry node may deliver a write long after it was
   * made, so the write must keep its timestamp.
   */
  readonly isSkerry?: boolean
  /** The writer's identity and permissions; omitted for a fully trusted peer. */
  readonly by?: Writer | undefined
}

export interface PostResult {
  /** Set if the peer's write lost to a newer delete on this node. The value is the timestamp of that delete. */
  readonly deleted?: bigint
  /** Set if the version was stored but is not yet visible to readers. The sender must keep its copy. */
  readonly hidden?: true
}

/**
 * Applies writes and deletes pushed by peers, by last-writer-wins. If the local version wins, its timestamp is raised
 * slightly, so that the peer notices a change and pulls it.
 */
export class Receiver {
  readonly #peers: PivotPeers
  readonly #notifyAll: (key: PivotKey) => void

  constructor(peers: PivotPeers, notifyAll: (key: PivotKey) => void) {
    this.#peers = peers
    this.#notifyAll = notifyAll
  }

  /** Stores a peer's entry with its original timestamps, unless a newer version exists. */
  async post(target: Target, entry: Entry): Promise<PostResult> {
    await this.#peers.recordContact(target.from, [target.key])
    await this.#apply(target, entry)
    const { store } = target.key
    const stored = await store.newest(target.path)
    // No version was stored, so the posted one is withheld.
    if (stored === undefined) return { hidden: true }
    if (stored.data === null) return { deleted: timestampOf(stored) }
    const isHidden = isDeferred(stored, await store.read(target.path)) && isSameWrite(stored, entry)
    return isHidden ? { hidden: true } : {}
  }

  async #apply(target: Target, entry: Entry): Promise<void> {
    const { store } = target.key
    const stored = await store.newest(target.path)
    if (stored === undefined) return this.#merge(target, entry)
    if (isSameWrite(stored, entry)) return
    const timestamp = timestampOf(entry)
    const shown = await store.read(target.path)
    if (isDeferred(stored, shown)) {
      if (timestamp > timestampOf(stored)) return this.#merge(target, entry)
      if (shown !== undefined && timestampOf(shown) >= timestamp) return this.#notifyAll(target.key)
      // The visible version is older, so write over the deferred one, as a local write would.
      return write(target, entry.data)
    }
    if (stored.data !== null || timestamp <= timestampOf(stored)) return this.#merge(target, entry)
    // The write re-creates a deleted entry. Peers compare only `updated`, and may still have the old entry.
    if (!target.isSkerry && timestamp <= store.time()) return write(target, entry.data)
    await this.#merge(target, { ...entry, created: timestamp, updated: timestamp })
  }

  /**
   * Applies a peer's delete if its timestamp `time` is newer than the stored version. The check matters because peers
   * that run the Go library pivot also send deletes for entries that they merely lack.
   */
  async delete(target: Target, time: bigint): Promise<void> {
    const { store } = target.key
    const { path } = target
    await this.#peers.recordContact(target.from, [target.key])
    const stored = await store.newest(path)
    const shown = await store.read(path)
    if (stored !== undefined && isDeferred(stored, shown) && time <= timestampOf(stored)) {
      if (shown === undefined || time <= timestampOf(shown)) return this.#notifyAll(target.key)
      return write(target, null)
    }
    if (stored !== undefined && stored.data !== null && time <= timestampOf(stored)) {
      return this.#restampWinner(target)
    }
    await this.#merge(target, tombstone(path, time, ''))
  }

  /**
   * Applies a peer's delete of the glob `target.path` to the entries that were written before `time`.
   * @param allow throws for a path that may not be deleted; nothing is deleted then
   */
  async deleteAll(target: Target, time: bigint, allow?: (path: string) => void): Promise<void> {
    const { key, from: peer, by } = target
    await this.#peers.recordContact(peer, [key])
    const paths: string[] = []
    await key.store.visit(target.path, (entry) => {
      if (timestampOf(entry) >= time) return
      allow?.(entry.path)
      paths.push(entry.path)
    })
    for (let at = 0; at < paths.length; at += DELETES_AT_ONCE) {
      const part = paths.slice(at, at + DELETES_AT_ONCE)
      await key.store.merge(
        part.map((path) => tombstone(path, time, '')),
        { peer, by },
      )
    }
    // The sender has also deleted the newer entries, and must fetch them again.
    this.#notifyAll(key)
  }

  async #merge(target: Target, entry: Entry): Promise<void> {
    const { store } = target.key
    // A version below the GC horizon may undo a delete, and is withheld.
    const { from: peer, by, path } = target
    await store.merge([entry], { peer, by, doubted: new Set([path]) })
    if (entry.data === null) return
    const stored = await store.newest(target.path)
    const isOverruled = stored !== undefined && !isSameWrite(stored, entry)
    if (isOverruled) await this.#restampWinner(target)
  }

  /**
   * Gives a new timestamp to a local entry that won a conflict, so that the peer pulls it and drops its own version.
   */
  async #restampWinner(target: Target): Promise<void> {
    const { store } = target.key
    const decide = (shown?: Entry) => shown?.data ?? undefined
    const [written] = await store.write([{ path: target.path, restated: true, decide }])
    if (written?.changed !== true) this.#notifyAll(target.key)
  }
}

async function write({ key, path, by }: Target, data: string | null): Promise<void> {
  await key.store.write([{ path, by, relayed: true, decide: () => data }])
}

/** True if a path's `newest` version is future-dated and still hidden. `shown` is the version that readers see. */
export function isDeferred(newest: Entry, shown: Entry | undefined): boolean {
  if (shown === undefined) return newest.data !== null
  return newest.data === null || timestampOf(shown) !== timestampOf(newest)
}
