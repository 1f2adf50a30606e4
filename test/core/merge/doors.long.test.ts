import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { after, cutOff, inStep, LAMP } from './fleet.ts'
import { PATH } from './shop.ts'

async function stocked(options?: ServerOptions) {
  const node = await runningNode(options)
  await node.state.set(PATH, { left: 10 })
  return node
}

async function sell({ url }: Server, key: string, left = -1): Promise<number> {
  const headers = { 'content-type': 'application/add+json', 'idempotency-key': key }
  return (await fetch(`${url}/${PATH}`, { method: 'PATCH', headers, body: `{"left":${left}}` }))
    .status
}

test('additions under one key count once, also at nodes that are apart and in a batch', async () => {
  const office = await runningNode()
  const { north, south, cutter } = await cutOff(office)
  for (const node of [north, north, south]) expect(await sell(node, 'one')).toBe(200)
  expect([await sell(north, '"one"', -2), await sell(north, 'two')]).toEqual([422, 200])
  const body = JSON.stringify(Array(2).fill({ op: 'add', path: PATH, data: { left: -10 } }))
  for (const { url } of [north, north, office])
    await fetch(`${url}/_skerry/batch`, {
      method: 'POST',
      headers: { 'idempotency-key': 'b' },
      body,
    })
  cutter.mend()
  await inStep([office, north, south], { ...LAMP, left: -21 })
})

test('a repeated sale is booked once, whether it is set or pushed', async () => {
  const { url, state } = await stocked()
  const answers: number[] = []
  for (const op of ['push', 'push', 'set', 'set']) {
    const body = JSON.stringify([
      { op, path: op === 'push' ? 'sales/*' : 'sales/7', data: 1 },
      { op: 'add', path: PATH, data: { left: -1 } },
    ])
    const headers = { 'idempotency-key': op }
    answers.push((await fetch(`${url}/_skerry/batch`, { method: 'POST', headers, body })).status)
  }
  expect(answers).toEqual([200, 200, 200, 200])
  expect(await state.list('sales/*')).toHaveLength(2)
  expect((await state.get(PATH))?.data).toEqual({ left: 8 })
})

test('a pushed sale that is repeated at a node that is apart is booked once', async () => {
  const office = await runningNode()
  const { north, south, cutter } = await cutOff(office)
  const body = JSON.stringify([
    { op: 'push', path: 'sales/*', data: 1 },
    { op: 'push', path: 'sales/*', data: 1 },
    { op: 'add', path: PATH, data: { left: -2 } },
  ])
  const book = ({ url }: Server, key: string) =>
    fetch(`${url}/_skerry/batch`, { method: 'POST', headers: { 'idempotency-key': key }, body })
  for (const node of [north, south]) for (const key of ['both', node.url]) await book(node, key)
  cutter.mend()
  await inStep([office, north, south], { ...LAMP, left: -5 })
  // A repair may bring the counter before the sales.
  const sales = async ({ state }: Server) => (await state.list('sales/*')).map(({ path }) => path)
  await expect
    .poll(async () => {
      const lists = await Promise.all([office, north, south].map(sales))
      return [new Set(lists.flat()).size, ...lists.map(({ length }) => length)]
    })
    .toEqual([6, 6, 6, 6])
})

test('a retry runs no afterWrite, and does not count if a filter has changed the sum', async () => {
  let calls = 0
  const write = (_path: string, data: unknown) => ({ left: Math.floor((data as typeof LAMP).left) })
  const node = await stocked({ filters: { 'stock/*': { write, afterWrite: () => void calls++ } } })
  for (const left of [-1, -1, -0.5, -0.5]) await sell(node, `${left}`, left)
  expect([calls, (await node.state.get(PATH))?.data]).toEqual([3, { left: 8 }])
})

test('a repeat is not called written before the first is durable', async () => {
  const { state } = await stocked()
  const keyed = { idempotencyKey: 'k', refusesRetry: true }
  const add = () =>
    state.text.perform({ op: 'patch', form: 'add', path: PATH, data: '{"left":-1}', ...keyed })
  const [first, second] = [add(), add()]
  await expect(second).rejects.toMatchObject({ status: 500 })
  await first
  await expect(add()).rejects.toMatchObject({ code: 'SKERRY_ALREADY_WRITTEN' })
})

test('an offline set loses in part only to a later patch that changes one of its values', async () => {
  const { state, store } = await stocked()
  let timestamp = store.time()
  await expect.poll(() => store.time()).toBeGreaterThan(timestamp + 3n)
  await state.patch(PATH, { cents: 2 })
  await state.add(PATH, { left: -1, cents: 1 })
  const sets = ['{"left":5}', '{"cents":2}', '{"cents":1}'].map(
    (data) => ({ kind: 'set', path: PATH, data, stamp: ++timestamp }) as const,
  )
  expect(await state.text.deliver('c'.repeat(32), sets)).toEqual(['written', 'written', 'partly'])
})

test('the command calls a lost answer unknown, and names the key that makes a second run safe', async () => {
  const node = await stocked()
  const line = createServer((near) => {
    const far = connect(Number(new URL(node.url).port), '127.0.0.1')
    near.pipe(far).once('data', () => [near, far].forEach((end) => end.destroy()))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void line.close())
  await once(line, 'listening')
  const add = (url: string, ...flags: string[]) =>
    run(['add', PATH, '{"left":-1}', '--url', url, ...flags])
  const url = `127.0.0.1:${(line.address() as AddressInfo).port}`
  const [, key] = /unknown.*--idempotency-key (\S+),/.exec((await add(url)).stderr)!
  expect((await add(node.url, '--idempotency-key', key!)).code).toBe(0)
  expect((await node.state.get(PATH))?.data).toEqual({ left: 9 })
  line.close()
  expect((await add(url)).stderr).toMatch(/with --url\n$/)
})

test('an import of unchanged records writes nothing', async () => {
  const node = await stocked()
  await node.state.patch(PATH, { id: 'lamp' })
  const file = join(scratchDir(), 'stock.json')
  const changes: number[] = []
  for (const left of [10, 11]) {
    const { seq } = node.store
    writeFileSync(file, JSON.stringify([{ id: 'lamp', left }]))
    expect(
      await run(['import', file, '--into', 'stock/*', '--yes', '--url', node.url]),
    ).toMatchObject({
      code: 0,
    })
    changes.push(node.store.seq - seq)
  }
  expect(changes).toEqual([0, 1])
})

test('history lists additions, but none to a field that a filter hides', async () => {
  const read = (_path: string, entry: { data: unknown }) => ({
    data: { ...(entry.data as object), cash: 0 },
  })
  const node = await stocked({ id: 'shop', filters: { 'stock/*': { read } } })
  await node.state.add(PATH, { left: -2, cash: 24 })
  await node.state.add(PATH, { sizes: { m: 0.5 } })
  expect(await (await fetch(`${node.url}/_skerry/history/${PATH}`)).json()).toMatchObject({
    additions: [
      { name: 'sizes.m', amount: 0.5, origin: 'shop' },
      { name: 'left', amount: -2 },
    ],
  })
  expect((await run(['history', PATH, '--url', node.url])).stdout).toMatch(
    /^-2 +"left" +\S+Z +shop$/m,
  )
})

test.each(['patch', 'set'] as const)(
  'unique values are those after the merge of a late %s',
  async (kind) => {
    const { state } = await runningNode({ unique: { 'stock/*': ['code'] } })
    await state.set(PATH, { code: 'A' })
    let timestamp = (await state.set('stock/vase', { code: 'B' })).created
    await expect
      .poll(async () => (await state.patch(PATH, { code: 'A' })).updated > timestamp + 10n)
      .toBe(true)
    const write = (path: string, code: string) => ({
      kind,
      path,
      data: `{"code":"${code}","n":1}`,
      stamp: ++timestamp,
    })
    const move = [
      write(PATH, 'C'),
      { ...write('stock/tea', 'D'), kind: 'set' as const },
      write('stock/vase', 'A'),
    ]
    const results = await state.text.deliver('c'.repeat(32), [
      move,
      write(PATH, 'B'),
      write('stock/vase', 'D'),
    ])
    expect(results).toMatchObject([{ code: 'SKERRY_VALUE_TAKEN' }, 'partly', 'written'])
    expect((await state.get(PATH))?.data).toEqual({ code: 'A', n: 1 })
  },
)

test('a delete keeps the name of its author when a later patch loses to it', async () => {
  const history = { '**': 5 }
  const office = await runningNode({ id: 'office', history })
  const { north, cutter } = await cutOff(office, { history })
  const by = (name: string) => ({ name, authenticated: true, may: () => true })
  await office.state.text.perform({ op: 'delete', path: PATH, by: by('boss') })
  await after({ updated: office.store.time() + 1_000_000n }, north)
  await north.state.text.perform({ op: 'patch', path: PATH, data: '{"cents":1}', by: by('ada') })
  cutter.mend()
  for (const { state, store } of [office, north]) {
    const current = async () => (await store.history(PATH, { limit: 1 })).current
    await expect.poll(current).toMatchObject({ data: null, by: 'boss', members: {} })
    const { versions } = await state.text.history(PATH)
    expect(versions[0]).toMatchObject({ writer: 'office', entry: { by: 'boss' } })
  }
})
