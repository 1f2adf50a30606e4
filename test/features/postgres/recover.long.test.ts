import { expect, test } from 'vitest'
import { postgresStore } from '../../../src/postgres.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { ALL_IS_WELL, Office, pricesAt } from '../../cli/office.ts'
import { arrives, stored } from '../files/scene.ts'
import { dataOf, serverOn } from './nodes.ts'
import { leaseMs, newName, timeoutMs, withPostgres } from './scene.ts'

const postgres = withPostgres()

test('a leader on PostgreSQL recovers from a restore and from an empty database, for all its servers', async () => {
  const on = (name: string, more = {}) => ({
    data: undefined,
    store: postgresStore(postgres.url, { name, leaseMs, timeoutMs, ...more }),
  })
  const name = newName()
  const office = await Office.open(on(name))
  const shop = await office.shop('shop')
  for (const path of ['prices/lamp', 'prices/stool']) await office.state.set(path, 1)
  await shop.state.set('sales/shop/voided', 1)
  await office.saysSoon(ALL_IS_WELL)
  const [backup, data] = [await office.backup(), scratchDir()]
  await office.state.set('prices/lamp', 2)
  await office.state.delete('prices/stool')
  const photo = await stored(office.server, 'prices/vase')
  await arrives(shop, 'prices/vase', photo)
  await shop.state.delete('sales/shop/voided')
  await shop.state.set('sales/shop/today', 1)
  await office.saysSoon(ALL_IS_WELL)
  const today = await pricesAt(shop)

  const expectRecovered = async (store: string) => {
    await office.saysSoon(/shop keeps \d changes/)
    expect(await office.ask('recover', '--from', 'shop')).toMatchObject({ code: 0 })
    const second = await serverOn(postgres.url, { name: store })
    expect(await pricesAt(second)).toEqual(today)
    await expect.poll(() => dataOf(second, 'sales/*/*')).toEqual({ 'sales/shop/today': 1 })
    await arrives(second, 'prices/vase', photo)
    // This server does not run the links, so it can't ask the shop.
    const revert = ['revert', 'prices/*', '--since', '1h', '--dry-run', '--url', second.url]
    await expect.poll(async () => (await run(revert)).stderr).toContain('at or behind shop')
    await second.close()
  }
  await restoreBackup(backup, data)
  await office.start(data, on(name, { data, replace: true }))
  await expectRecovered(name)
  await office.saysSoon(ALL_IS_WELL)

  const empty = newName()
  await office.start(scratchDir(), on(empty))
  await expectRecovered(empty)
  await office.saysSoon(/started on an empty data directory/)
  await office.ask('recover', '--done')
  await office.saysSoon(ALL_IS_WELL)
})
