import { expect, test, vi } from 'vitest'
import { APP_PATH } from '../../../src/core/rollout.ts'
import { Probes } from '../../../src/features/rollouts/probes.ts'
import { Rollouts } from '../../../src/features/rollouts/rollouts.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { disk, remove } from '../../sync/absence.ts'
import { Loop, loopNode, put } from '../../sync/loop.ts'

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

test.each([7, { version: {} }, { inUse: 1 }])('%j is refused as a report', async (applied) => {
  const { report } = await fleet()
  await expect(report('s', applied as object)).rejects.toMatchObject({
    code: 'SKERRY_REQUEST_INVALID',
  })
})

test('concurrent listings share one that reads the settings one at a time, and a later one is new', async () => {
  const { office, rollouts } = await fleet()
  for (const path of 'abc') await put(office, path, 1).then(() => rollouts.report(path, {}))
  const { store } = office
  const placed = store.placed.bind(store)
  let [reading, most] = [0, 0]
  let later: ReturnType<Rollouts['lastKnown']> | undefined
  const reads = vi.spyOn(store, 'placed').mockImplementation(async (path) => {
    most = Math.max(most, ++reading)
    if (path === 'c') later ??= put(office, 'a', { version: 'v2' }).then(() => rollouts.lastKnown())
    return placed(path).finally(() => reading--)
  })
  await Promise.all(Array.from({ length: 50 }, () => rollouts.lastKnown()))
  expect((await later)![0]).toMatchObject({ path: 'a', version: 'v2' })
  expect([reads.mock.calls.length, most]).toEqual([6, 1])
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

test('a node reports only shared settings to its leader, and none to its followers', async () => {
  const loop = new Loop()
  const office = await nodeOf(loop, 'office')
  const shop = await nodeOf(loop, 'shop', { leader: 'office', keys: ['s', 't'] })
  await put(shop, 'own', 1)
  for (const path of ['s', 't', 'own']) await put(office, path, 1)
  await loop.settled()
  await office.rollouts.report('t', {})
  for (const path of ['s', 'own']) await shop.rollouts.report(path, {})
  await loop.settled()
  const known = async ({ rollouts }: typeof shop) =>
    (await rollouts.lastKnown()).map(({ path, nodes }) =>
      [path, ...nodes.map(({ node }) => node)].join(' '),
    )
  expect(await known(office)).toEqual(['s shop', 't office shop'])
  expect(await known(shop)).toEqual(['own shop', 's shop'])
  await expect(office.rollouts.beginTrial('s', '2', ['shop'])).rejects.toThrow(/shares the path/)
})

test('an app is listed while it is served, beside the settings, and costs no write unchanged', async () => {
  const { loop, shop, rollouts, report } = await fleet()
  const listed = async () =>
    (await loop.settled(), await rollouts.lastKnown()).map(({ path }) => path)
  await shop.rollouts.reportApp('v1')
  await report('s')
  expect(await listed()).toEqual([APP_PATH, 's'])
  const saves = vi.spyOn(shop.store, 'saveNotes')
  await shop.rollouts.reportApp('v1')
  await shop.rollouts.report('s', {})
  expect(saves).not.toHaveBeenCalled()
  await shop.rollouts.reportApp(undefined)
  expect(await listed()).toEqual(['s'])
})

test('a node that is away is shown with the version that it applied last, and since when', async () => {
  const { loop, shop, report, shown } = await fleet()
  await report('s', { version: 'v0' })
  shop.env.advance(1000)
  await report('s', { version: 'v0.1' })
  await report('s', { version: 'v0.2', error: 'too old' })
  await shop.sync.stop()
  await loop.settled()
  expect(await shown()).toEqual({
    ...{ node: 'shop', state: 'received', version: 'v0.1', linked: false },
    sinceMs: Number(shop.env.now() / 1_000_000n),
  })
})

test('a peer is pinged after 20 s of silence: 180 times, then every 30 minutes unless it is urgent', async () => {
  const env = new VirtualEnv()
  const probes = new Probes(env)
  const pings = async (
    times: number,
    { nodeId = 'a', isUrgent = false, ...silence }: Record<string, unknown> = {},
  ) => {
    const wire = { silentMs: 20_000, unansweredMs: 0, probe: vi.fn(), ...silence }
    for (let n = 0; n < times; n++)
      await probes.probe({ wire, peer: { nodeId } } as never, isUrgent === true)
    return wire.probe.mock.calls.length
  }
  expect([await pings(1, { silentMs: 19_999 }), await pings(1, { unansweredMs: 60_000 })]).toEqual([
    0, 0,
  ])
  expect([
    await pings(200),
    await pings(2, { isUrgent: true }),
    await pings(1, { nodeId: 'b' }),
  ]).toEqual([180, 2, 1])
  env.advance(1_800_000)
  expect(await pings(2)).toBe(1)
  env.advance(1000 * 1_800_000)
  expect(await pings(200)).toBe(180)
})

test('a trial that passes does not overwrite a change made in the same moment', async () => {
  const { office, rollouts, report } = await fleet()
  await rollouts.beginTrial('s', '"tried"', ['shop'])
  const write = office.store.write.bind(office.store)
  vi.spyOn(office.store, 'write').mockImplementationOnce(async (...given) => {
    await write([{ path: 's', decide: () => '"newer"' }])
    return write(...given)
  })
  await report('s@shop')
  expect((await office.store.read('s'))?.data).toBe('"newer"')
  expect((await rollouts.of('s')).trial?.state).not.toBe('passed')
})
