import { type Hash, timestampOf } from '../core/entry.ts'
import type { Env } from '../core/env.ts'
import { collectionOf } from '../core/path.ts'
import { BTree } from '../core/tree.ts'
import { TimeSlice } from '../core/time-slice.ts'
import { mergedByCreation } from './creation-merge.ts'
import { pathHash } from './digest.ts'
import { chunkLength, type EngineItem, type EngineRange, type Extent } from './engine.ts'
import { type StoredVersion, visible } from './stored-version.ts'
import { creationKey, creationRange, deferredKey, versionKey, patternRange } from './layout.ts'
import {
  isVersionStep,
  type Order,
  type StoreEngine,
  type StoreStep,
  type Walk,
} from './store-engine.ts'

type Key = string | number
type Tree<Value> = BTree<Key, Value>
type Range = Pick<EngineRange, 'reverse'> & { readonly from: Key; readonly to: Key }

/** The most B-tree operations that run in one go. Larger jobs pause in between, to free the event loop. */
const STEPS_AT_ONCE = 2048

/** The commits after which one yields. Without a disk to wait for, a loop of awaited writes would stop all else. */
const COMMITS_IN_TURN = 32

/** A sort order that is backed by a single B-tree. */
type TreeOrder = Exclude<Order, { by: 'creations' }>

const BY_CREATION: TreeOrder = { by: 'creation', glob: '*' }

const INDEXED: readonly TreeOrder[] = [
  { by: 'change', after: 0 },
  { by: 'deletion', after: 0 },
  BY_CREATION,
  { by: 'due' },
]

/** An in-memory storage engine on B-trees. Each scan reads a copy-on-write clone as its snapshot. */
export class MemoryEngine implements StoreEngine {
  readonly durable: boolean = false
  #records = newTree<Uint8Array>()
  #paths = newTree<StoredVersion>()
  /** The secondary indexes. An index by path hash is added on first use. */
  #indexes = INDEXED.map((order) => ({ order, tree: newTree<StoredVersion>() }))
  readonly #env: Env | undefined
  #commits = 0

  /** @param env lets long scans and runs of commits yield to the event loop. Default: they never do. */
  constructor(env?: Env) {
    this.#env = env
  }

  get(key: string): Uint8Array | undefined {
    return this.#records.get(key)
  }

  held(path: string): StoredVersion | undefined {
    return this.#paths.get(versionKey(path))
  }

  scan(range: EngineRange): AsyncIterable<readonly EngineItem[]> {
    return this.#chunksOf(
      pairsIn(this.#records.clone(), range),
      (pair) => pair as EngineItem,
      range,
    )
  }

  walk(walk: Walk): AsyncIterable<readonly StoredVersion[]> {
    const tree = this.#treeOf(walk.by === 'creations' ? BY_CREATION : walk).clone()
    const pairs =
      walk.by === 'creations'
        ? mergedByCreation(
            walk.globs.map((glob) => pairsIn(tree, creationRange(glob, walk))),
            ([, stored]) => visible(stored)!.created,
            walk.reverse,
          )
        : pairsIn(tree, rangeOf(walk, tree))
    return this.#chunksOf(pairs, ([, stored]) => stored, walk)
  }

  collections(glob: string, limit: number): string[] | undefined {
    const { from, to } = patternRange(glob)
    const found: string[] = []
    for (let next = this.#paths.getPairOrNextHigher(from); next && next[0] < to;) {
      if (found.push(collectionOf(next[1].entry.path)) > limit) return undefined
      next = this.#paths.getPairOrNextHigher(patternRange(found.at(-1)!).to)
    }
    return found
  }

  /** Returns the metadata records with keys from `from` (inclusive) to `to` (exclusive). */
  items(from: string, to: string): readonly EngineItem[] {
    return this.#records.getRange(from, to) as EngineItem[]
  }

  get all(): readonly StoredVersion[] {
    return this.#paths.valuesArray()
  }

  async write(steps: readonly StoreStep[], shown?: () => void, slice?: TimeSlice): Promise<void> {
    if (this.#env?.nextSlice && ++this.#commits % COMMITS_IN_TURN === 0)
      await this.#env.nextSlice(true)
    if (slice === undefined || steps.length * this.#indexes.length <= STEPS_AT_ONCE) {
      for (const step of steps) this.#apply(step)
    } else {
      const next = new MemoryEngine().#adopt(this)
      await slice.each(steps, (step) => next.#apply(step))
      this.#adopt(next)
    }
    shown?.()
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  /** Returns an independent engine with the same contents, like a copied data directory. */
  copy(): MemoryEngine {
    return new MemoryEngine().#adopt(this)
  }

  async *#chunksOf<Value, Item>(
    pairs: Iterable<readonly [Key, Value]>,
    itemOf: (pair: readonly [Key, Value]) => Item,
    extent: Extent,
  ): AsyncGenerator<readonly Item[]> {
    const chunk: Item[] = []
    const slice = this.#env && new TimeSlice(this.#env)
    const { limit = Infinity } = extent
    let read = 0
    for (const pair of pairs) {
      if (read++ >= limit) break
      if (chunk.push(itemOf(pair)) < chunkLength(extent, read - chunk.length)) continue
      yield chunk.splice(0)
      if (slice?.isOver) await slice.next()
    }
    if (chunk.length > 0) yield chunk
  }

  #adopt(source: MemoryEngine): this {
    this.#records = source.#records.clone()
    this.#paths = source.#paths.clone()
    this.#indexes = source.#indexes.map(({ order, tree }) => ({ order, tree: tree.clone() }))
    return this
  }

  #apply(step: StoreStep): void {
    if (!isVersionStep(step)) return put(this.#records, step.key, step.value)
    const old = this.held(step.path)
    put(this.#paths, versionKey(step.path), step.held)
    for (const { order, tree } of this.#indexes) {
      put(tree, old && keyOf(order, old), undefined)
      put(tree, step.held && keyOf(order, step.held), step.held)
    }
  }

  indexingByHash(hash: Hash): ((slice: TimeSlice) => Promise<void>) | undefined {
    const order = { by: 'hash', hash, from: '', to: '' } as const
    const isQuick = this.#paths.size <= STEPS_AT_ONCE
    if (this.#indexOf(order) || isQuick) return undefined
    return async (slice) => {
      if (this.#indexOf(order)) return
      const tree = newTree<StoredVersion>()
      await slice.each(this.#paths.values(), (stored) => put(tree, keyOf(order, stored), stored))
      this.#indexes.push({ order, tree })
    }
  }

  #treeOf(order: TreeOrder): Tree<StoredVersion> {
    if (order.by === 'path') return this.#paths
    const known = this.#indexOf(order)
    if (known) return known
    const tree = newTree<StoredVersion>()
    for (const stored of this.#paths.values()) put(tree, keyOf(order, stored), stored)
    this.#indexes.push({ order, tree })
    return tree
  }

  #indexOf({ by }: Order): Tree<StoredVersion> | undefined {
    return this.#indexes.find(({ order }) => order.by === by)?.tree
  }
}

function* pairsIn<Value>(
  tree: Tree<Value>,
  { from, to, reverse = false }: Range,
): Generator<readonly [Key, Value], void> {
  for (const pair of reverse ? tree.entriesReversed(to, undefined, true) : tree.entries(from)) {
    if (pair[0] < from || pair[0] >= to) return
    yield pair
  }
}

/** A record's sort key in an index; undefined if the index excludes the record. */
function keyOf(order: TreeOrder, stored: StoredVersion): Key | undefined {
  const { entry, seq, visibleEntry } = stored
  const seen = visible(stored)
  switch (order.by) {
    case 'path':
      return versionKey(entry.path)
    case 'change':
      return seq
    case 'deletion':
      return entry.data === null && visibleEntry === undefined ? seq : undefined
    case 'creation':
      return seen && creationKey(entry.path, seen.created)
    case 'due':
      return visibleEntry === undefined ? undefined : deferredKey(timestampOf(entry), entry.path)
    case 'hash':
      return `${pathHash(entry.path, order.hash)} ${entry.path}`
  }
}

function rangeOf(order: TreeOrder, tree: Tree<StoredVersion>): Range {
  switch (order.by) {
    case 'path': {
      const { from, to } = patternRange(order.pattern)
      const after = order.after === undefined ? from : `${versionKey(order.after)}\0`
      return { from: after > from ? after : from, to }
    }
    case 'change':
      return { from: order.after + 1, to: Infinity }
    case 'deletion':
      return { from: Math.max(order.after, seqBeforeNewest(tree, order.newest)) + 1, to: Infinity }
    case 'creation':
      return creationRange(order.glob, order)
    case 'due':
      return { from: '', to: '~' }
    case 'hash':
      return order
  }
}

/** Returns the sequence number of the tombstone before the newest `count` ones; 0 if there is none. */
function seqBeforeNewest(tombstones: Tree<StoredVersion>, count = Infinity): number {
  let older = tombstones.size - count
  if (older > 0) for (const seq of tombstones.keys()) if (--older === 0) return seq as number
  return 0
}

function newTree<Value>(): Tree<Value> {
  return new BTree<Key, Value>(undefined, (a, b) => (a < b ? -1 : a > b ? 1 : 0))
}

function put<Value>(tree: Tree<Value>, key: Key | undefined, value: Value | undefined): void {
  if (key === undefined) return
  if (value === undefined) tree.delete(key)
  else tree.set(key, value)
}
