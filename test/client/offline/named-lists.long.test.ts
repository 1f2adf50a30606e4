import { expect, test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { browserOn, FEW_BLOCKS, KEPT, stockedNode } from './catalogue.ts'
import { Quota } from './quota.ts'
import { dataOf, lineTo, NOWHERE, tablet } from './tablet.ts'
import { namesIn } from './keep-scene.ts'

test('a list that is kept offline syncs after a reload, until its name gets other lists', async () => {
  const [node, device] = [await runningNode(), tablet()]
  for (const path of ['dock/1', 'pier/1']) await node.state.set(path, 1)
  let client = await device.start()
  await client.sync.keep('mine', ['dock/*'])
  expect(client.sync.state.kept).toEqual({ mine: { complete: false } })
  client = await device.visit(node)
  await Promise.all([client.sync.keep('mine', ['pier/*']), client.sync.caughtUp()])
  expect(client.sync.state).toMatchObject({ complete: true, kept: { mine: { complete: true } } })
  for (const path of ['dock/1', 'pier/1']) await node.state.set(path, 2)
  await client.sync.caughtUp()
  client = await device.start()
  expect([dataOf(await client.list('dock/*')), dataOf(await client.list('pier/*'))]).toEqual([
    { 1: 1 },
    { 1: 2 },
  ])
})

test.each(['n', 'n:desc'])('a list that was read by %s can be kept offline', async (orderBy) => {
  const [line, device] = [await lineTo(await runningNode()), tablet()]
  let client = await device.start(line)
  await client.list('dock/*', { orderBy })
  line.cut()
  await client.sync.keep('dock', ['dock/*'])
  expect(client.sync.state.kept).toEqual({ dock: { complete: true } })
  client = await device.start()
  await expect.poll(() => client.sync.state.kept).toEqual({ dock: { complete: true } })
})

test('a watch goes on after another tab has released its list', async () => {
  const [node, browser] = [await runningNode(), browserOn(undefined, { keep: [] })]
  const [first, second] = [browser.open(node.url), browser.open(node.url)]
  await first.sync.keep('dock', ['dock/*'])
  await expect.poll(() => second.sync.state.kept).toEqual({ dock: { complete: true } })
  const watch = second.watch('dock/*')
  await expect.poll(() => watch.live).toBe(true)
  await first.sync.release('dock')
  await first.close()
  await expect.poll(() => namesIn(second)).toEqual([])
  await node.state.set('dock/1', 1)
  await expect.poll(() => [dataOf(watch.value), watch.live]).toEqual([{ 1: 1 }, true])
})

test('an invalid list is refused, and changes nothing', async () => {
  const client = await tablet({ keep: [{ glob: 'a/*', index: ['a'] }] }).start()
  const refusal = { code: 'SKERRY_CLIENT_OPTION_INVALID' }
  await client.sync.keep('dock', ['dock/*'])
  for (const lists of [
    undefined,
    'pier/*',
    ['pier/**'],
    ['../*'],
    [{ glob: 'pier/*', where: { n: { less: 1 } } }],
    [{ glob: 'pier/*', index: 'due' }],
    [{ glob: 'pier/*', index: ['due:asc'] }],
    [{ glob: 'pier/*', index: 'a b c d e f g h'.split(' ') }],
    Array.from({ length: 100 }, (_, n) => `${n}/*`),
  ])
    await expect(client.sync.keep('pier', lists as never)).rejects.toMatchObject(refusal)
  await expect(client.sync.release(undefined as never)).rejects.toMatchObject(refusal)
  await expect(connected(NOWHERE).sync.keep('pier', ['pier/*'])).rejects.toMatchObject(refusal)
  expect(namesIn(client)).toEqual(['dock'])
})

test('a declared index serves the first reload, also for a narrower glob and several sort fields', async () => {
  const [node, browser] = [await stockedNode(), browserOn(undefined, { keep: [] })]
  await node.state.set('other/1', { name: 'a' })
  const first = browser.open(node.url)
  await first.sync.keep('all', [{ glob: '*/*', index: ['name', 'code'] }])
  await first.sync.caughtUp()
  expect(await browser.indexed()).toEqual(['name', 'code'])
  await first.close()
  const { tab, blocks } = browser.observed()
  const options = { orderBy: 'name:asc,code:desc', limit: 3 }
  const page = tab.list(KEPT, options)
  expect((await page).map(({ index }) => index)).toEqual(['400', '0', '343'])
  expect(blocks.count).toBeLessThan(FEW_BLOCKS)
  await tab.sync.release('all')
  expect(namesIn(tab)).toEqual([])
})

test('the indexes of queries displace no declared one', async () => {
  const [node, browser] = [await stockedNode(), browserOn()]
  const tab = browser.open(node.url)
  await tab.sync.keep('all', [{ glob: KEPT, index: ['code'] }])
  await tab.sync.caughtUp()
  for (const orderBy of 'abcdefgh') await tab.list(KEPT, { orderBy, limit: 1 })
  await tab.sync.caughtUp()
  expect((await browser.indexed()).join(' ')).toBe('code b c d e f g h')
})

test.for([
  [{ orderBy: 'n' }, ['1', '2']],
  [{ orderBy: 'n:desc' }, ['2', '1']],
  [{ where: { 'tags:keys': { has: 'urgent' } } }, ['2']],
  [{ search: { text: 'paint', fields: ['title'] } }, ['1']],
] as const)('after an offline reload, a list by %j is complete', async ([options, indexes]) => {
  const node = await runningNode()
  await node.state.set('jobs/1', { n: 1, title: 'Paint', tags: { urgent: false } })
  await node.state.set('jobs/2', { n: 2, title: 'Mend', tags: { urgent: true } })
  const device = tablet()
  const online = await device.start(await lineTo(node))
  await online.list('jobs/*', options)
  await online.close()
  const list = await (await device.start()).list('jobs/*', options)
  expect(list.map(({ index }) => index)).toEqual(indexes)
  expect(list.complete).toBe(true)
})

test('a synced list can have a condition on the keys of an object', async () => {
  const node = await runningNode()
  await node.state.set('jobs/1', { tags: { urgent: true, wet: true } })
  await node.state.set('jobs/2', { tags: { urgent: true } })
  await node.state.set('jobs/3', { tags: { wet: true } })
  const browser = browserOn(undefined, { keep: [] })
  const where = { 'tags:keys': { has: 'urgent' } }
  const first = browser.open(node.url)
  await first.sync.keep('urgent', [{ glob: 'jobs/*', where }])
  await first.sync.caughtUp()
  await node.state.patch('jobs/2', { tags: { urgent: false } })
  await node.state.patch('jobs/3', { tags: { urgent: true } })
  await first.sync.caughtUp()
  await first.close()
  const list = await browser.open(NOWHERE).list('jobs/*', { where, orderBy: '$path' })
  expect(list.map(({ index }) => index)).toEqual(['1', '3'])
  expect(list.complete).toBe(true)
})

test('a watch is unavailable only while neither the device nor a node has its list', async () => {
  const [node, device] = [await runningNode(), tablet()]
  const line = await lineTo(node)
  await (await device.start(line)).list('dock/*')
  line.cut()
  const client = await device.start(line)
  const [known, unknown] = [client.watch('dock/*'), client.watch('pier/*')]
  const seen = [known.unavailable, unknown.unavailable]
  known.listen(() => seen.push(known.unavailable))
  await expect.poll(() => unknown.unavailable).toBe(true)
  line.heal()
  await expect.poll(() => [unknown.value, unknown.unavailable]).toEqual([[], false])
  expect(seen).not.toContain(true)
})

test('a full device saves the entries of a new list that it had only in memory', async () => {
  const [node, device] = [await runningNode(), tablet({ storage: new Quota(20_000).storage })]
  for (const path of ['dock/1', 'pier/1']) await node.state.set(path, 1)
  await node.state.set('large', ''.padEnd(30_000))
  const client = await device.start(node)
  await client.sync.keep('dock', ['dock/*'])
  await client.sync.caughtUp()
  await client.get('large')
  await client.list('pier/*')
  await client.sync.caughtUp()
  expect(client.sync.state.noRoomFor).toEqual(['entries'])
  await client.sync.keep('pier', ['pier/*'])
  await client.sync.caughtUp()
  expect(dataOf(await (await device.start()).list('pier/*'))).toEqual({ 1: 1 })
})
