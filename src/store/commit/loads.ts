import { type Entry, sizeOf } from '../../core/entry.ts'
import { isSteps, type Steps } from '../../core/turns.ts'
import type { Held } from '../held.ts'
import type { StoreEngine } from '../store-engine.ts'
import type { Group } from './group.ts'
import type { CommitQueue, Place } from './queue.ts'

/** The weight, in characters, from which a request gets its own commit. Writing this much takes about 10 ms. */
export const HEAVY = 1024 * 1024

/** The most weight of one commit, for a request that need not be atomic. */
export const PART = 8 * HEAVY

/** The weight of a changed path apart from its data. */
export const ROW_WEIGHT = 4096

/** The number of records that a heavy request reads ahead before waiting requests may go between. */
const READS_IN_TURN = 512

/** A write, a delivery or a peer's entry. */
interface Item {
  readonly path: unknown
  readonly data?: string | null
  readonly expansion?: unknown
}

/** Describes a request that lighter ones may overtake. */
export interface Load extends Place {
  /** Lists the items of the request's next commit. Default none. */
  readonly items?: () => readonly Item[]
  /** The size of the new data that the items don't show. Default 0. */
  readonly characters?: number
  /** Does slow work ahead of a heavy request's next commit. Light requests go between its steps. Default none. */
  readonly prepare?: () => Steps<void>
}

/** Runs a request in a group commit. Without a `load`, no later request overtakes it. */
export type Submit = <T>(run: (group: Group) => T | Steps<T>, load?: Load) => Promise<T>

/** Tracks how far a heavy request has read ahead. */
interface Progress {
  readonly items: readonly Item[]
  /** The prefetched records. These references keep the long ones in the reader's weak cache. */
  readonly read: Map<string, Held>
  readonly steps: Steps<void> | undefined
  at: number
  characters: number
}

interface LoadsParts {
  readonly queue: CommitQueue
  readonly disk: Pick<StoreEngine, 'trouble'>
  readonly engine: Pick<StoreEngine, 'maxLoadedCharacters'> & { lengthOf(path: string): number }
  readonly pages: { get(path: string): Held | undefined; isDeleted(path: string): boolean }
  readonly archive: { prepare(group: Group, entry: Entry): void }
  readonly ahead: { keep<T>(read: () => T): T; clear(): void }
}

/**
 * Weighs requests, and shortens the commits of heavy ones, since all writes wait for a commit. A heavy request first
 * reads the records that it replaces, and copies each long one to the history. Light requests go between those stages.
 */
export class Loads {
  readonly #parts: LoadsParts

  constructor(parts: LoadsParts) {
    this.#parts = parts
  }

  submit<T>(run: (group: Group) => T | Steps<T>, load?: Load): Promise<T> {
    const { queue, ahead } = this.#parts
    if (load?.items === undefined) return queue.submit(run, load)
    const { items, characters = 0 } = load
    const weight = items().reduce((sum, item) => sum + this.#weightOf(item), characters)
    if (weight < HEAVY && !load.isHeavy) return queue.submit(run, load)
    let progress: Progress | undefined
    const start = (): Progress => {
      return { items: items(), steps: load.prepare?.(), read: new Map(), at: 0, characters: 0 }
    }
    const preparing = (group: Group) => this.#preparing(group, (progress ??= start()))
    function* next(group: Group): Steps<T | undefined> {
      if (!(yield* preparing(group))) return undefined
      const started = run(group)
      const result = isSteps(started) ? yield* started : started
      progress = undefined
      return result
    }
    const isDone = (): boolean => {
      if (progress === undefined) ahead.clear()
      return progress === undefined && load.isDone?.() !== false
    }
    const result = queue.submit(next, { ...load, isHeavy: true, isDone }) as Promise<T>
    return result.catch((error: unknown) => {
      ahead.clear()
      throw error
    })
  }

  /** Returns the items from `from` on that fit into one commit, and at least one. */
  part<T extends Item>(items: readonly T[], from: number): T[] {
    let [to, weight] = [from, 0]
    while (to < items.length && (weight += this.#weightOf(items[to]!)) <= PART) to++
    return items.slice(from, Math.max(to, from + 1))
  }

  #weightOf({ path, data, expansion }: Item): number {
    // Skip the stored size in a delete by glob. Its commit writes only a range tombstone.
    const old = typeof path === 'string' && !expansion ? this.#parts.engine.lengthOf(path) : 0
    return ROW_WEIGHT + (data?.length ?? 0) + old
  }

  /** Continues prefetching. Returns true if the request itself can run in this group. */
  *#preparing(group: Group, progress: Progress): Steps<boolean> {
    const { queue, engine, pages, archive, ahead, disk } = this.#parts
    const { items, read } = progress
    const most = engine.maxLoadedCharacters ?? Infinity
    let reads = 0
    while (progress.at < items.length && progress.characters <= most) {
      const { path, expansion } = items[progress.at++]!
      if (typeof path !== 'string' || expansion || read.has(path)) continue
      const held = ahead.keep(() => pages.get(path))
      if (held !== undefined) {
        read.set(path, held)
        progress.characters += sizeOf(held.entry)
        yield
        // Skip the history copy on a full disk, since deletes need the remaining space.
        if (!disk.trouble) ahead.keep(() => archive.prepare(group, held.entry))
      }
      yield
      reads += engine.lengthOf(path) > 0 ? READS_IN_TURN : 1
      if (!group.isEmpty || (reads >= READS_IN_TURN && queue.isAwaited)) return false
    }
    while (progress.steps?.next().done === false) {
      yield
      if (queue.isAwaited) return false
    }
    if (reads > 0 && queue.isAwaited) return false
    const owed =
      group.rangeDeletes.length > 0 ? [...read.keys()].filter((path) => pages.isDeleted(path)) : []
    if (owed.length <= READS_IN_TURN) return true
    // Commit the many tombstones of a range delete first, since they would double the request's own commit.
    for (const path of owed) yield void group.held(path)
    progress.at = progress.characters = 0
    read.clear()
    return false
  }
}
