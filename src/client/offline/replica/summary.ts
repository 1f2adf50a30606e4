import { type FileReference, filesIn, referencesIn } from '../../../core/file.ts'
import { addToSum, bucketOf, BUCKETS, printOf } from '../../../core/hash-tree.ts'
import { EVERYTHING } from '../../../core/path.ts'
import { Patterns } from '../../../core/patterns.ts'
import { patternOf } from '../../../core/query/target.ts'
import { ClientError } from '../../error.ts'
import {
  type CopyRow,
  type HeadRow,
  SUMMARY_KEY,
  type SummaryRow,
  type Tables,
  type Tally,
} from '../storage/schema.ts'
import { overlapsAny } from './loaded.ts'
import { Selector } from './selector.ts'
import type { Reading } from './snapshot.ts'
import type { Replaced } from './stored-index.ts'
import { sizeOf } from './table.ts'
import type { Version } from './version.ts'

// The summary has what a start must know of all saved entries, so that it need not read them: their size, their
// references to files, and the sums of each kept list's hash tree. It is built in sections, and each save updates those
// that exist.

export const SECTIONS = 64
export const SECTION_BUCKETS = BUCKETS / SECTIONS

/** The target of the tally of all entries. It has their references instead of sums. */
export const ALL_ENTRIES = ''

/** What a bucket has of a list. */
export type BucketSum = readonly [
  sum: number,
  /** The number of entries in the list. */
  count: number,
  /** The number of entries in its glob that the list leaves out. */
  unlisted: number,
  /** The number of all versions in its glob, deletes included. */
  versions: number,
]

/** By bucket. Those without a version in the list's glob are left out. */
export type Sums = Map<number, BucketSum>

/** The references to files, by the path of their entry. */
export type References = Map<string, FileReference[]>

const sumsKey = (target: string) => `\nsums ${target}`
const referencesKey = (section: number) => `\nreferences ${section}`

export function findSection(path: string): number {
  return Math.floor(bucketOf(path) / SECTION_BUCKETS)
}

export function findGlob({ target }: Tally): string {
  return target === ALL_ENTRIES ? EVERYTHING : patternOf(target)
}

/** Returns no tallies if a tab of an earlier release has saved without updating them. */
export function listTallies(row: CopyRow | undefined, head: HeadRow | undefined): readonly Tally[] {
  return row && 'tallies' in row && row.describes === head?.revision ? row.tallies : []
}

export function isWhole({ sections }: Tally): boolean {
  return sections === SECTIONS
}

function parseMap<Key, Value>(row: CopyRow | undefined): Map<Key, Value> {
  return new Map(row && 'pairs' in row ? (JSON.parse(row.pairs) as [Key, Value][]) : [])
}

function putMap({ copies }: Tables, pattern: string, map: ReadonlyMap<unknown, unknown>): void {
  if (map.size === 0) copies.delete(pattern)
  else copies.put({ pattern, pairs: JSON.stringify([...map]) })
}

async function findWhole({ head, row }: Reading, isChosen: (tally: Tally) => boolean) {
  return listTallies(await row(SUMMARY_KEY), head).find((each) => isWhole(each) && isChosen(each))
}

/** Reads the sums of the first list that `isChosen` accepts; undefined if no such list has any yet. */
export async function readSums(
  reading: Reading,
  isChosen: (target: string) => boolean,
): Promise<{ glob: string; sums: Sums } | undefined> {
  const tally = await findWhole(reading, ({ target }) => target !== ALL_ENTRIES && isChosen(target))
  if (tally === undefined) return undefined
  return { glob: findGlob(tally), sums: parseMap(await reading.row(sumsKey(tally.target))) }
}

/** Resolves to undefined if the summary does not have them yet. */
export async function readReferences(reading: Reading): Promise<References | undefined> {
  if (!(await findWhole(reading, ({ target }) => target === ALL_ENTRIES))) return undefined
  const rows = await Promise.all(
    Array.from({ length: SECTIONS }, (_, section) => reading.row(referencesKey(section))),
  )
  return new Map(rows.flatMap((row) => [...parseMap<string, FileReference[]>(row)]))
}

/** Estimates the characters of the entries outside these lists, never too low. Zero until the summary can tell. */
export function measureUnkept(tallies: readonly Tally[], kept: ReadonlySet<string>): number {
  const used = tallies.filter(({ target }) => target === ALL_ENTRIES || kept.has(target))
  if (!used.every(isWhole)) return 0
  const counted: string[] = []
  let characters = 0
  for (const tally of used.sort((a, b) => b.characters - a.characters)) {
    const glob = findGlob(tally)
    if (tally.target === ALL_ENTRIES) characters += tally.characters
    else if (!overlapsAny(glob, counted)) {
      counted.push(glob)
      characters -= tally.characters
    }
  }
  return characters
}

export function deleteTally({ copies }: Tables, { target, sections }: Tally): void {
  if (target !== ALL_ENTRIES) return copies.delete(sumsKey(target))
  for (let section = 0; section < sections; section++) copies.delete(referencesKey(section))
}

/**
 * Applies a save to the summary, or deletes one that is out of date.
 * @param heads the head before the save, and the one after it
 */
export async function updateSummary(
  tables: Tables,
  summary: SummaryRow | undefined,
  heads: { before: HeadRow | undefined; after: HeadRow },
  replaced: readonly Replaced[],
): Promise<readonly Tally[]> {
  if (summary === undefined) return []
  const describes = heads.after.revision
  if (describes === undefined || summary.describes !== heads.before?.revision) {
    for (const tally of summary.tallies) deleteTally(tables, tally)
    tables.summary.delete(SUMMARY_KEY)
    return []
  }
  const tallies = await addToTallies(
    tables,
    summary.tallies,
    replaced.filter(([, before, after]) => !looksSame(before, after)),
    ({ sections }, section) => section < sections,
  )
  tables.summary.put({ ...summary, describes, tallies })
  return tallies
}

function looksSame(a: Version | undefined, b: Version | undefined): boolean {
  return (['created', 'updated', 'data', 'isUnlisted'] as const).every(
    (field) => a?.[field] === b?.[field],
  )
}

/**
 * Applies changes to tallies and their rows.
 * @param takes true if the tally gets the changes in that section
 */
export async function addToTallies(
  tables: Tables,
  tallies: readonly Tally[],
  changes: readonly Replaced[],
  takes: (tally: Tally, section: number) => boolean,
): Promise<Tally[]> {
  const parts = tallies.map((tally) => ({ pattern: findGlob(tally), tally, own: [] as Replaced[] }))
  const byPattern = new Patterns<(typeof parts)[number]>()
  for (const part of parts) byPattern.add(part)
  for (const change of changes) {
    const section = findSection(change[0])
    for (const { tally, own } of byPattern.matching(change[0]))
      if (takes(tally, section)) own.push(change)
  }
  const updated = parts.map(async ({ tally, own }) => {
    if (own.length === 0) return tally
    return (tally.target === ALL_ENTRIES ? addToReferences : addToSums)(tables, tally, own)
  })
  return (await Promise.all(updated)).filter((tally) => tally !== undefined)
}

async function addToReferences(tables: Tables, tally: Tally, changes: readonly Replaced[]) {
  let { characters } = tally
  const edits = new Map<number, References>()
  for (const [path, before, after] of changes) {
    characters += sizeOf(after) - sizeOf(before)
    const references = findReferences(after)
    const earlier = findReferences(before)
    if (references.length + earlier.length === 0) continue
    if (JSON.stringify(references) === JSON.stringify(earlier)) continue
    const section = findSection(path)
    edits.set(section, (edits.get(section) ?? (new Map() as References)).set(path, references))
  }
  const written = [...edits].map(async ([section, own]) => {
    const all: References = parseMap(await tables.copies.get(referencesKey(section)))
    for (const [path, references] of own) {
      if (references.length > 0) all.set(path, references)
      else all.delete(path)
    }
    putMap(tables, referencesKey(section), all)
  })
  await Promise.all(written)
  return { ...tally, characters }
}

function findReferences(version: Version | undefined): FileReference[] {
  return filesIn(version?.data).length > 0 ? referencesIn(JSON.parse(version!.data!)) : []
}

/** Resolves to undefined for the list of a later release, whose conditions this one can't test. */
async function addToSums(tables: Tables, tally: Tally, changes: readonly Replaced[]) {
  let selector: Selector
  try {
    selector = new Selector(tally.target, { rights: [EVERYTHING], peek: () => undefined })
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    deleteTally(tables, tally)
    return undefined
  }
  const sums: Sums = parseMap(await tables.copies.get(sumsKey(tally.target)))
  let { characters } = tally
  const add = (version: Version, sign: 1 | -1): void => {
    const bucket = bucketOf(version.path)
    let [sum, count, unlisted, versions] = sums.get(bucket) ?? [0, 0, 0, 0]
    versions += sign
    if (selector.accepts(version)) {
      sum = addToSum(sum, sign * printOf(version))
      count += sign
      characters += sign * sizeOf(version)
    } else if (version.data !== null) unlisted += sign
    if (versions === 0) sums.delete(bucket)
    else sums.set(bucket, [sum, count, unlisted, versions])
  }
  for (const [, before, after] of changes) {
    if (before) add(before, -1)
    if (after) add(after, 1)
  }
  putMap(tables, sumsKey(tally.target), sums)
  return { ...tally, characters }
}
