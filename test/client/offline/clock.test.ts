import { expect, onTestFinished, test, vi } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { system } from '../../../src/client/system.ts'
import { shop } from './clock-scene.ts'

const sale = (n: number) =>
  [
    { op: 'set', path: `sales/${n}`, data: n },
    { op: 'add', path: 'stock', data: { sold: 1 } },
  ] as const

test.each(['answered', 'unanswered'])(
  'after a fast clock is corrected, a device with %s sales delivers each sale once',
  async (before) => {
    const { env, node, status, connect, dataAt } = await shop()
    await node.state.set('stock', { sold: 0 })
    await (await connect(before === 'answered' ? 'works' : 'loses answers')).write(sale(1))
    const cut = await connect('loses answers')
    await cut.write(sale(2))
    await expect.poll(() => dataAt('sales/2')).toBe(2)
    await node.state.delete('sales/2')
    cut.lost()
    await cut.write(sale(3))

    env.aheadNs = 0n
    await connect('loses answers')
    await expect.poll(() => dataAt('sales/3')).toBe(3)
    expect(await (await connect()).write(sale(4))).toMatchObject({ outcome: 'written' })
    expect(await node.state.keys('sales/*')).toEqual(['sales/1', 'sales/3', 'sales/4'])
    expect(await dataAt('stock')).toEqual({ sold: 4 })
    await expect.poll(() => status.state).toMatchObject({ pending: 0, refused: [], overruled: [] })
  },
)

test('after a fast clock is corrected, a device can change the entries written while it was fast', async () => {
  const { env, node, connect, dataAt } = await shop()
  await node.state.set('stop', { status: 'open' })
  const fast = await connect()
  for (const path of ['cart', 'draft']) await fast.write([{ op: 'set', path, data: 1 }])
  env.aheadNs = 0n
  const right = await connect()
  await right.write([{ op: 'patch', path: 'stop', data: { status: 'done' } }])
  for (const data of [2, 3]) await right.write([{ op: 'set', path: 'cart', data }])
  await right.write([{ op: 'delete', path: 'draft' }])
  const all = await Promise.all(['stop', 'cart', 'draft'].map(dataAt))
  expect(all).toEqual([{ status: 'done' }, 3, undefined])
})

test.each([
  ['before', 'set', 'the same'],
  ['before', 'set', 'another'],
  ['before', 'patch', 'another'],
  ['after', 'set', 'another'],
  ['after', 'patch', 'another'],
] as const)(
  'an unanswered stocktake from %s a correction of the clock, resent as a %s to %s node, keeps the sales since',
  async (when, op, where) => {
    const { env, node, status, connect, dataAt } = await shop()
    const other = where === 'another' ? await runningNode({}, env) : node
    await node.state.set('stock', { left: 0 })
    const copy = async () => {
      const entry = (await node.store.read('stock'))!
      if (other !== node) await other.store.merge([entry], { peer: 'first' })
    }
    await copy()
    env.advance(1)
    if (when === 'after') env.aheadNs = 0n
    await (await connect('loses answers')).write([{ op, path: 'stock', data: { left: 10 } }])
    await expect.poll(() => dataAt('stock')).toEqual({ left: 10 })
    await copy()
    env.advance(1)
    await other.state.add('stock', { left: -3 })
    expect(await other.state.get('stock')).toMatchObject({ data: { left: 7 } })

    env.aheadNs = 0n
    await connect('works', other)
    await expect.poll(() => status.state.pending).toBe(0)
    expect(await other.state.get('stock')).toMatchObject({ data: { left: 7 } })
    if (when === 'before') expect(status.state.overruled).toEqual([])
  },
)

test('a counter reset that was queued while the clock was fast keeps the later additions', async () => {
  const { env, node, status, connect, dataAt } = await shop()
  await node.state.set('stock', { left: 0 })
  env.advance(1000)
  const cut = await connect()
  cut.lost()
  await cut.write([{ op: 'set', path: 'stock', data: { left: 10 } }])
  env.advance(30_000)
  await node.state.add('stock', { left: -3 })
  env.aheadNs = 0n
  await connect()
  await expect.poll(() => status.state.pending).toBe(0)
  expect(await dataAt('stock')).toEqual({ left: 7 })
})

test('after a fast clock is corrected, sales that waited offline count, and the status reports the future timestamps', async () => {
  const { env, node, status, connect, dataAt } = await shop()
  await node.state.set('stock', { sold: 0 })
  expect(node.status().fleet[0]!.findings ?? []).toEqual([])
  env.aheadNs = 0n
  const cut = await connect()
  cut.lost()
  await cut.write(sale(1))
  env.advance(600_000)
  await connect()
  await expect.poll(() => status.state.pending).toBe(0)
  expect([await dataAt('stock'), status.state.overruled]).toEqual([{ sold: 1 }, []])
  expect(node.status().fleet[0]!.findings ?? []).toMatchObject([
    { kind: 'clock', says: expect.stringContaining('dates its writes 50 min') as string },
  ])
})

test("a write by a device whose clock is as fast as the node's was replaces that node's future-dated entry", async () => {
  const { env, node, status, connect, dataAt } = await shop()
  const tillMs = Number(env.now() / 1_000_000n)
  const wallClock = vi.spyOn(system, 'nowMs').mockReturnValue(tillMs)
  onTestFinished(() => wallClock.mockRestore())
  await node.state.set('note', 'before')
  const cut = await connect()
  cut.lost()
  wallClock.mockReturnValue(tillMs + 1000)
  await cut.write([{ op: 'set', path: 'note', data: 'till' }])
  env.aheadNs = 0n
  env.advance(600_000)
  wallClock.mockReturnValue(tillMs + 600_000)
  await connect()
  await expect.poll(() => status.state.pending).toBe(0)
  expect(await dataAt('note')).toBe('till')
})
