import { expect, test } from 'vitest'
import { ALL_IS_WELL, Office, pricesAt } from '../cli/office.ts'
import { releasedBuild } from './builds.ts'

const TODAY = { 'prices/lamp': 2, 'prices/vase': 2 }

/** Takes a backup with `prices/lamp` at 1, and then gives all shops the prices of `TODAY`. */
async function backUpAndGoOn(office: Office): Promise<string> {
  await office.state.set('prices/lamp', 1)
  const backup = await office.backup()
  for (const [path, data] of Object.entries(TODAY)) await office.state.set(path, data)
  await office.saysSoon(ALL_IS_WELL)
  return backup
}

test('after a restore, a shop of 0.3.0 keeps what the office lacks, and a recovery from a new shop settles all', async () => {
  const office = await Office.open()
  const old = await office.shop('old', {}, (await releasedBuild('26987e77')).createServer)
  const current = await office.shop('current')
  await office.saysSoon(/All 3 nodes/)
  await office.restore(await backUpAndGoOn(office))
  await office.saysSoon(/old keeps 1 pulled entry/)
  await office.saysSoon(/current keeps 2 changes/)
  expect(await pricesAt(old)).toEqual({ ...TODAY, 'prices/lamp': 1 })
  expect((await office.ask('recover', '--from', 'old')).stderr).toContain('before 0.4.0; export')
  expect(await office.ask('recover', '--from', 'current')).toMatchObject({ code: 0 })
  await office.saysSoon(ALL_IS_WELL)
  for (const node of [office.server, old, current]) expect(await pricesAt(node)).toEqual(TODAY)
})

test('a new shop keeps its prices beside a restored office of 0.3.0, which recovers them once it is upgraded', async () => {
  const { createServer } = await releasedBuild('26987e77')
  const office = await Office.open({}, createServer)
  const shop = await office.shop('shop')
  await office.saysSoon(/All 2 nodes/)
  const data = await office.restore(await backUpAndGoOn(office), {}, createServer)
  await office.saysSoon(/Upgrade office, then run there: skerry recover --from shop/)
  expect((await office.ask('recover', '--from', 'shop')).stderr).toContain('upgrade it first')
  await office.start(data)
  await office.saysSoon(/Run at office/)
  await office.ask('recover', '--from', 'shop')
  await office.saysSoon(ALL_IS_WELL)
  for (const node of [office.server, shop]) expect(await pricesAt(node)).toEqual(TODAY)
})

test('revert and undo find the gap that a restore under 0.3.0 has left in the history', async () => {
  const { createServer } = await releasedBuild('26987e77')
  const office = await Office.open({ history: { 'prices/*': 20 } }, createServer)
  const ago = (minutes: bigint) => office.server.store.time() - minutes * 60_000_000_000n
  const old = { created: ago(180n), updated: 0n, origin: 'office', data: '{"cents":1}' }
  const [lamp, rug] = [
    { ...old, path: 'prices/lamp' },
    { ...old, path: 'prices/rug' },
  ]
  await office.server.store.merge([lamp, rug], { peer: '' })
  const data = await office.restore(await office.backup(), {}, createServer)
  // An import brings back the last of the writes since the backup.
  await office.server.store.merge([{ ...lamp, updated: ago(1n), data: '{"cents":99}' }], {
    peer: '',
  })
  await office.state.set(rug.path, { cents: 99 })

  await office.start(data)
  const [current] = (await office.state.history(lamp.path)).versions
  await expect(office.state.undo(lamp.path, current!.version)).rejects.toThrow('in a restore')
  const { code, stdout } = await office.ask('revert', 'prices/*', '--since', '1h', '--json')
  const paths = [{ caveats: ['history-gap'] }, { caveats: [] }]
  expect([code, JSON.parse(stdout)]).toMatchObject([1, { paths }])
})

test('a restored node undoes a write that a device has delivered late to 0.3.0', async () => {
  const { createServer } = await releasedBuild('26987e77')
  const office = await Office.open({ history: { 'prices/*': 20 } }, createServer)
  const [path, { store }] = ['prices/lamp', office.server]
  const old = { path, created: store.time() - 120_000_000_000n, updated: 0n }
  await store.merge([{ ...old, origin: 'office', data: '1' }], { peer: '' })
  const late = { updated: old.created + 1n, origin: 'client.1', via: 'office', data: '99' }
  await store.merge([{ ...old, ...late }], { peer: '' })

  await office.restore(await office.backup())
  const [current] = (await office.state.history(path)).versions
  await office.state.undo(path, current!.version)
  expect(await pricesAt(office.server)).toEqual({ [path]: 1 })
})
