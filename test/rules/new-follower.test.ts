// A follower that has never synced can't tell that an entry is missing. Each way to ask is tried here.
import { expect, test } from 'vitest'
import type { ClientOptions } from '../../src/client.ts'
import type { Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { lineTo, NOWHERE } from '../client/offline/tablet.ts'
import { Caller, tokenFileOf } from './caller.ts'
import {
  NOT_SYNCED,
  SEED,
  ONLY_NEW,
  actions,
  followerAfterGrace,
  unlinkedShop,
  untilSynced,
} from './new-follower-scene.ts'

async function online(node: Server, options?: ClientOptions) {
  const client = connected(node.url, options)
  await untilOnline(client)
  return client
}

async function keeping(node: Server) {
  const client = await online(node, { offline: true, keep: ['rates/*'] })
  await client.sync.caughtUp()
  return client
}

async function rest({ url }: Server, path: string, init: RequestInit = {}) {
  const headers = { 'content-type': 'application/json', ...(init.headers as object) }
  const response = await fetch(`${url}/${path}`, { ...init, headers })
  if (!response.ok)
    throw Object.assign(new Error(), await response.json(), { status: response.status })
}

const creation = [{ op: 'set' as const, path: 'settings', data: SEED, ...ONLY_NEW }]

const WAYS: Record<string, (shop: Server) => Promise<unknown>> = {
  'state.get': ({ state }) => state.get('settings'),
  'state.text.get': ({ state }) => state.text.get('settings'),
  'a get in a transaction': ({ state }) =>
    state.transaction(async (read) => ((await read.get('settings')) ? [] : creation)),
  'a get in an action': async (shop) => (await online(shop)).push('seed/*', {}),
  'client.get': async (shop) => (await online(shop)).get('settings'),
  "an offline client's get": async (shop) =>
    (await online(shop, { offline: true })).get('settings'),
  GET: (shop) => rest(shop, 'settings'),
  'state.list': ({ state }) => state.list('rates/*'),
  'state.count': ({ state }) => state.count('rates/*'),
  'state.keys': ({ state }) => state.keys(),
  'a list in a transaction': ({ state }) =>
    state.transaction(async (read) => ((await read.list('rates/*')).length > 0 ? [] : creation)),
  'client.list': async (shop) => (await online(shop)).list('rates/*'),
  'client.count': async (shop) => (await online(shop)).count('rates/*'),
  'a kept list': async (shop) => (await keeping(shop)).list('rates/*'),
  'a count of a kept list': async (shop) => (await keeping(shop)).count('rates/*'),
  'a list over REST': (shop) => rest(shop, 'rates/*'),
  'state.set': ({ state }) => state.set('settings', SEED, ONLY_NEW),
  'state.batch': ({ state }) => state.batch(creation),
  'a creation in a transaction': ({ state }) => state.transaction(() => creation),
  'a creation in an action': ({ state }) => state.push('create/*', {}),
  'client.set': async (shop) => (await online(shop)).set('settings', SEED, ONLY_NEW),
  "an offline client's set": async (shop) =>
    (await online(shop, { offline: true })).set('settings', SEED, ONLY_NEW),
  POST: (shop) =>
    rest(shop, 'settings', { method: 'POST', body: '0', headers: { 'if-none-match': '*' } }),
  'a batch over REST': (shop) =>
    rest(shop, '_skerry/batch', { method: 'POST', body: JSON.stringify(creation) }),
}

test('no interface says that an entry is missing before the first sync, so no seed replaces it', async () => {
  const { office, line, shop } = await unlinkedShop({ actions })
  for (const [way, ask] of Object.entries(WAYS))
    await expect(ask(shop), way).rejects.toMatchObject({ code: NOT_SYNCED, status: 503 })
  const { stderr } = await run(['get', 'settings', '--url', shop.url])
  expect(stderr).toContain('skip a node with a leader')
  expect(await shop.state.text.peekKeys()).toEqual([])
  expect(shop.state.text.parts.actionFailures.current).toEqual([])
  line.heal()
  await untilSynced(shop)
  for (const node of [office, shop])
    expect((await node.state.get('settings'))?.data).toEqual({ vat: 25 })
  await shop.state.set('notes', 1, ONLY_NEW)
})

test('a device that keeps a list follows its deletes at a new follower', async () => {
  const shop = await followerAfterGrace({ leader: NOWHERE })
  await shop.state.set('sales/1', 280)
  const till = connected(shop.url, { offline: true, keep: ['sales/*'] })
  await till.sync.caughtUp()
  await shop.state.batch([
    { op: 'delete', path: 'sales/1' },
    { op: 'set', path: 'sales/2', data: 90 },
  ])
  await till.sync.caughtUp()
  expect(await till.list('sales/*')).toMatchObject([{ path: 'sales/2' }])
})

test('a device takes no entry for missing by a list from before the first sync, also after a reload', async () => {
  const { line, shop } = await unlinkedShop()
  const toShop = await lineTo(shop)
  const options = { offline: true, directory: scratchDir(), keep: ['settings', 'rates/*'] }
  const first = connected(toShop.url, options)
  await first.sync.caughtUp()
  for (const path of ['settings', 'rates/vat'])
    await expect(first.get(path), path).rejects.toMatchObject({ code: NOT_SYNCED })
  await first.close()
  toShop.cut()
  const till = connected(toShop.url, options)
  for (const path of ['settings', 'rates/vat'])
    await expect(till.get(path), path).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  await expect(till.list('rates/*')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  toShop.heal()
  await untilOnline(till)
  await till.sync.caughtUp()
  line.heal()
  await untilSynced(shop)
  await till.sync.caughtUp()
  toShop.cut()
  await untilOnline(till, false)
  expect(await till.get('rates/vat')).toBeNull()
  expect(await till.list('rates/*')).toEqual([])
  expect((await till.get('settings'))?.data).toEqual({ vat: 25 })
})

test('a hidden entry gets the error of a missing one', async () => {
  const rights = [{ verbs: ['read'], paths: ['wages/*'], where: { of: '{sub}' } }]
  const tokenFile = await tokenFileOf({ ada: rights })
  const shop = await followerAfterGrace({ leader: NOWHERE, tokenFile })
  await shop.state.set('wages/1', { of: 'bob' })
  const ada = new Caller(shop, 'ada')
  const missing = await ada.ask('GET', '/wages/2')
  expect(missing).toContain(NOT_SYNCED)
  expect(await ada.ask('GET', '/wages/1')).toBe(missing.replace('wages/2', 'wages/1'))
})
