import { expect, onTestFinished, test, vi } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { releasedBuild } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { scene } from '../../state/scene.ts'
import { connected, untilOnline } from '../connected.ts'
import { lineTo, tablet } from '../offline/tablet.ts'

const BY_MONTH = { groupBy: 'month', sum: ['cents', 'margin'] }
const totalOf = (count: number, cents: number) => ({ count, sums: { cents, margin: count } })

async function withSales(node: Server, count = 3): Promise<Server> {
  const sales = Array.from({ length: count }, (_, at) => ({
    op: 'set' as const,
    path: `sales/${at}`,
    data: { month: at % 200, cents: 100, margin: 1 },
  }))
  await node.state.batch(sales)
  return node
}

test('each interface sums several fields', async () => {
  const { url, state } = await withSales(await runningNode(), 2)
  const groups = [0, 1].map((value) => ({ value, ...totalOf(1, 100) }))
  const expected = { ...totalOf(2, 200), groups, source: 'scan' }
  expect(await state.count('sales/*', BY_MONTH)).toStrictEqual(expected)
  expect(await connected(url).count('sales/*', BY_MONTH)).toStrictEqual(expected)
  const answer = await fetch(`${url}/sales/*?groupBy=month&sum=cents&sum=margin`)
  expect(await answer.json()).toStrictEqual(expected)
  const flags = ['--url', url, '--sum', 'margin', '--sum', 'cents']
  expect((await run(['count', 'sales/*', ...flags])).stdout).toBe('2\t2\t200\n')
  const { hints } = await state.count('sales/*', { sum: ['cents', 'magrin'] })
  expect(hints).toEqual([expect.stringContaining("'magrin' is in none")])
  for (const sum of [[], [...'abcdefghi'], ['a:b']])
    await expect(state.count('sales/*', { sum })).rejects.toThrow('sum')
})

test('a change costs the node one entry, and sends only its groups', async () => {
  const read = vi.fn((_path: string, entry: { data: unknown }) => entry)
  const node = await withSales(await runningNode({ filters: { 'sales/*': { read } } }), 1000)
  const device = tablet()
  const watch = (await device.visit(node)).watchCount('sales/*', BY_MONTH)
  await expect.poll(() => watch.value).toMatchObject(totalOf(1000, 100_000))
  read.mockClear()
  device.line.longest = 0
  await node.state.patch('sales/7', { month: 'other', cents: 1 })
  await expect.poll(() => watch.value).toMatchObject(totalOf(1000, 99_901))
  expect(watch.value!.groups!.at(-1)).toEqual({ value: 'other', ...totalOf(1, 1) })
  const second = connected(node.url).watchCount('sales/*', BY_MONTH)
  await expect.poll(() => second.value).toEqual(watch.value)
  expect(read.mock.calls.length).toBeLessThan(5)
  expect(device.line.longest).toBeLessThan(600)
})

test('a huge amount that comes and goes leaves no trace', async () => {
  const { url, state } = await withSales(await runningNode())
  const watch = connected(url).watchCount('sales/*', { sum: 'cents' })
  await state.set('sales/typo', { cents: 1e30 })
  await expect.poll(() => watch.value?.sum).toBe(1e30)
  await state.delete('sales/typo')
  await expect.poll(() => watch.value).toMatchObject({ count: 3, sum: 300 })
})

test('a device counts a kept list offline, with its pending and refused writes', async () => {
  const schema = { type: 'object', required: ['month'] }
  const node = await withSales(await runningNode({ filters: { 'sales/*': { schema } } }))
  const device = tablet({ keep: ['sales/*'] })
  await device.visit(node)
  const line = await lineTo(node)
  line.cut()
  const client = await device.start(line)
  const watch = client.watchCount('sales/*', BY_MONTH)
  await expect.poll(() => watch.value).toMatchObject({ ...totalOf(3, 300), source: 'device' })
  await client.add('sales/0', { cents: 5 })
  await client.delete('sales/1')
  await client.set('sales/new', { cents: 20, margin: 1 })
  expect(watch.value).toEqual(await client.count('sales/*', BY_MONTH))
  expect(watch.value).toMatchObject(totalOf(3, 225))
  expect(watch.live).toBe(false)
  line.heal()
  await expect.poll(() => watch.value).toMatchObject({ ...totalOf(3, 225), refused: 1 })
  await client.sync.dismiss('sales/new')
  await expect.poll(() => watch.value).toMatchObject(totalOf(2, 205))
  await expect.poll(() => watch.live).toBe(true)
})

test('a device never shows the sum of a part', async () => {
  const node = await withSales(await runningNode())
  const device = tablet()
  await (await device.visit(node)).list('sales/*', { limit: 2 })
  const line = await lineTo(node)
  line.cut()
  const client = await device.start(line)
  const counts: number[] = []
  const watch = client.watchCount('sales/*', {}, ({ count }) => counts.push(count))
  await expect.poll(() => watch.unavailable).toBe(true)
  line.heal()
  await expect.poll(() => watch.value).toEqual({ count: 3, source: 'scan' })
  await client.sync.keep('all', ['sales/*'])
  await expect.poll(() => watch.value).toEqual({ count: 3, source: 'device' })
  await client.sync.release('all')
  await node.state.delete('sales/0')
  await expect.poll(() => watch.value).toEqual({ count: 2, source: 'scan' })
  expect(new Set(counts)).toEqual(new Set([3, 2]))
})

test.each([false, true])(
  "a total leaves with its user's right or with its user, offline: %s",
  async (offline) => {
    const reads = (path: string) => tokenFileOf({ ada: [{ verbs: ['read'], paths: [path] }] })
    const before = await withSales(await runningNode({ tokenFile: await reads('sales/*') }))
    const after = await runningNode({ tokenFile: await reads('notes/*') })
    const line = await lineTo(before)
    let token = 'ada-0123456789abcdef'
    const client = connected([line.url, after.url], { offline, token: () => token })
    const listener = vi.fn()
    const watch = client.watchCount('sales/*', BY_MONTH, listener, () => undefined)
    await expect.poll(() => watch.value?.count).toBe(3)
    line.cut()
    await expect.poll(() => watch.failure?.status).toBe(403)
    expect(watch.value).toBeUndefined()
    token = ''
    await client.refreshUser()
    const zeros = { ...totalOf(0, 0), groups: [], source: 'device' }
    await expect.poll(() => listener.mock.lastCall).toEqual([zeros])
  },
)

test('too many groups end a watched total, and its options are checked', async () => {
  const { url, state } = await withSales(await runningNode())
  const client = connected(url)
  const watch = client.watchCount('sales/*', { groupBy: 'month' })
  await expect.poll(() => watch.value?.count).toBe(3)
  await state.set('sales/wide', { month: Array.from({ length: 10_001 }, (_, at) => at) })
  await expect.poll(() => watch.failure?.code).toBe('SKERRY_WATCH_TOO_LARGE')
  for (const options of [{ limit: 1 }, { sum: 'a:b' }]) {
    const wrong = client.watchCount('sales/*', options)
    await expect.poll(() => wrong.failure?.code).toBe('SKERRY_RANGE_INVALID')
  }
})

test("a node's totals count against its memory for watches", async () => {
  const { values } = await scene({ maxWatchedCharacters: 1000 })
  const watch = values.watchCount('sales/*')
  await values.set('sales/0', 1)
  await expect.poll(() => watch.value?.count).toBe(1)
  for (let id = 1; id < 20; id++) await values.set(`sales/${id}`, 1)
  await expect.poll(() => watch.failure?.code).toBe('SKERRY_WATCH_TOO_LARGE')
})

test('a node of 0.9.0 is too old for a watched total, unless the device keeps the list', async () => {
  const node = await (await releasedBuild('c1dcbf44')).createServer({ port: 0, memory: true })
  onTestFinished(() => node.close())
  await node.listen()
  await withSales(node)
  const client = connected(node.url)
  await untilOnline(client)
  expect(client.watchCount('sales/*').failure?.code).toBe('SKERRY_NODE_TOO_OLD')
  const watch = connected(node.url, { offline: true, keep: ['sales/*'] }).watchCount('sales/*')
  await expect.poll(() => [watch.value?.count, watch.failure]).toEqual([3, undefined])
})
