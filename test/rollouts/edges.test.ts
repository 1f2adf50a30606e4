import { expect, test } from 'vitest'
import { Rollouts } from '../../src/features/rollouts/rollouts.ts'
import { disk, remove } from '../sync/absence.ts'
import { Loop, loopNode, put } from '../sync/loop.ts'

async function nodeOf(...options: Parameters<typeof loopNode>) {
  const node = await loopNode(...options)
  return { ...node, rollouts: node.sync.use(new Rollouts(node.sync)) }
}

async function fleet() {
  const loop = new Loop()
  const office = await nodeOf(loop, 'office', { engine: disk() })
  const shop = await nodeOf(loop, 'shop', { engine: disk(), leader: 'office' })
  await put(office, 's', { version: 'v1' })
  await loop.settled()
  const { rollouts } = office
  const report = async (path: string, applied: object = {}) => {
    await loop.settled()
    await shop.rollouts.report(path, applied)
    await loop.settled()
  }
  const shown = async () => (await rollouts.of('s')).nodes.find(({ node }) => node === 'shop')
  return { loop, office, shop, rollouts, report, shown }
}

test('a repeated report keeps its time and its use, and a refusal takes it back', async () => {
  const { shop, report, shown } = await fleet()
  await report('s', { inUse: true })
  const first = await shown()
  shop.env.advance(1000)
  await report('s')
  expect([first?.state, await shown()]).toEqual(['in use', first])
  await report('s', { error: 'broken\nbadly' })
  expect(await shown()).toMatchObject({
    state: 'refused',
    version: undefined,
    error: 'broken badly',
  })
})

test.each([7, { version: {} }, { inUse: 1 }])('%j is no report', async (applied) => {
  const { report } = await fleet()
  await expect(report('s', applied as object)).rejects.toMatchObject({
    code: 'SKERRY_REQUEST_INVALID',
  })
})

test('a node reports on at most 100 entries, and deleted ones make room', async () => {
  const { office, rollouts } = await fleet()
  for (let n = 0; n < 100; n++) await put(office, `${n}`, 1).then(() => rollouts.report(`${n}`, {}))
  await expect(rollouts.report('s', {})).rejects.toThrow(/at most 100/)
  await remove(office, '7')
  expect(await rollouts.lastKnown()).toHaveLength(99)
  await rollouts.report('s', {})
})

test('a setting counts as received at the node that wrote it, and a label is text or a number', async () => {
  const { loop, shop, rollouts, shown } = await fleet()
  await put(shop, 's', { version: null })
  await loop.settled()
  expect([(await shown())?.state, (await rollouts.of('s')).version]).toEqual([
    'received',
    expect.stringMatching(/^\d+$/),
  ])
})

test('a forgotten node leaves the rollout, and its reports leave the disk at the next start', async () => {
  const { loop, office, shop, rollouts, report, shown } = await fleet()
  await rollouts.report('s', {}).then(() => report('s'))
  await shop.sync.stop()
  await loop.settled()
  await office.sync.forget('shop')
  expect(await shown()).toBeUndefined()
  await office.sync.stop()
  const again = await nodeOf(loop, 'office', { engine: office.engine })
  expect((await again.rollouts.of('s')).nodes).toMatchObject([{ node: 'office', state: 'applied' }])
  expect(await again.store.notes('applied/')).toHaveLength(1)
})

test.each([
  ['s', { version: 'v2' }, 'passed'],
  ['s', undefined, 'taken back'],
  ['s@shop', 'other', 'taken back'],
])('a trial during which %s becomes %j has %s', async (path, data, state) => {
  const { office, rollouts, report } = await fleet()
  await put(office, 'other', 1)
  await rollouts.beginTrial('s', '{"version":"v2"}', ['shop'])
  await report('s@shop', { version: 'older' })
  expect(await rollouts.lastKnown()).toEqual([])
  await (data === undefined ? remove(office, path) : put(office, path, data))
  await report('other')
  expect([(await rollouts.of('s')).trial?.state, await office.store.read('s@shop')]).toEqual([
    state,
    undefined,
  ])
})
