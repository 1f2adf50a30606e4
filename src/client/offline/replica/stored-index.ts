import { matches } from '../../../core/path.ts'
import { compareKeys, type Key, keyJson, keyOfJson } from '../../../core/query/key.ts'
import type { Steps } from '../slices.ts'
import type { IndexRow, StoredIndex, Tables } from '../storage/schema.ts'
import { keysOfField } from './field-index.ts'
import type { Version } from './version.ts'

// A stored index has the sorted items of a field in runs, one in each row, and a row with the bounds of these runs.

/** The items of a new run. A run is split at twice as many. */
const RUN_ITEMS = 256

/** The most items that a save changes in an index. After more, it is cheaper to build the index again. */
const MAX_EDITS = 64

export type Item = readonly [key: Key, path: string]

/** The first item of a run, its last key, and its number. */
export type Bounds = readonly [key: Key, path: string, last: Key, run: number]

/** The saved version of a path before and after a save. */
export type Replaced = readonly [
  path: string,
  before: Version | undefined,
  after: Version | undefined,
]

export function compareItems(a: Item | Bounds, b: Item): number {
  return compareKeys(a[0], b[0]) || compareKeys(a[1], b[1])
}

/** Names the row of a run, or without one the row of the bounds. */
export function indexKey({ id }: StoredIndex, run?: number): string {
  return `\nindex ${id} ${run ?? 'bounds'}`
}

export function tuplesIn<Tuple extends Item | Bounds>({ tuples }: IndexRow): Tuple[] {
  const parsed = JSON.parse(tuples) as (Key | [string])[][]
  const keyIn = ([json]: [string]) => (json === '' ? undefined : keyOfJson(json))
  for (const tuple of parsed)
    for (let at = 0, part; (part = tuple[at]) !== undefined; at++)
      if (Array.isArray(part)) tuple[at] = keyIn(part)
  return parsed as unknown as Tuple[]
}

function rowOf(pattern: string, tuples: readonly (Item | Bounds)[]): IndexRow {
  // Keys that JSON lacks, such as long integers, are wrapped texts.
  const encoded = (key: Key) =>
    typeof key === 'string' || Number.isFinite(key) ? key : [keyJson(key)]
  return { pattern, tuples: JSON.stringify(tuples.map((tuple) => tuple.map(encoded))) }
}

function boundsOf(items: readonly Item[], run: number): Bounds {
  return [...items[0]!, items.at(-1)![0], run]
}

/** Makes the rows of a new index from its sorted items: one for each run, and the bounds. */
export function* makingRows(index: StoredIndex, items: readonly Item[]): Steps<IndexRow[]> {
  const [rows, bounds] = [[] as IndexRow[], [] as Bounds[]]
  for (let run = 0; run * RUN_ITEMS < items.length; run++) {
    const some = items.slice(run * RUN_ITEMS, (run + 1) * RUN_ITEMS)
    rows.push(rowOf(indexKey(index, run), some))
    bounds.push(boundsOf(some, run))
    yield
  }
  return [...rows, rowOf(indexKey(index), bounds)]
}

export function deleteIndex({ indexes }: Tables, index: StoredIndex): void {
  if (index.runs === undefined) return
  for (let run = 0; run < index.runs; run++) indexes.delete(indexKey(index, run))
  indexes.delete(indexKey(index))
}

/** Applies a save to an index, in its transaction. Resolves to undefined if the index has to be built again. */
export async function updateIndex(
  { indexes }: Tables,
  index: StoredIndex,
  replaced: readonly Replaced[],
): Promise<StoredIndex | undefined> {
  const keysOf = keysOfField(index.field)
  const edits: { item: Item; isNew: boolean }[] = []
  for (const [path, ...versions] of replaced) {
    if (!matches(index.glob, path)) continue
    const [before, after] = versions.map((version) => new Set(keysOf(version)))
    for (const key of [...before!, ...after!])
      if (before!.has(key) !== after!.has(key))
        edits.push({ item: [key, path], isNew: after!.has(key) })
    if (edits.length > MAX_EDITS) return undefined
  }
  if (edits.length === 0) return index
  const stored = await indexes.get(indexKey(index))
  const before = stored ? tuplesIn<Bounds>(stored) : []
  if (before.length === 0) return undefined
  const places = edits.map(
    ({ item }) => before.findLast((each) => compareItems(each, item) <= 0) ?? before[0],
  )
  const [rows, after] = [[] as IndexRow[], [] as Bounds[]]
  let runs = index.runs!
  for (const bounds of before) {
    if (!places.includes(bounds)) {
      after.push(bounds)
      continue
    }
    const row = await indexes.get(indexKey(index, bounds[3]))
    if (row === undefined) return undefined
    const own = edits.filter((_, at) => places[at] === bounds)
    const items = tuplesIn<Item>(row)
      .filter((each) => !own.some(({ item }) => compareItems(each, item) === 0))
      .concat(own.filter(({ isNew }) => isNew).map(({ item }) => item))
      .sort(compareItems)
    const add = (some: readonly Item[], run: number): void => {
      rows.push(rowOf(indexKey(index, run), some))
      after.push(boundsOf(some, run))
    }
    if (items.length > 2 * RUN_ITEMS) add(items.splice(0, RUN_ITEMS), runs++)
    if (items.length > 0) add(items, bounds[3])
    else indexes.delete(row.pattern)
  }
  for (const row of [...rows, rowOf(indexKey(index), after)])
    if (row.tuples !== stored!.tuples) indexes.put(row)
  return { ...index, runs }
}
