import { expect, test, vi } from 'vitest'
import { LAST_USER, NO_TOKEN } from '../../../src/client/identity.ts'
import { ReusedError } from '../../../src/client/offline/error.ts'
import type { OfflineHost } from '../../../src/client/offline/host.ts'
import { Eraser } from '../../../src/client/offline/session/erase.ts'
import { selectByToken } from '../../../src/client/offline/session/storage-map.ts'
import { Storages } from '../../../src/client/offline/session/storages.ts'
import { takeOver } from '../../../src/client/offline/session/takeover.ts'
import { system } from '../../../src/client/system.ts'
import { Quota } from './quota.ts'
import { sharedByTabs } from './rotation.ts'

const LISTS = [['mine', []]] as const

function browser() {
  const storage = sharedByTabs(new Quota(Infinity))
  const host = { platform: system, name: 's', storage } as OfflineHost
  const tab = async (key: string, holder?: string) => {
    const storages = new Storages(host, (write) => write())
    const select = () => storages.select({ base: 's', key }, holder)
    const erase = () => new Eraser(host, storages).erase(true, true)
    return { stored: await select(), storages, select, erase }
  }
  return { tab, storage }
}

test('a tab notices a reuse even if the browser has closed its database meanwhile', async () => {
  const { tab, storage } = browser()
  await tab('t1', 'ada')
  const { stored } = await tab('t2')
  await tab('t2', 'ada')
  expect((await tab('t3')).stored.name).toBe(stored.name)
  const closed = new DOMException('closed', 'InvalidStateError')
  vi.spyOn(await storage(stored.name), 'change').mockRejectedValueOnce(closed)
  await expect(stored.lists.update(() => LISTS)).rejects.toBeInstanceOf(ReusedError)
})

test.for([
  ['a token', 't1', 't2'],
  ['a cookie', NO_TOKEN, NO_TOKEN],
] as const)(
  "a tab with %s that has missed its user's erase spares the next user",
  async ([, ada, bob]) => {
    const { tab } = browser()
    const stale = await tab(ada, 'ada')
    await (await tab(ada, 'ada')).erase()
    const { stored } = await tab(bob, 'bob')
    await stored.lists.update(() => LISTS)
    await stale.erase()
    expect([stored.name, await stored.lists.read()]).toEqual([stale.stored.name, LISTS])
  },
)

test('a tab whose token function fails keeps its user when another signs in', async () => {
  const { tab } = browser()
  await tab('t1', 'ada')
  const { stored, select } = await tab(LAST_USER)
  await tab('t2', 'bob')
  expect((await select()).name).toBe(stored.name)
})

test("a token that 0.6.0 has left at a reserved storage opens its user's own", () => {
  const map = { hada: 's', t2: 's 2', 'd"ada"s 2': 's 2' }
  expect(selectByToken(map, { base: 's', key: 't2' })).toEqual({ ...map, t2: 's', last: 's' })
})

test('recycling keeps a list that another tab has stored since the copy', async () => {
  const { stored } = await browser().tab('t1')
  await stored.lists.update(() => LISTS)
  await stored.recycle([])
  expect(await stored.lists.read()).toEqual(LISTS)
})

test("a former token's writes are found after another tab has named its user", async () => {
  const { tab } = browser()
  const { stored } = await tab('t1', 'ada')
  await tab('t2')
  const { storages } = await tab('t3', 'bob')
  await tab('t2', 'ada')
  expect(await storages.havePendingElsewhere(['t2'])).toBe(false)
  await stored.writes.append((record) => [record, { kind: 'set', path: 'a', data: 1, stamp: 1n }])
  expect(await storages.havePendingElsewhere(['t2'])).toBe(true)
})

test.for(['own', 'temporary'])(
  'a move joins a file in the %s storage with its reference in the other',
  async (place) => {
    const { tab } = browser()
    const [own, temporary] = [(await tab('t1', 'ada')).stored, (await tab('t2')).stored]
    const [withFile, withWrite] = place === 'own' ? [own, temporary] : [temporary, own]
    const data = { $file: 'a'.repeat(64), size: 1, type: 'text/plain' }
    await withFile.files.put(data, new Blob(['x']))
    await withWrite.writes.append((record) => [record, { kind: 'set', path: 'a', data, stamp: 1n }])
    const takeover = { platform: system, author: undefined, taker: 'ada', isDevice: false }
    await takeOver(temporary.storage, own.storage, { ...takeover, takesAll: true })
    expect(await own.files.rows()).toMatchObject([{ paths: ['a'], isUnsent: true }])
  },
)
