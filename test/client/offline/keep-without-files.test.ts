import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client/client.ts'
import type { ClientOptions } from '../../../src/client/options.ts'
import { system } from '../../../src/client/system.ts'
import { arrives, hashOfBlob, photo, stored } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'
import { browserOn, KEPT, stockedNode } from './catalogue.ts'
import { LastingEngine } from './lasting.ts'
import { NOWHERE } from './tablet.ts'

const WITHOUT_FILES = { glob: 'jobs/*', files: false }
/** Such a file takes one request. */
const BYTES = 100
const OFFLINE = { code: 'SKERRY_OFFLINE' }

/** A node with a photo in each of two jobs, and a phone whose tabs share one storage. */
async function fieldService() {
  const node = await runningNode()
  const done = await stored(node, 'jobs/done', BYTES)
  await stored(node, 'jobs/open', BYTES)
  await node.state.patch('jobs/open', { open: true })
  const engines = new Map<string, LastingEngine>()
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const downloads: string[] = []
  const fetch: typeof system.fetch = (url, request) => {
    const job = /files\/jobs\/(\w+)/.exec(String(url))?.[1]
    if (job) downloads.push(job)
    return system.fetch(url, request)
  }
  const offline = crypto.randomUUID()
  const openTab = (keep: NonNullable<ClientOptions['keep']>, url = node.url) => {
    const tab = new Client(url, { offline, storage, WebSocket, keep }, { ...system, fetch })
    onTestFinished(async () => void (await tab.close()))
    return tab
  }
  return { node, done, downloads, openTab }
}

/** Waits until the tab has sent a file, after which it has also compared its files with its entries. */
async function settle(tab: Client): Promise<void> {
  await tab.sync.caughtUp()
  await tab.set('notes/1', await tab.files.put(photo(BYTES).blob))
  await expect.poll(() => tab.sync.state.files).toEqual({ unsent: 0, unsentBytes: 0, missing: 0 })
}

test('a list without files has its entries offline, and fetches a file only when it is read', async () => {
  const { done, downloads, openTab } = await fieldService()
  const tab = openTab([WITHOUT_FILES])
  await settle(tab)
  expect([tab.sync.state.complete, downloads]).toEqual([true, []])
  expect(await hashOfBlob(await tab.files.get('jobs/done', done))).toBe(done.$file)
  await tab.close()
  const offline = openTab([WITHOUT_FILES], NOWHERE)
  expect(await offline.count('jobs/*')).toMatchObject({ count: 2 })
  await expect(offline.files.get('jobs/done', done)).rejects.toMatchObject(OFFLINE)
  expect(downloads).toEqual(['done'])
})

test('an unsent file of a list without files survives a restart, and is sent', async () => {
  const { node, openTab } = await fieldService()
  const first = openTab([WITHOUT_FILES], NOWHERE)
  const file = await first.files.put(photo().blob)
  await first.set('jobs/new', { photo: file })
  await first.close()
  const second = openTab([WITHOUT_FILES], NOWHERE)
  expect(await hashOfBlob(await second.files.get('jobs/new', file))).toBe(file.$file)
  expect(second.sync.state.files.unsent).toBe(1)
  await second.close()
  await settle(openTab([WITHOUT_FILES]))
  await arrives(node, 'jobs/new', file)
})

test.each([
  ['a condition', { glob: 'jobs/*', where: { open: true } }, ['open']],
  ['a path', 'jobs/open', ['open']],
  ['the same glob', { glob: 'jobs/*', files: true }, ['done', 'open']],
])('an overlapping list with %s gets its files, in either order', async (_, list, wanted) => {
  for (const keep of [
    [WITHOUT_FILES, list],
    [list, WITHOUT_FILES],
  ]) {
    const { downloads, openTab } = await fieldService()
    await settle(openTab(keep))
    expect(downloads.sort()).toEqual(wanted)
  }
})

test('an entry that joins a list with files gets its file', async () => {
  const { node, downloads, openTab } = await fieldService()
  await settle(openTab([WITHOUT_FILES, { glob: 'jobs/*', where: { open: true } }]))
  await node.state.patch('jobs/done', { open: true })
  await expect.poll(() => downloads).toEqual(['open', 'done'])
})

test('a named list remembers that it has no files, and fetches them once that changes', async () => {
  const { downloads, openTab } = await fieldService()
  const first = openTab([], NOWHERE)
  await first.sync.keep('jobs', [WITHOUT_FILES])
  await first.close()
  const second = openTab([])
  await settle(second)
  expect([second.sync.state.kept?.['jobs']?.complete, downloads]).toEqual([true, []])
  await second.sync.keep('jobs', ['jobs/*'])
  await expect.poll(() => downloads.toSorted()).toEqual(['done', 'open'])
})

test('a tab without files leaves those that another tab or an earlier start has fetched', async () => {
  const { done, downloads, openTab } = await fieldService()
  const without = openTab([WITHOUT_FILES])
  await settle(without)
  const withFiles = openTab(['jobs/*'])
  await settle(withFiles)
  await settle(without)
  await Promise.all([without.close(), withFiles.close()])
  const later = openTab([WITHOUT_FILES])
  await settle(later)
  expect(await hashOfBlob(await later.files.get('jobs/done', done))).toBe(done.$file)
  expect(downloads.sort()).toEqual(['done', 'open'])
})

test('two tabs with files fetch each file once, and both count it', async () => {
  const { node, downloads, openTab } = await fieldService()
  const tabs = [openTab(['jobs/*']), openTab(['jobs/*'])]
  for (const tab of tabs) await settle(tab)
  await stored(node, 'jobs/next', BYTES)
  for (const tab of tabs) await tab.sync.caughtUp()
  await expect.poll(() => downloads).toContain('next')
  await expect.poll(() => tabs.map((tab) => tab.sync.state.files.missing)).toEqual([0, 0])
  expect(downloads.sort()).toEqual(['done', 'next', 'open'])
})

test('no file counts as missing at a start if no list has files', async () => {
  const node = await stockedNode()
  await stored(node, 'articles/1')
  const browser = browserOn(undefined, { keep: [{ glob: KEPT, files: false }] })
  await browser.stockUp(node.url)
  const { sync } = browser.open()
  const missing = new Set<number>()
  sync.subscribe(({ files }) => missing.add(files.missing))
  await expect.poll(() => sync.state).toMatchObject({ ready: true, complete: true })
  expect([...missing]).toEqual([0])
})

test.each(['false', 0, null, ['photo']])('files: %j is refused', async (files) => {
  const { openTab } = await fieldService()
  const keep = [{ glob: 'jobs/*', files: files as never }]
  const message = /files.*use true or false/
  expect(() => openTab(keep)).toThrow(message)
  await expect(openTab([]).sync.keep('jobs', keep)).rejects.toThrow(message)
})
