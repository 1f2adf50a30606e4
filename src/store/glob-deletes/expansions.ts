import { timestampOf, tombstone } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { Group } from '../commit/group.ts'
import { left } from '../commit/outcome.ts'
import type { Submit } from '../commit/queue.ts'
import type { Engine } from '../engine.ts'
import { isRange } from '../entry-store.ts'
import type { Change, Commit, Delivered, Delivery } from '../entry-store.ts'
import type { EntryStore, Write, Written } from '../entry-store.ts'
import { Losses } from '../feed/losses.ts'
import type { RangeDelete } from '../range-delete.ts'
import { CHARACTERS_PER_STEP, type RangeDeletes } from './range-deletes.ts'

type Item = Write | Delivery

/**
 * Speeds up a batch that deletes many entries by glob, so that other writes don't wait for it. The batch commits one
 * range tombstone per glob. The per-entry tombstones follow in small commits, and the caller waits for those.
 */
export class Expansions {
  readonly #env: Env
  readonly #store: Pick<EntryStore, 'seq' | 'generation' | 'time' | 'watch' | 'changesAfter'>
  readonly #submit: Submit
  readonly #ranges: RangeDeletes

  constructor(env: Env, store: EntryStore, submit: Submit, ranges: RangeDeletes) {
    this.#env = env
    this.#store = store
    this.#submit = submit
    this.#ranges = ranges
  }

  /** True if the batch deletes too many entries by glob, or too large ones, for a single commit. */
  areLarge(items: readonly Item[]): boolean {
    let count = 0
    let characters = 0
    for (const { expansion } of items) {
      if (expansion === undefined) continue
      characters += expansion.characters / expansion.count
      if (++count > this.#ranges.deletesPerStep || characters > CHARACTERS_PER_STEP) return true
    }
    return false
  }

  async write(writes: readonly Write[]): Promise<Written[]> {
    const tombstones = new Map<string, Written>()
    const keep = ({ entry, seq }: Change) =>
      tombstones.set(entry.path, { entry, changed: true, seq })
    const run = (group: Group, some: readonly Write[]) => group.writeAll(some)
    const { results, isSettled } = await this.#commit(writes, run, keep)
    const written: Written[] = []
    await new TimeSlice(this.#env).each(writes, (write) => {
      const path = write.path as string
      // The missing tombstones are written later. No peer has acknowledged them.
      const unwritten = () => ({ entry: tombstone(path, 0n, ''), changed: true, seq: Infinity })
      const own = results.get(write)
      written.push(own ?? tombstones.get(path) ?? (isSettled ? left(undefined) : unwritten()))
      if (own === undefined) tombstones.delete(path)
    })
    return written
  }

  /**
   * Applies an offline client's batch, with one range tombstone for each glob that it deletes.
   * @param run applies the writes to a group commit, and skips duplicates
   */
  async deliver(
    origin: string,
    deliveries: readonly Delivery[],
    run: (group: Group, deliveries: readonly Delivery[]) => Promise<Delivered[]>,
    engine: Pick<Engine, 'get'>,
  ): Promise<Delivered[]> {
    /** For each deleted path, whether a glob has been credited with it. */
    const deleted = new Map<string, boolean>()
    const { results } = await this.#commit(deliveries, run, ({ entry }) =>
      deleted.set(entry.path, false),
    )
    const ofRanges = [...results].filter(([item]) => isRange(item))
    const ofGlobs = new Map(ofRanges.map(([{ expansion }, result]) => [expansion, result]))
    const delivered: Delivered[] = []
    const spared: number[] = []
    // A further delete of a path counts only as its last write. An earlier one would lose to its own batch.
    const repeats = new Map<string, number>()
    await new TimeSlice(this.#env).each(deliveries, (delivery) => {
      const { path, expansion } = delivery
      const own = results.get(delivery)
      const { outcome } = own ?? ofGlobs.get(expansion)!
      repeats.delete(path)
      if (!own && outcome === 'written') {
        if (!deleted.has(path)) spared.push(delivered.length)
        else if (deleted.get(path)) repeats.set(path, delivered.length)
        else deleted.set(path, true)
      }
      delivered.push({ ...own, path, outcome })
    })
    for (const at of repeats.values()) spared.push(at)
    // Deliver the deletes that lost to newer entries one by one, so that the history records them.
    const { deletesPerStep } = this.#ranges
    function deliverSome(group: Group): void {
      for (let done = 0; done < deletesPerStep && spared.length > 0 && !group.isFull; done++) {
        const at = spared.pop()!
        const outcome = group.deliver(deliveries[at]!, origin)
        delivered[at] = { path: deliveries[at]!.path, outcome }
      }
      if (spared.length === 0) new Losses(group, origin, engine).save(deliveries, delivered)
    }
    while (spared.length > 0) await this.#submit(deliverSome)
    return delivered
  }

  /**
   * Commits a batch with range deletes in place of its single ones, and passes each later tombstone to `deleted`.
   * `isSettled` is false if the store closed or its disk failed before all tombstones were written.
   */
  async #commit<T extends Item, Result>(
    items: readonly T[],
    run: (group: Group, items: readonly T[]) => Promise<Result[]>,
    deleted: (change: Change) => void,
  ): Promise<{ results: Map<Item, Result>; isSettled: boolean }> {
    // A range delete skips records written after its glob was expanded. Their deletes stay in the atomic step.
    const rewritten = new Set<unknown>()
    let ranges = new Set<RangeDelete>()
    const follow = ({ changes }: Commit): void => {
      for (const change of changes) {
        if (change.range && ranges.has(change.range)) deleted(change)
        else if (change.after !== undefined && ranges.size === 0) rewritten.add(change.entry.path)
      }
    }
    const since = items.reduce((min, item) => Math.min(min, item.expansion?.seq ?? min), Infinity)
    const store = this.#store
    const sweeper = this.#ranges
    async function step(group: Group): Promise<Map<Item, Result>> {
      for (const path of group.records.keys()) rewritten.add(path)
      // A released version keeps its old sequence number, so the range would cover it although it was never listed.
      const isOutdated =
        group.hasReleased ||
        items.some(({ expansion }) => expansion && expansion.generation !== store.generation)
      const some = isOutdated ? items : compress(items, rewritten)
      const earlier = group.newRanges.length
      const results = await run(group, some)
      const made = group.newRanges.slice(earlier)
      ranges = new Set(made)
      group.afterwards(() => sweeper.add(...made))
      return new Map(some.map((item, at) => [item, results[at]!]))
    }
    const stop = this.#store.watch(follow)
    try {
      await this.#addWrittenPaths(since, rewritten)
      const results = await this.#submit(step, { caller: items[0]?.caller })
      return { results, isSettled: await this.#ranges.settled(ranges) }
    } finally {
      stop()
    }
  }

  async #addWrittenPaths(since: number, paths: Set<unknown>): Promise<void> {
    for (let at = since, end = this.#store.seq; at < end;) {
      const { changes, upTo } = await this.#store.changesAfter(at, this.#ranges.deletesPerStep)
      for (const { entry } of changes) {
        // A future-dated tombstone leaves the entry visible.
        if (entry.data !== null || timestampOf(entry) > this.#store.time()) paths.add(entry.path)
      }
      at = upTo
    }
  }
}

/** Replaces the single deletes of each glob's entries by one delete of the glob. Keeps those of `rewritten` paths. */
function compress<T extends Item>(items: readonly T[], rewritten: Set<unknown>): T[] {
  const kept: T[] = []
  for (const [at, item] of items.entries()) {
    const { path, expansion } = item
    if (expansion === undefined) rewritten.add(path)
    if (rewritten.has(path)) kept.push(item)
    const isLast = expansion !== undefined && expansion !== items[at + 1]?.expansion
    if (isLast) kept.push({ ...item, path: expansion.glob })
  }
  return kept
}
