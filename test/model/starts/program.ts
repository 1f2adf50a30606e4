/** A random program: a device is opened many times, and does a few things each time. */
import { expect } from 'vitest'
import { folderAt, ITEMS, mayRead, ROLES, SHELVES, TEAMS } from './app.ts'
import { isLate, type Tab, type TabKind } from './browser.ts'
import {
  closeWatches,
  readAll,
  readMany,
  readPhotos,
  readSome,
  readUnkept,
  showHome,
  watchOne,
} from './reads.ts'
import { type Setup, untilAll, World } from './world.ts'
import { callAction, write, writeMistake } from './writes.ts'

interface Step {
  readonly weight: number
  readonly isPossible?: (world: World, tab: Tab) => boolean
  readonly run: (world: World, tab: Tab) => unknown
}

const isCurrent = (_: World, { kind }: Tab) => kind !== '0.9.0'
const isOffline = (world: World, tab: Tab) => isCurrent(world, tab) && !world.isConnected(tab)
/** A tab that is cut off hears of new versions, but not of entries that leave the device. */
const isInStep = ({ browser }: World) => browser.tabs.every(({ kind }) => kind !== 'cut off')

const STEPS: readonly Step[] = [
  { weight: 24, isPossible: isCurrent, run: readSome },
  { weight: 12, isPossible: isCurrent, run: watchOne },
  { weight: 1, run: (world, tab) => closeWatches(tab, () => world.random.chance(0.5)) },
  { weight: 0.3, isPossible: isCurrent, run: readMany },
  {
    weight: 6,
    isPossible: (world, tab) => isOffline(world, tab) && isInStep(world),
    run: readUnkept,
  },
  { weight: 2, isPossible: isCurrent, run: readPhotos },
  { weight: 22, run: write },
  { weight: 3, isPossible: isCurrent, run: writeMistake },
  { weight: 6, isPossible: isOffline, run: callAction },
  { weight: 9, run: changeAtNode },
  { weight: 5, run: (world) => world.settle() },
  { weight: 4, isPossible: (world) => world.browser.isOnline && isInStep(world), run: readMemos },
  { weight: 3, isPossible: isInStep, run: keepOrRelease },
  { weight: 1, isPossible: isInStep, run: changeRole },
  { weight: 2, isPossible: isInStep, run: switchLine },
  { weight: 4, isPossible: ({ browser }) => browser.tabs.length < 3, run: openAnotherTab },
  {
    weight: 2,
    isPossible: (world) => isInStep(world) && world.browser.tabs.length > 1,
    run: closeTab,
  },
]

async function changeAtNode(world: World): Promise<void> {
  const { copy, office, browser } = world
  const isConnected = browser.isOnline && browser.tabs.length > 0
  // A connected device may or may not notice a change of an entry that it has merely read.
  const others = isConnected ? [...copy.syncedTeams] : [...TEAMS, 'memos']
  const folders = isInStep(world) ? [...SHELVES, 'jobs', ...others] : SHELVES
  const rare = [...copy.rows.keys()].filter((path) => !path.startsWith('items/'))
  const watched = browser.tabs.flatMap(({ watches }) =>
    [...watches.values()].flatMap(({ kind, target }) => (kind === 'get' ? target : [])),
  )
  const favourites = [
    [...copy.photos.keys()],
    [...copy.written, ...watched],
    world.listHome(),
    rare,
  ]
  const changes = await office.drawChanges(folders, world.random.pick(favourites))
  const shown = changes.map(
    ({ op, path, data }) => `${op} ${path}${op === 'patch' ? JSON.stringify(data) : ''}`,
  )
  world.note(`the node gets ${changes.length} changes: ${shown.slice(0, 20).join(', ')}`)
  world.isSettled = false
  for (const { path } of changes) {
    copy.outdated.add(path)
    if (isConnected) copy.changing.add(path)
  }
  await office.apply(changes)
}

async function readMemos(world: World): Promise<void> {
  const { random, office, browser } = world
  await world.settle()
  if (!mayRead(office.role, 'memos')) return
  const paths = office.paths.filter((path) => path.startsWith('memos/') && random.chance(0.5))
  world.note(`all tabs read ${paths.join(' ')}`)
  const readable = await office.readAll()
  for (const path of paths) await world.cache(browser.tabs, path, readable)
  world.isSettled = false
  await world.settle()
}

async function keepOrRelease(world: World, { name, client }: Tab): Promise<void> {
  const { random, copy, browser } = world
  const team = random.pick(TEAMS)
  const isKept = copy.teams.has(team)
  if (isKept && browser.isOnline) await world.settle()
  // The model could not tell which version of a changing entry stays.
  if (isKept && copy.changing.size > 0) return
  world.note(`${name} ${isKept ? 'releases' : 'keeps'} ${team}`)
  if (isKept) {
    for (const tab of browser.tabs) closeWatches(tab, ({ target }) => folderAt(target) === team)
    copy.teams.delete(team)
    copy.syncedTeams.delete(team)
    await client.sync.release(team)
  } else {
    copy.teams.add(team)
    await client.sync.keep(team, [{ glob: `${team}/*`, readable: true, index: ['price'] }])
  }
  world.isSettled = false
  if (browser.isOnline) await world.settle()
}

async function changeRole(world: World): Promise<void> {
  const { random, office, browser } = world
  const role = office.role !== 'all' && random.chance(0.4) ? 'all' : random.pick(ROLES)
  if (role === office.role) return
  const isConnected = browser.isOnline && browser.tabs.length > 0
  if (isConnected) await world.settle()
  world.note(`the role becomes ${role}`)
  if (isConnected) prepareConnection(world, true)
  await office.grant(role)
  if (isConnected) await world.settle()
}

/** Under a new role, only the watches go on that every role allows. */
function prepareConnection(world: World, hasNewRole: boolean): void {
  for (const tab of hasNewRole ? world.browser.tabs : [])
    closeWatches(tab, ({ target, query }) =>
      target === ITEMS ? !query.readable : !mayRead('narrow', folderAt(target)),
    )
  world.expectConnection()
}

async function switchLine(world: World): Promise<void> {
  const { browser, copy, office } = world
  await world.settle()
  world.note(`the line is ${browser.isOnline ? 'cut' : 'healed'}`)
  if (!browser.isOnline) prepareConnection(world, copy.role !== office.role)
  browser.setOnline(!browser.isOnline)
  world.isSettled = false
  const prompt = browser.tabs.filter((tab) => !isLate(tab) || !browser.isOnline)
  await untilAll(prompt, ({ online }) => online === browser.isOnline)
  if (world.hasNewRole) await world.settle()
}

async function openAnotherTab(world: World): Promise<void> {
  const { random, browser, copy } = world
  const mayBeCutOff = browser.isOnline && copy.role === 'all'
  const kind = random.pick<TabKind>([
    'current',
    'slow',
    '0.9.0',
    mayBeCutOff ? 'cut off' : 'current',
  ])
  if (kind === 'cut off') await world.settle()
  const unheard = browser.tabs.flatMap((tab) => [...tab.unheard])
  const tab = await world.openTab(kind)
  for (const path of unheard) tab.unheard.add(path)
}

async function closeTab(world: World, tab: Tab): Promise<void> {
  // The other tabs may not know of its pending writes yet.
  if (!tab.client.sync.state.online) await world.settle()
  world.note(`${tab.name} closes`)
  await world.browser.closeTab(tab)
}

async function takeStep(world: World): Promise<void> {
  const { random, browser } = world
  const tab = random.pick(browser.tabs)
  const possible = STEPS.filter(({ isPossible }) => isPossible?.(world, tab) ?? true)
  let left = random.next() * possible.reduce((sum, { weight }) => sum + weight, 0)
  await possible.find(({ weight }) => (left -= weight) < 0)!.run(world, tab)
  world.assertNoFault()
}

/** Opens the app, takes some steps at once, and closes or kills it. */
async function visit(world: World, isOnline: boolean): Promise<void> {
  const { random, browser, copy } = world
  await world.untilClockIsPast()
  world.note(`\nthe app starts ${isOnline ? 'online' : 'offline'}`)
  browser.setOnline(isOnline)
  world.isSettled = false
  await world.openTab(random.chance(0.12) ? '0.9.0' : 'current')
  if (random.chance(world.hasNewRole ? 0.7 : 0.3))
    await world.openTab(random.pick(['current', 'late', 'slow', '0.9.0']))
  if (world.hasNewRole) {
    for (const tab of browser.tabs) if (tab.kind !== '0.9.0') world.watch(tab, world.home)
    await world.settle()
  }
  for (const tab of browser.tabs)
    if (tab.kind !== '0.9.0' && random.chance(0.6)) await showHome(world, tab)
  for (let steps = random.pick([1, 3, 5, 8, 12]); steps > 0; steps--) await takeStep(world)
  const mayInterrupt =
    copy.role === 'all' && copy.teams.size === copy.syncedTeams.size && isInStep(world)
  if (!mayInterrupt || random.chance(0.7)) await world.settle()
  const isKilled = random.chance(0.3)
  world.note(isKilled ? 'the app is killed' : 'the app closes')
  await (isKilled ? browser.kill() : browser.close())
  if (browser.isOnline) world.noteCatchUp()
  world.assertNoFault()
}

/** No row has a copy of what the device has deleted, replaced or may no longer read. */
async function assertNoLeftovers({ browser, copy }: World): Promise<void> {
  const stored = await browser.dumpEntries()
  const findTexts = (text: string) => new Set(text.match(/text \d+/g))
  const known = findTexts([...copy.rows.values()].map(({ data }) => data.text).join())
  const leftovers = findTexts(stored).difference(known)
  expect(leftovers.size, [...leftovers].join()).toBeLessThanOrEqual(copy.optional.size)
  if (copy.role === 'hide')
    expect(stored.match(/.{0,300}cost.{0,100}/g) ?? [], 'hidden fields that are stored').toEqual([])
}

export async function play(setup: Setup, starts: number): Promise<void> {
  const world = await World.open(setup)
  const { random, browser } = world
  await world.openTab(random.chance(0.2) ? '0.9.0' : 'current')
  await readMemos(world)
  await browser.close()
  // Only a storage with a directory is loaded in parts.
  if (!setup.isEncrypted) expect(await browser.dumpEntries()).toContain('directory')
  for (let start = 0; start < starts; start++) {
    if (random.chance(0.5)) await changeAtNode(world)
    if (random.chance(0.2)) await changeRole(world)
    await visit(world, random.chance(0.5))
  }
  // Whatever the starts have left on the disk must be the node's data.
  for (const isOnline of [true, false]) {
    world.note(`\nthe app starts ${isOnline ? 'online' : 'offline'} for the last time`)
    browser.setOnline(isOnline)
    world.isSettled = false
    const tab = await world.openTab('current')
    if (isOnline) await world.settle()
    else for (const step of [readUnkept, readPhotos, readAll]) await step(world, tab)
    await browser.close()
  }
  await assertNoLeftovers(world)
  world.assertNoFault()
}
