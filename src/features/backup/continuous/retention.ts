import { mapInParallel } from './bucket.ts'
import type { Base, Catalog, Run } from './catalog.ts'
import { Chain } from './chain.ts'
import { readJson } from './content.ts'
import { nameFileList, nameHeader, nameManifest } from './names.ts'

// The caller makes sure that all runs are its own or its ancestors, so that its own is the last, if the bucket has it.

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

/** The number of a day's last short chains that stay, beside its first. */
const SHORT_CHAINS_KEPT = 3

export const DAMAGED_BASE = 'the last base lacks damaged records'

/** Deletes what no restore can use: unfinished bases, and ended runs that have no base. */
export async function removeUnfinished(catalog: Catalog, runs: readonly Run[]): Promise<void> {
  await remove(
    catalog,
    runs.flatMap(({ unfinished }) => unfinished),
  )
  await emptyRuns(catalog, runs, isBaseless)
}

/**
 * Deletes what a restore to a time after `keepSinceMs` does not need.
 * @param aliases the node's files, unless a base has just listed them
 */
export async function removeExpired(
  catalog: Catalog,
  runs: readonly Run[],
  keepSinceMs: number,
  aliases: readonly string[] = [],
): Promise<void> {
  const surplus = findSurplus(runs)
  await emptyRuns(catalog, runs, (run) => surplus.has(run) || isBaseless(run))
  const bases = runs.flatMap((run) => (surplus.has(run) ? [] : run.bases))
  const oldest = bases.findLast((base) => base.parts && !base.damaged && base.endMs <= keepSinceMs)
  if (oldest === undefined) return
  await removeBases(catalog, bases.slice(0, bases.indexOf(oldest)))
  for (const run of runs.filter(({ id }) => id < oldest.run)) {
    await emptyRun(catalog, { ...run, bases: [] })
    await remove(catalog, [nameHeader(run.id)])
  }
  const segments = await catalog.listSegments(oldest.run)
  await remove(
    catalog,
    segments.flatMap(({ name, number }) => (number < oldest.from ? name : [])),
  )
  await removeFiles(catalog, bases.slice(bases.indexOf(oldest)), aliases)
}

/** Says why the newest base can't replace the earlier ones; undefined if it can, or if there is none. */
export async function findReasonToKeep(
  catalog: Catalog,
  runs: readonly Run[],
): Promise<string | undefined> {
  const base = runs.flatMap(({ bases }) => bases).at(-1)
  if (base === undefined) return undefined
  if (base.damaged > 0) return DAMAGED_BASE
  return new Chain(catalog, runs, { run: base.run, segments: base.until + 1 }).findFault()
}

function isBaseless({ header, bases, unreadable }: Run): boolean {
  return header !== undefined && !header.continues && bases.length + unreadable.length === 0
}

/** Finds the runs of a node that kept crashing. Each of its starts took a base, and these would fill the bucket. */
function findSurplus(runs: readonly Run[]): Set<Run> {
  const chains: Run[][] = []
  for (const run of runs) {
    const previous = run.header?.continues?.run
    const chain = previous && chains.findLast((each) => each.some(({ id }) => id === previous))
    if (chain) chain.push(run)
    else chains.push([run])
  }
  const shortChains = new Map<string, Run[][]>()
  for (const [at, chain] of chains.entries()) {
    const { header, startMs } = chain[0]!
    const successor = chains[at + 1]?.[0]
    // Before a restore or a loss, the chain may have the only copy of its last writes.
    if (!header || successor?.header?.epoch !== header.epoch) continue
    const lengthMs = successor.startMs - startMs
    const hasOneBase = chain.flatMap(({ bases }) => bases).length === 1
    if (lengthMs < 0 || lengthMs >= HOUR_MS || !hasOneBase || chain.includes(runs.at(-1)!)) continue
    const key = `${header.epoch} ${Math.floor(startMs / DAY_MS)}`
    shortChains.getOrInsert(key, []).push(chain)
  }
  return new Set(
    [...shortChains.values()].flatMap((all) => all.slice(1, -SHORT_CHAINS_KEPT).flat()),
  )
}

/** Of several emptied runs in a row, the first keeps its header. That tells a restore that this period is missing. */
async function emptyRuns(catalog: Catalog, runs: readonly Run[], isGone: (run: Run) => boolean) {
  for (const [at, run] of runs.slice(0, -1).entries()) {
    if (!isGone(run)) continue
    await emptyRun(catalog, run)
    if (at === 0 || isGone(runs[at - 1]!)) await remove(catalog, [nameHeader(run.id)])
  }
}

async function emptyRun(catalog: Catalog, run: Run): Promise<void> {
  await removeBases(catalog, run.bases)
  await remove(catalog, [...run.unfinished, ...run.unreadable])
  await remove(
    catalog,
    (await catalog.listSegments(run.id)).map(({ name }) => name),
  )
}

/** Manifests go first, so that an interruption leaves no base that seems whole. */
async function removeBases(catalog: Catalog, bases: readonly Base[]): Promise<void> {
  await remove(
    catalog,
    bases.map(({ name }) => nameManifest(name)),
  )
  const isRest = (base: Base, object: string) => object !== nameManifest(base.name)
  await remove(
    catalog,
    bases.flatMap((base) => base.objects.filter((one) => isRest(base, one))),
  )
}

/** A file that came after a kept base and left before the next is in no list, but is younger than that base. */
async function removeFiles(
  catalog: Catalog,
  kept: readonly Base[],
  ofNode: readonly string[],
): Promise<void> {
  const listed = new Set<unknown>(ofNode)
  for (const { name } of kept) {
    const aliases = await readJson(catalog.bucket, nameFileList(name))
    if (!Array.isArray(aliases)) throw new Error(`${nameFileList(name)} is missing or damaged`)
    for (const alias of aliases) listed.add(alias)
  }
  const beforeMs = kept.reduce((least, { startMs }) => Math.min(least, startMs), Infinity)
  const copies = await catalog.listFiles()
  const newest = new Map(copies.filter(({ parts }) => parts).map((copy) => [copy.alias, copy]))
  const unused = copies.filter((copy) => {
    const isListed = listed.has(copy.alias) && newest.get(copy.alias) === copy
    return copy.sentMs < beforeMs && !isListed
  })
  await remove(
    catalog,
    unused.flatMap(({ objects }) => objects),
  )
}

async function remove({ bucket }: Catalog, objects: readonly string[]): Promise<void> {
  await mapInParallel(objects, (name) => bucket.delete(name))
}
