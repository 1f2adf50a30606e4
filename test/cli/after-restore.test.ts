import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { pack, unpack } from '../../src/core/codec.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'
import { ALL_IS_WELL, Office, pricesAt } from './office.ts'

const SALES = 'sales/shop/*'

/** The office is restored to before the rug, which only the stopped shop has. */
async function restoredWithoutRug() {
  const [office, shopData] = [await Office.open(), scratchDir()]
  const shop = await office.shop('shop', { data: shopData })
  await office.state.set('prices/lamp', { cents: 1 })
  await office.saysSoon(ALL_IS_WELL)
  const backup = await office.backup()
  await office.state.set('prices/rug', { cents: 2 })
  await office.saysSoon(ALL_IS_WELL)
  await shop.close()
  const update = async (id: string, ...flags: string[]) => {
    const file = join(scratchDir(), 'names.csv')
    await writeFile(file, `id,name\n${id},New\n`)
    return office.ask('import', file, '--into', 'prices/*', '--update', '--yes', ...flags)
  }
  return { office, shopData, update, data: await office.restore(backup) }
}

test('a restored node reports its peers as away, and --update creates nothing before the recovery', async () => {
  const { office, shopData, update, data } = await restoredWithoutRug()
  await office.start(data)
  const status = await office.ask('status', '--check')
  expect([status.code, status.stdout]).toEqual([
    1,
    expect.stringContaining('shop has been away since office was restored'),
  ])
  const refused = {
    code: 1,
    stderr: expect.stringMatching(/entry at shop.*skerry forget/) as string,
  }
  expect(await update('rug')).toMatchObject(refused)
  expect(await update('lamp')).toMatchObject({ code: 0 })
  expect(await update('rug', '--into', 'notes/*')).toMatchObject({ code: 0 })

  const shop = await office.shop('shop', { data: shopData })
  expect(await update('rug')).toMatchObject(refused)
  await office.saysSoon(/recover --from shop/)
  expect(await update('rug')).toMatchObject(refused)
  await office.ask('recover', '--from', 'shop')
  for (const id of ['rug', 'vase']) expect(await update(id)).toMatchObject({ code: 0 })
  await office.saysSoon(ALL_IS_WELL)
  expect(await pricesAt(shop)).toMatchObject({ 'prices/rug': { cents: 2, name: 'New' } })
  await shop.close()
  await office.start(data)
  expect(await office.ask('status', '--check')).toMatchObject({ code: 0 })
})

test('the refusal names peers only to a monitor, and ends when the peer is forgotten', async () => {
  const { office, update, data } = await restoredWithoutRug()
  const tokenFile = await tokenFileOf({
    clerk: [{ verbs: ['read', 'write'], paths: ['prices/*'] }],
  })
  await office.start(data, { tokenFile })
  const token = 'clerk-0123456789abcdef'
  expect((await update('rug', '--token', token)).stderr).toContain('entry at another node')
  const request = { method: 'POST', headers: { authorization: `Bearer ${token}` }, body: '[]' }
  expect(
    (await fetch(`${office.server.url}/_skerry/compare?creates=notes/1`, request)).status,
  ).toBe(403)
  await office.start(data)
  await office.ask('forget', 'shop')
  expect(await office.ask('status', '--check')).toMatchObject({ code: 0 })
  expect(await update('rug')).toMatchObject({ code: 0 })
})

test.each(['directory', 'backup'])(
  'on a newer %s, an import takes only the writes made meanwhile, unless it has --revive',
  async (source) => {
    const [data, file] = [scratchDir(), join(scratchDir(), 'all.ndjson')]
    const office = await Office.open({ data, keys: ['prices/*'] })
    const purge = async (path: string) => {
      await office.state.delete(path)
      await office.server.store.collect({
        waitFor: [],
        expired: 0n,
        keys: ['prices/*'],
        linked: true,
      })
    }
    const deleted = ['notes/unshared', 'prices/gone']
    for (const path of [...deleted, 'prices/lamp', 'prices/later']) await office.state.set(path, 1)
    const older = await office.backup()
    for (const path of deleted) await purge(path)
    const newer = await office.backup()
    await office.restore(older)
    for (const path of ['notes/meanwhile', 'prices/lamp', 'prices/meanwhile'])
      await office.state.set(path, 2)
    await office.ask('export', file)
    await (source === 'backup' ? office.restore(newer) : office.start(data))
    await purge('prices/later')
    deleted.push('prices/later')

    const unasked = await office.ask('import', file)
    expect([unasked.code, unasked.stderr.match(/(?<=left out\t).*/g)]).toEqual([1, deleted])
    const safe = await office.ask('import', file, '--skip-deleted')
    expect([safe.code, safe.stderr.match(/(?<=left out\t).*/g)]).toEqual([0, deleted])
    expect(await pricesAt(office.server)).toEqual({ 'prices/lamp': 2, 'prices/meanwhile': 2 })
    expect(await office.state.keys('notes/*')).toEqual(['notes/meanwhile'])
    const plain = await office.ask('import', file, '--revive')
    expect([plain.code, plain.stderr.match(/(?<=may be revived\t).*/g)]).toEqual([0, deleted])
    expect(await pricesAt(office.server)).toHaveProperty('prices/gone')
  },
)

test('history --deleted lists the deletes that an export lacks, and fails once some are purged', async () => {
  const office = await Office.open({ history: { 'prices/*': 5 } })
  for (const path of ['notes/1', 'prices/back', 'prices/gone', 'prices/lamp'])
    await office.state.set(path, 1)
  await office.restore(await office.backup())
  for (const key of ['notes/*', 'prices/back', 'prices/gone']) await office.state.delete(key)
  await office.state.set('prices/back', 2)
  const list = () => office.ask('history', '--deleted', '--since', '1h')
  const { code, stdout } = await list()
  expect([code, stdout.match(/^\S+/gm)]).toEqual([0, ['notes/1', 'prices/gone']])
  await office.server.store.collect({ waitFor: [], expired: 0n, keys: ['prices/*'], linked: true })
  expect(await list()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('may be incomplete') as string,
  })
  expect((await office.ask('history', 'notes/1', '--deleted')).stderr).toContain(
    'goes with --since',
  )
})

test('a moved shop names its former leader and goes on evicting, and a real loss is still reported', async () => {
  const [north, south] = [await Office.open({ id: 'north' }), await Office.open({ id: 'south' })]
  const settings = { data: scratchDir(), evict: { [SALES]: '1s' } }
  let shop = await north.shop('shop', settings)
  const evict = async (path: string) => {
    await shop.state.set(path, 1)
    await expect.poll(() => shop.state.keys(SALES)).toEqual([])
  }
  await evict('sales/shop/1')
  // Release 0.4.0 stores no leader with an evicted version.
  for (const { name, value } of await shop.store.notes('evicted/')) {
    const versions = (unpack(value) as string[][]).map((version) => version.slice(0, 2))
    await shop.store.saveNotes([{ name, value: pack(versions) }])
  }
  await shop.close()
  const backup = await south.backup()
  shop = await south.shop('shop', settings)
  await south.saysSoon(
    /evicted while it followed north, up to sales.shop.1. Those entries are only there.*skerry\s+forget\s+north\s+at\s+shop/s,
  )
  await run(['forget', 'north', '--url', shop.url])
  await evict('sales/shop/2')
  expect((await south.ask('status', '--check')).stdout).not.toContain('backup')
  expect(await south.ask('recover', '--done')).toMatchObject({ code: 0 })
  await shop.close()
  shop = await south.shop('shop', settings)
  await south.saysSoon(ALL_IS_WELL)

  await south.restore(backup)
  await south.saysSoon(
    /has evicted, up to sales.shop.2.*--deleted.*--skip-deleted.*followed north/s,
  )
  expect((await south.ask('recover', '--done')).stderr).toContain('--done --accept-loss')
  expect((await south.ask('recover', '--from', 'shop', '--accept-loss')).stderr).toContain(
    'it goes with --done',
  )
  expect((await south.ask('recover', '--done', '--drop')).stderr).toContain('cannot be used with')
  expect(await south.ask('recover', '--done', '--accept-loss')).toMatchObject({ code: 0 })
  await south.saysSoon(ALL_IS_WELL)
  await shop.close()
  await north.shop('shop', settings)
  await north.saysSoon(/evicted while it followed south/)
})
