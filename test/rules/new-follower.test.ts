// A follower that has never synced can't tell that an entry is missing. Each way to ask is tried here.
import { expect, onTestFinished, test } from 'vitest'
import { type ClientOptions, defineAction, runAction } from '../../src/client.ts'
import type { Env } from '../../src/core/env.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { RECORD } from '../../src/store/records.ts'
import { GRACE_MS } from '../../src/sync/first-sync.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { lineTo, NOWHERE } from '../client/offline/tablet.ts'
import { releasedBuild } from '../released/builds.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'

const NOT_SYNCED = 'SKERRY_NOT_SYNCED'
const SEED = { vat: 0 }
const ONLY_NEW = { ifNoneMatch: '*' }

const seed = defineAction()({
  run: async (read) =>
    (await read.get('settings')) ? [] : [{ op: 'set', path: 'settings', data: SEED }],
})

const actions: ServerOptions['actions'] = {
  'seed/*': seed,
  'create/*': { run: () => [{ op: 'set', path: 'settings', data: SEED, ...ONLY_NEW }] },
  'book/*': { run: (_read, _args, { id }) => [{ op: 'set', path: `bookings/${id}`, data: 1 }] },
}

/** Creates a clock on which the timers of the grace period's length run out only by `endGrace`. */
function holdGrace() {
  const held = new Set<() => void>()
  const env: Env = {
    ...machineEnv,
    setTimer(delayMs, callback) {
      if (delayMs !== GRACE_MS) return machineEnv.setTimer(delayMs, callback)
      const run = () => held.delete(run) && callback()
      held.add(run)
      return () => held.delete(run)
    },
  }
  return { env, endGrace: () => [...held].forEach((run) => run()) }
}

/** Starts a follower whose reads no longer wait for its first sync. */
async function followerAfterGrace(options: ServerOptions): Promise<Server> {
  const { env, endGrace } = holdGrace()
  const node = await runningNode(options, env)
  endGrace()
  return node
}

/** An office with settings, and a new shop whose line to it is cut. */
async function unlinkedShop(options: ServerOptions = {}, officeOptions: ServerOptions = {}) {
  const office = await runningNode(officeOptions)
  await office.state.set('settings', { vat: 25 })
  const line = await lineTo(office)
  line.cut()
  const shop = await followerAfterGrace({ leader: line.url, ...options })
  return { office, line, shop }
}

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

/** Resolves to the entry at a path, or to the code of the error. */
const tryGet = ({ state }: Server, path: string) =>
  state.get(path).catch(({ code }: { code: string }) => code)

const untilSynced = (node: Server) =>
  expect.poll(() => tryGet(node, 'missing'), { timeout: 20_000 }).toBeNull()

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

test('reads right after the start of a new follower wait for its first sync', async () => {
  const office = await runningNode()
  await office.state.set('rates/vat', 25)
  const { state } = await runningNode({ leader: office.url }, holdGrace().env)
  const reads = [
    state.get('rates/vat'),
    state.list('rates/*'),
    state.count('rates/*'),
    state.keys('rates/*'),
    state.list('sales/*'),
  ]
  expect(await Promise.all(reads)).toMatchObject([
    { data: 25 },
    [{ data: 25 }],
    { count: 1 },
    ['rates/vat'],
    [],
  ])
})

test('a new follower takes plain writes, and answers for its own entries and patterns', async () => {
  const keys = { key: ['sales/*', 'book/*', 'bookings/*'], pushKey: ['log/*'], localKey: ['own/*'] }
  const { shop } = await unlinkedShop({ ...keys, actions })
  await shop.state.set('sales/1', 280)
  await shop.state.push('book/*', {})
  expect((await shop.state.get('sales/1'))?.data).toBe(280)
  await expect(shop.state.set('sales/1', 0, ONLY_NEW)).rejects.toMatchObject({ status: 412 })
  const paths = ['sales/2', 'log/1', 'own/1', 'unshared']
  const answers = await Promise.all(paths.map((path) => tryGet(shop, path)))
  expect(answers).toEqual([NOT_SYNCED, null, null, null])
  const [sale] = await shop.state.list('sales/*')
  expect(sale!.data).toBe(280)
  expect(await shop.state.list('sales/*', { after: sale })).toEqual([])
  expect(await shop.state.list('log/*')).toEqual([])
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

test('a queued call stays pending until the first sync, and then sees the entry', async () => {
  const { office, line, shop } = await unlinkedShop({ actions })
  const toShop = await lineTo(shop)
  const till = connected(toShop.url, { offline: true })
  await untilOnline(till)
  toShop.cut()
  await untilOnline(till, false)
  await till.set('sales/1', 280)
  await runAction(till, 'seed/*', seed, {})
  toShop.heal()
  await expect.poll(() => till.sync.state.lastError?.code, { timeout: 20_000 }).toBe(NOT_SYNCED)
  expect(till.sync.state).toMatchObject({ pending: 1, refused: [] })
  line.heal()
  await expect.poll(() => till.sync.state.pending, { timeout: 20_000 }).toBe(0)
  expect(till.sync.state).toMatchObject({ refused: [], lastError: undefined })
  expect((await office.state.get('settings'))?.data).toEqual({ vat: 25 })
})

/** Runs a follower on a data directory until `work` has ended. */
async function runOn(
  options: ServerOptions,
  work: (node: Server) => unknown,
  create = createServer,
) {
  const { env, endGrace } = holdGrace()
  const node = await create({ port: 0, ...options }, env)
  onTestFinished(() => node.close())
  await node.listen()
  endGrace()
  await work(node)
  await node.close()
}

test('a follower that has synced never refuses again, and one that has not does after a restart', async () => {
  const office = await runningNode()
  const data = scratchDir()
  for (let start = 0; start < 2; start++)
    await runOn({ data, leader: NOWHERE }, async (shop) => {
      await shop.state.set('sales/1', 280)
      expect(await tryGet(shop, 'missing')).toBe(NOT_SYNCED)
    })
  await runOn({ data, leader: office.url }, untilSynced)
  const unlistening = await createServer({ data, leader: NOWHERE })
  onTestFinished(() => unlistening.close())
  expect(await tryGet(unlistening, 'missing')).toBeNull()
})

test.each([
  ['with its record', true],
  ['without a heartbeat since', false],
])('a follower that has synced under 0.9.0, %s, never refuses', async (_, isRecorded) => {
  const office = await runningNode()
  const options = { data: scratchDir(), leader: office.url, waitForSync: true }
  const sync = async (shop: Server) => {
    await expect.poll(async () => (await fetch(`${shop.url}/readyz`)).status).toBe(200)
    if (!isRecorded) await shop.store.saveNotes([{ name: RECORD.synced }])
  }
  await runOn(options, sync, (await releasedBuild('c1dcbf44')).createServer)
  await office.close()
  const leader = isRecorded ? NOWHERE : options.leader
  await runOn({ ...options, leader }, async (shop) =>
    expect(await tryGet(shop, 'missing')).toBeNull(),
  )
})

test('a pattern with a leader of its own waits for that leader, also after a restart', async () => {
  const [office, depot] = [await runningNode(), await runningNode()]
  const line = await lineTo(depot)
  line.cut()
  const keyLeader = { 'stock/*': line.url }
  const options = { data: scratchDir(), leader: office.url, key: 'missing', keyLeader }
  for (let start = 0; start < 2; start++)
    await runOn(options, async (shop) => {
      await untilSynced(shop)
      expect(await tryGet(shop, 'stock/tea')).toBe(NOT_SYNCED)
    })
  line.heal()
  await runOn(options, (shop) => expect.poll(() => tryGet(shop, 'stock/tea')).toBeNull())
})

test('the first pull by the pivot protocol ends the wait', async () => {
  const shared = { key: ['settings', 'missing'], nativeLink: false }
  const { line, shop } = await unlinkedShop(shared, shared)
  expect(await tryGet(shop, 'settings')).toBe(NOT_SYNCED)
  line.heal()
  await untilSynced(shop)
  expect((await shop.state.get('settings'))?.data).toEqual({ vat: 25 })
})
