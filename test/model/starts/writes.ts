/** The steps in which the device writes, mostly to entries that it has not read since its start. */
import { expect } from 'vitest'
import { runAction } from '../../../src/client.ts'
import { drawData, drawPatch, folderAt, isConditional, KINDS, SELL, sell } from './app.ts'
import type { Tab } from './browser.ts'
import type { Change } from './office.ts'
import { type Row, select } from './queries.ts'
import { drawPath, readSome } from './reads.ts'
import type { World } from './world.ts'

/** A client gives up a guess after this time. */
const MAX_GUESS_MS = 1000

/** Draws an entry whose data the tab is sure to have. It is often on the page of a watch. */
function drawRow(world: World, tab: Tab, isUsable: (row: Row) => boolean): Row | undefined {
  const { random, copy } = world
  const { changing } = world.expectAt(tab, copy.optional)
  const watched = [...tab.watches.values()].flatMap(({ kind, target, query }) =>
    kind === 'get'
      ? target
      : select(copy.rows.values(), target, query)
          .slice(0, query.limit)
          .map(({ path }) => path),
  )
  for (let tries = 0; tries < 20; tries++) {
    const row = copy.rows.get(
      watched.length > 0 && random.chance(0.4) ? random.pick(watched) : drawPath(world),
    )
    if (row && !changing.has(row.path) && isUsable(row)) return row
  }
  return undefined
}

const isItem = ({ path }: Row) => path.startsWith('items/')

function drawChanges(world: World, tab: Tab): Change[] {
  const { random, copy, office, browser } = world
  // A tab without a connection does not learn that an entry has left a list.
  const hasCutOffTab = browser.tabs.some(({ kind }) => kind === 'cut off')
  const isUsable = (row: Row) =>
    isItem(row) ||
    (!hasCutOffTab &&
      !row.data.photo &&
      (row.path.startsWith('memos/') || (row.path.startsWith('jobs/') && row.data.open)))
  const shelf = random.pick(copy.folders.filter((folder) => folder.startsWith('items/')))
  const create = (): Change => ({ op: 'set', path: office.namePath(shelf), data: drawData(random) })
  const path = drawRow(world, tab, isUsable)?.path
  const choice = random.next()
  if (path === undefined || choice < 0.1) return [create()]
  if (choice < 0.17) return [{ op: 'delete', path: `${shelf}/*` }]
  if (choice < 0.3) return [{ op: 'delete', path }]
  if (choice < 0.4) return [{ op: 'set', path, data: drawData(random) }]
  if (choice < 0.47) return [create(), { op: 'set', path, data: drawData(random) }]
  if (choice < 0.7) return [{ op: 'add', path, data: { stock: 1 + random.below(5) } }]
  return [{ op: 'patch', path, data: drawPatch(random) }]
}

/** Applies changes to the model, and notes which tabs may not show them yet. */
function expectChanges(world: World, writer: Tab, changes: readonly Change[]): void {
  const { copy, browser } = world
  world.isSettled = false
  for (const path of changes.flatMap((change) => [change.path, ...copy.write(change)])) {
    for (const tab of browser.tabs) (tab === writer ? tab.writing : tab.unheard).add(path)
    if (browser.isOnline && isConditional(copy.role)) copy.changing.add(path)
  }
}

export async function write(world: World, tab: Tab): Promise<void> {
  await world.prepareWrite(tab)
  const changes = drawChanges(world, tab)
  world.note(
    `${tab.name} writes ${JSON.stringify(changes, (key, value: unknown) => (key === 'text' ? undefined : value))}`,
  )
  expectChanges(world, tab, changes)
  const writing = tab.client.batch(changes)
  // A read shows a write that has not resolved yet.
  await Promise.all([
    writing.catch((error: unknown) => assertDisputed(world, changes, error)),
    tab.kind !== '0.9.0' && world.random.chance(0.5) && readSome(world, tab),
  ])
  tab.writing.clear()
  world.assertWatches(tab, world.expectAt(tab), false)
}

/** A write may fail only if somebody else has deleted its entry. */
function assertDisputed({ copy }: World, changes: readonly Change[], error: unknown): void {
  if (!changes.some(({ path }) => copy.outdated.has(path))) throw error
}

/** Makes a write that the device can refuse only if it knows the entry. */
export async function writeMistake(world: World, tab: Tab): Promise<void> {
  const isUsable = (row: Row) =>
    isItem(row) && row.data.tags.length > 0 && !world.copy.written.has(row.path)
  const path = drawRow(world, tab, isUsable)?.path
  if (path === undefined) return
  const [patch, code] = world.random.pick([
    [{ price: 'high' }, 'SKERRY_SCHEMA_VIOLATED'],
    [{ tags: { odd: true } }, 'SKERRY_CALL_MISTAKEN'],
  ] as const)
  world.note(`${tab.name} patches ${path} with ${JSON.stringify(patch)}`)
  await expect(tab.client.patch(path, patch)).rejects.toMatchObject({ code })
}

/** Calls the action offline, and compares its guess with the model. */
export async function callAction(world: World, tab: Tab): Promise<void> {
  const { random, copy } = world
  await world.prepareWrite(tab)
  const row = drawRow(world, tab, isItem)
  const kind = random.chance(0.3) ? random.pick(KINDS) : undefined
  if (row === undefined) return
  const { path, data } = row
  const shelf = `${folderAt(path)}/*`
  const cheapest = select(copy.rows.values(), shelf, { orderBy: 'price' }).slice(0, 3)
  const count = kind && select(copy.rows.values(), shelf, { where: { kind } }).length
  const isShelfKnown = [...world.expectAt(tab).changing].every(
    (each) => folderAt(each) !== folderAt(path),
  )
  world.note(`${tab.name} sells ${path}`)
  expectChanges(world, tab, [{ op: 'add', path, data: { stock: -1 } }])
  copy.guessed.add(path)
  const startMs = performance.now()
  const { guess } = await runAction(tab.client, SELL, sell, { path, kind })
  tab.writing.clear()
  // A busy machine can make a guess miss its time.
  if (guess === undefined && performance.now() - startMs > MAX_GUESS_MS) copy.changing.add(path)
  else if (!isShelfKnown) expect(guess?.stock).toBe(data.stock)
  else
    expect(guess).toEqual({ stock: data.stock, cheapest: cheapest.map((each) => each.path), count })
}
