import { expect, test } from 'vitest'
import type { Client } from '../../src/client.ts'
import type { Server } from '../../src/index.ts'
import { copyDevice, startIn, tokenOf, unpack } from './c1dcbf44/setup.ts'
import { expectStoredFile } from './devices.ts'
import { dataAt, fileIn } from './stored.ts'

// Opens a ledger of 0.9.0 whose oldest rows have folded, and a device with stored indexes.

const COFFEE = 'stock/coffee'
const TILL = { offline: 'kiosk', keep: ['stock/*'] }

const startKiosk = (folder: string) =>
  startIn(folder, { id: 'kiosk', index: { 'articles/*': ['barcode'] } })

async function repeatSale({ url }: Server, key: string): Promise<void> {
  const headers = {
    authorization: `Bearer ${tokenOf('operator')}`,
    'content-type': 'application/add+json',
    'idempotency-key': key,
  }
  const body = '{"left":-1,"cash":0.1}'
  expect((await fetch(`${url}/${COFFEE}`, { method: 'PATCH', headers, body })).status).toBe(200)
}

/** Resolves to the number of the articles that are found by each barcode. */
function scan(client: Client, ...barcodes: string[]): Promise<string[]> {
  const find = async (barcode: string) =>
    (await client.list('articles/*', { where: { barcode } })).map(({ index }) => index).join()
  return Promise.all(barcodes.map(find))
}

const firstBarcode = (n: number) => String(4_000_000 + n * 7)

test('a retry of a sale changes nothing, also if its row has folded', async () => {
  const node = await startKiosk(await unpack('kiosk'))
  expect(await dataAt(node, COFFEE)).toEqual({ left: 93_498, cash: 650.2 })
  for (const key of ['early', 'late']) await repeatSale(node, key)
  expect(await dataAt(node, COFFEE)).toEqual({ left: 93_498, cash: 650.2 })
})

test('an unsent stocktake among the folded rows is exact, and so are the sales around it', async () => {
  const folder = await unpack('kiosk')
  const node = await startKiosk(folder)
  const deliver = async (user: string) => {
    const till = await copyDevice(folder, user, TILL)(node)
    await till.sync.caughtUp()
    expect(await till.close()).toBe(0)
    return dataAt(node, COFFEE)
  }
  expect(await deliver('ada')).toEqual({ left: 43_999, cash: 650.2 })
  for (const user of ['bob', 'bob', 'ada'])
    expect(await deliver(user), user).toEqual({ left: 43_979, cash: 652.9 })
  expect(node.status().inDoubt).toEqual([])
})

test('a device answers by its stored indexes, before and after a sync', async () => {
  const folder = await unpack('kiosk')
  const open = copyDevice(folder, 'cy', { offline: 'kiosk' })
  const offline = await open()
  // These queries start while the entries are still loading.
  expect(await scan(offline, '999', '888', ...[1, 2, 3, 4, 5, 6, 7].map(firstBarcode))).toEqual([
    '2',
    '5',
    '1',
    '',
    '',
    '',
    '',
    '6',
    '7',
  ])
  const first = await offline.list('articles/*', { orderBy: 'name', limit: 4 })
  expect(first.map(({ index }) => index)).toEqual(['1', '2', '5', '6'])
  const stored = await offline.list('articles/*')
  expect([stored.length, stored.complete]).toEqual([1499, true])
  await offline.close()

  const node = await startKiosk(folder)
  const online = await open(node)
  await online.sync.caughtUp()
  await online.close()
  expect(await dataAt(node, 'articles/5')).toMatchObject({ barcode: '888' })
  const reloaded = await open()
  expect(await scan(reloaded, '777', firstBarcode(6), firstBarcode(7))).toEqual(['6', '', ''])
  const synced = await reloaded.list('articles/*')
  expect([synced.length, synced.complete]).toEqual([1498, true])
})

test('a list that is kept without files fetches a photo only when it is asked for', async () => {
  const folder = await unpack('kiosk')
  const node = await startKiosk(folder)
  const open = copyDevice(folder, 'cy', { offline: 'kiosk' })
  const synced = await open(node)
  await synced.sync.caughtUp()
  expect(synced.sync.state.files.missing).toBe(0)
  await synced.close()

  const offline = await open()
  const photo = fileIn((await offline.get('articles/1'))?.data)
  await expect(offline.files.get('articles/1', photo)).rejects.toMatchObject({
    code: 'SKERRY_OFFLINE',
  })
  await offline.close()
  await expectStoredFile(await open(node), 'articles/1')
})
