/** The steps that read. */
import { expect } from 'vitest'
import type { ClientError, Found } from '../../../src/client.ts'
import { assertAnswer, describeRead, type Read } from './answers.ts'
import { folderAt, ITEMS } from './app.ts'
import type { Tab } from './browser.ts'
import { drawCount, drawList, isWithin, type Row } from './queries.ts'
import { ask, hasFile, type World } from './world.ts'

/** Draws a path, often one with a recent change, on the first page, or outside the items. */
export function drawPath(world: World): string {
  const { random, copy, office } = world
  const rare = [...copy.rows.keys()].filter((path) => !path.startsWith('items/'))
  const recent = [[...copy.written], [...copy.outdated], world.listHome()]
  const groups = [office.paths, office.paths, ...recent, rare]
  return random.pick(random.pick(groups.filter(({ length }) => length > 0)))
}

/** Draws a read that the kept lists answer. */
export function drawRead(world: World, kind: Read['kind']): Read {
  const { random, copy } = world
  const { folders } = copy
  const others = folders.filter((folder) => !folder.startsWith('items/'))
  if (kind === 'get') {
    const path = drawPath(world)
    const isKept = folders.includes(folderAt(path)) && !path.startsWith('jobs/')
    return { kind, target: isKept ? path : `items/a/${random.below(55)}`, query: {} }
  }
  const target = random.chance(0.6) ? ITEMS : `${random.pick(random.pick([folders, others]))}/*`
  const rows = [...copy.rows.values()].filter(({ path }) => isWithin(target, path))
  const written = rows.filter(({ path }) => copy.written.has(path))
  const example = random.pick(written.length > 0 && random.chance(0.4) ? written : rows)
  const query = (kind === 'list' ? drawList : drawCount)(random, example)
  if (target === 'jobs/*')
    return { kind, target, query: { ...query, where: { ...query.where, open: true } } }
  const needsReadable = target === ITEMS && (copy.role === 'narrow' || random.chance(0.5))
  return { kind, target, query: needsReadable ? { ...query, readable: true } : query }
}

/** Makes a read, and perhaps reads the next pages too. */
export async function check(world: World, tab: Tab, read: Read, pages = 1): Promise<void> {
  world.note(`${tab.name} reads ${describeRead(read)}`)
  const expectation = world.expectAt(tab)
  const answer = await ask(tab.client, read)
  assertAnswer(read, answer, expectation)
  if (world.isSettled) {
    const expected = { ...expectation, changing: new Set<string>() }
    assertAnswer(read, await ask(world.office.witness, read), expected)
  }
  if (read.kind !== 'list') return
  const found = answer as Found<Row>
  expect(found.complete, `${describeRead(read)} is complete`).toBe(true)
  const after = found.at(-1)
  if (pages === 1 || after === undefined || expectation.changing.has(after.path)) return
  // The model can't know the exact time at which a pending entry was created.
  if (read.query.orderBy === undefined && world.copy.written.size > 0) return
  await check(world, tab, { ...read, query: { ...read.query, after } }, pages - 1)
}

/** Starts a few reads at once. Counts are rare, since they may load their whole list. */
export async function readSome(world: World, tab: Tab): Promise<void> {
  const { random } = world
  const reads = Array.from({ length: 1 + random.below(3) }, () => {
    const kind = random.chance(0.07) ? 'count' : random.pick(['get', 'list', 'list'] as const)
    return { read: drawRead(world, kind), pages: random.pick([1, 1, 2, 3]) }
  })
  await Promise.all(reads.map(({ read, pages }) => check(world, tab, read, pages)))
}

/** Reads so many single entries that a device may load all of them instead. */
export async function readMany(world: World, tab: Tab): Promise<void> {
  world.note(`${tab.name} reads each item twice`)
  const expectation = world.expectAt(tab)
  const shelves = new Set(world.copy.folders.filter((folder) => folder.startsWith('items/')))
  const paths = world.office.paths.filter((path) => shelves.has(folderAt(path)))
  for (const target of [...paths, ...paths]) {
    const read: Read = { kind: 'get', target, query: {} }
    assertAnswer(read, await ask(tab.client, read), expectation)
  }
}

/** Reads paths outside the kept lists, offline. The device has exactly those that it has read and may still read. */
export async function readUnkept(world: World, tab: Tab): Promise<void> {
  const { random, copy, office } = world
  const kept = new Set(copy.folders.filter((folder) => folder !== 'jobs'))
  const paths = office.paths.filter(
    (path) => !kept.has(folderAt(path)) && random.chance(path.startsWith('memos/') ? 0.8 : 0.1),
  )
  world.note(`${tab.name} reads ${paths.join(' ')}`)
  const expectation = world.expectAt(tab, copy.optional)
  for (const target of paths) {
    const read: Read = { kind: 'get', target, query: {} }
    const answer = await ask(tab.client, read).catch((error: ClientError) => {
      if (error.code !== 'SKERRY_OFFLINE') throw error
      return null
    })
    assertAnswer(read, answer, expectation)
  }
}

export async function readPhotos(world: World, tab: Tab): Promise<void> {
  world.note(`${tab.name} reads the photos`)
  const { photos, written } = world.copy
  const { changing } = world.expectAt(tab, written)
  for (const [path, photo] of photos)
    if (!changing.has(path)) expect(await hasFile(tab, photo), `the photo of ${path}`).toBe(true)
}

export async function showHome(world: World, tab: Tab): Promise<void> {
  if (world.random.chance(0.5)) world.watch(tab, world.home)
  await check(world, tab, world.home)
}

export function watchOne(world: World, tab: Tab): void {
  const { random } = world
  const kind = random.chance(0.15) ? 'count' : random.pick(['get', 'list', 'list', 'list'] as const)
  world.watch(tab, drawRead(world, kind))
}

export function closeWatches({ watches }: Tab, isChosen: (read: Read) => boolean): void {
  for (const [watch, read] of watches) {
    if (!isChosen(read)) continue
    watch.close()
    watches.delete(watch)
  }
}

/** Reads all kept lists whole. */
export async function readAll(world: World, tab: Tab): Promise<void> {
  const others = world.copy.folders.filter((folder) => !folder.startsWith('items/'))
  for (const target of [ITEMS, ...others.map((folder) => `${folder}/*`)]) {
    const where = target === 'jobs/*' ? { open: true } : undefined
    await check(world, tab, { kind: 'list', target, query: { where, readable: true } })
  }
}
