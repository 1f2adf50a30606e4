import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { outcome, stored } from '../features/files/scene.ts'
import { scratchDir } from './command.ts'
import { ALL_IS_WELL, Office } from './office.ts'

const SALES = 'sales/shop/*'

/** A shop has evicted two sales, the first with a file. The office has backups from before and after them. */
async function afterEviction() {
  const office = await Office.open()
  const data = scratchDir()
  const shop = await office.shop('shop', { data, fileTtlMs: 1000, evict: { [SALES]: '1s' } })
  await office.saysSoon(ALL_IS_WELL)
  const older = await office.backup()
  const photo = await stored(shop, 'sales/shop/1')
  await shop.state.set('sales/shop/2', 2)
  await expect.poll(() => shop.state.keys(SALES)).toEqual([])
  const files = async () => (await readdir(join(data, 'files'), { recursive: true })).join()
  await expect.poll(files).not.toContain(photo.$file)
  return { office, shop, data, photo, older, newer: await office.backup() }
}

test('recover --done is refused until the evicted entries and their files are back', async () => {
  const { office, older } = await afterEviction()
  const [sales, file] = [join(scratchDir(), 'sales.ndjson'), join(scratchDir(), 'photo')]
  await office.ask('export', sales)
  await office.ask('file', 'get', 'sales/shop/1', file)
  await office.restore(older)
  await office.saysSoon(/lacks entries that shop has evicted/)
  const done = () => office.ask('recover', '--done')
  expect((await done()).stderr).toMatch(
    /that this node still lacks, such as 'sales.shop.2'.*--accept-loss/,
  )
  await office.ask('import', sales)
  expect((await done()).stderr).toContain("files this node still lacks, such as 'sales/shop/1'")
  await office.ask('file', 'put', file, '--path', 'sales/shop/1')
  expect((await done()).stdout).toContain('The data is accepted')
  await office.saysSoon(ALL_IS_WELL)
})

test('the remedy for lacks-evicted brings back the files, and keeps the writes since the restore', async () => {
  const { office, shop, photo, older, newer } = await afterEviction()
  await office.restore(older)
  await office.saysSoon(/Export all entries here, start this node on that data, and import/)
  await office.state.set('notes/1', 1)
  const late = await stored(shop, 'sales/shop/3')
  // The export would not bring its file back, so the shop must keep it.
  await office.saysSoon(/keeps 1 old entry/)
  const all = join(scratchDir(), 'all.ndjson')
  await office.ask('export', all)
  await office.restore(newer)
  await office.ask('import', all, '--skip-deleted')
  await office.ask('recover', '--done')
  await office.saysSoon(ALL_IS_WELL)
  expect(await office.state.keys(SALES)).toHaveLength(3)
  expect(await office.state.keys('notes/*')).toHaveLength(1)
  expect(await outcome(office.server, 'sales/shop/1', photo)).toBe('whole')
  expect(await outcome(office.server, 'sales/shop/3', late)).toBe('whole')
})

test('recover --done is refused after an import of one glob of two, and says what it can not check', async () => {
  const office = await Office.open()
  const globs = ['refunds/shop/*', SALES]
  const shop = await office.shop('shop', {
    keys: globs.map((path) => ({ path, direction: 'push' })),
    evict: Object.fromEntries(globs.map((glob) => [glob, '1s'])),
  })
  await office.saysSoon(ALL_IS_WELL)
  const older = await office.backup()
  for (const glob of globs) await shop.state.set(glob.replace('*', '1'), 1)
  for (const glob of globs) await expect.poll(() => shop.state.keys(glob)).toEqual([])
  const [sales, all] = [join(scratchDir(), 'sales.ndjson'), join(scratchDir(), 'all.ndjson')]
  await office.ask('export', sales, '--key', SALES)
  await office.ask('export', all)
  const data = await office.restore(older)
  await office.saysSoon(/lacks entries that shop has evicted/)
  await shop.close()
  await office.start(data)

  await office.ask('import', sales)
  expect((await office.ask('recover', '--done')).stderr).toContain("such as 'refunds/shop/1'")
  await office.ask('import', all)
  const { code, stderr } = await office.ask('recover', '--done')
  expect([code, stderr]).toEqual([0, expect.stringMatching(/evicted by shop.*can't be checked/)])
})

test.each(['a partial import', 'a new machine for the shop'])(
  'a restore to before evicted entries is reported once, also after %s',
  async (event) => {
    const office = await Office.open()
    const settings = { data: scratchDir(), evict: { [SALES]: '1s' } }
    const shop = await office.shop('shop', settings)
    await office.saysSoon(ALL_IS_WELL)
    const older = await office.backup()
    for (let i = 0; i < 10; i++) await shop.state.set(`sales/shop/${i}`, i)
    await expect.poll(() => shop.state.keys(SALES)).toEqual([])
    await shop.close()
    const part = join(scratchDir(), 'part.ndjson')
    await office.state.delete('sales/shop/0')
    await office.ask('export', part)
    const data = await office.restore(older)
    if (event === 'a partial import') await office.ask('import', part)
    else settings.data = scratchDir()

    await office.shop('shop', settings)
    await office.saysSoon(/may lack entries of sales.shop.\* that shop has evicted/)
    expect((await office.ask('recover', '--done')).stderr).toContain("can't be checked")
    await office.start(data)
    await office.saysSoon(ALL_IS_WELL)
  },
)

test('a restore to after the evicted entries reports nothing', async () => {
  const { office, newer } = await afterEviction()
  await office.restore(newer)
  await office.saysSoon(ALL_IS_WELL)
})
