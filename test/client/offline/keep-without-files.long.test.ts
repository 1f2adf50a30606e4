import { expect, test } from 'vitest'
import { hashOfBlob, stored } from '../../features/files/scene.ts'
import { browserOn, KEPT, stockedNode } from './catalogue.ts'
import { NOWHERE } from './tablet.ts'
import { WITHOUT_FILES, BYTES, fieldService, settle } from './keep-without-files-scene.ts'

const OFFLINE = { code: 'SKERRY_OFFLINE' }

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
