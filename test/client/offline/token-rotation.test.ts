/** Until a node has named the user of a new opaque token, that token has a temporary storage. */
import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { FileTransport } from '../../../src/client/files/transport.ts'
import { selectByPrincipal } from '../../../src/client/offline/session/storage-map.ts'
import { Storages } from '../../../src/client/offline/session/storages.ts'
import { UserStorage } from '../../../src/client/offline/session/user-storage.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'
import type { Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { Quota } from './quota.ts'
import { lineTo, tablet } from './tablet.ts'

const as = (name: string, serial = 1) => ({ token: `token-number-${serial}-of-${name}` })
const sue = { token: `header.${Buffer.from('{"sub":"sue"}').toString('base64url')}.signature` }

/** A device that knows Ada, and has one unsent write under her second token. */
async function rotated(path: string) {
  const rights = [{ verbs: ['read', 'write'], paths: ['sales/*', 'shared/*'] }]
  const tokens = [
    ...[1, 2, 3].map((serial) => ({ name: 'ada', ...as('ada', serial), rights })),
    { name: 'sue', ...sue, rights: [{ verbs: ['read', 'write'] }] },
    { name: 'bob', ...as('bob'), rights: [{ verbs: ['read', 'write'] }] },
  ]
  const tokenFile = `${scratchDir()}/tokens.json`
  writeFileSync(tokenFile, JSON.stringify({ tokens }))
  const [node, quota] = [await runningNode({ tokenFile }), new Quota(Infinity)]
  const device = tablet({ storage: quota.storage })
  await device.visit(node, as('ada'))
  await (await device.start(undefined, as('ada', 2))).set(path, 'x'.repeat(20_000))
  return { node, quota, device }
}

function sharedByTabs(quota: Quota): Quota['storage'] {
  const engines = new Map<string, ReturnType<Quota['storage']>>()
  return (name) => engines.get(name) ?? engines.set(name, quota.storage(name)).get(name)!
}

/** A socket that holds its deliveries back. */
function stalling() {
  const held: (() => void)[] = []
  class Stalling extends WebSocket {
    override send(text: string): void {
      if (text.includes('"op":"deliver"')) held.push(() => super.send(text))
      else super.send(text)
    }
  }
  return { held, WebSocket: Stalling }
}

test("a write of a token that a node has seen is delivered under its user's next token, and no other", async () => {
  const { node, quota, device } = await interrupted()
  await device.visit(node, as('bob'))
  expect(await node.state.list('sales/*')).toEqual([])
  const client = await device.visit(node, as('ada', 3))
  expect(await node.state.list('sales/*')).toHaveLength(1)
  await expect.poll(() => client.sync.state.stranded).toEqual([])
  await client.erase()
  expect(quota.rows.filter((row) => /"h?ada\\?"|sales/.test(row))).toEqual([])
})

test("a refused write that finds no room in its user's storage waits for that user", async () => {
  const { node, quota, device } = await rotated('refunds/1')
  quota.bytes = quota.used + 10_000
  const full = await device.start(node, as('ada', 2))
  await expect.poll(() => full.sync.state.lastError?.code).toBe('SKERRY_STORAGE_FAILED')
  await full.close()
  quota.bytes = Infinity
  await device.visit(node, as('bob'))
  expect(await node.state.list('refunds/*')).toEqual([])
  const { sync } = await device.visit(node, as('ada', 2))
  expect(sync.state.refused).toMatchObject([{ write: { path: 'refunds/1' } }])
})

test('a download that outlasts a temporary storage is not stored there', async () => {
  const { node, quota, device } = await rotated('sales/1')
  const office = connected(node.url, as('bob'))
  const content = new Blob(['a photo'])
  await office.set('shared/1', { photo: await office.files.put(content) })
  let finish = () => {}
  const download = vi
    .spyOn(FileTransport.prototype, 'download')
    .mockReturnValueOnce(new Promise((resolve) => (finish = () => resolve(content))))
  onTestFinished(() => download.mockRestore())
  const { held, WebSocket } = stalling()
  const storage = sharedByTabs(quota)
  const options = { ...as('ada', 2), WebSocket, storage, keep: ['shared/*'] }
  const client = await device.start(node, options)
  await expect.poll(() => [held.length, download.mock.calls.length]).toEqual([1, 1])
  held[0]!()
  await expect.poll(() => download).toHaveResolvedTimes(1)
  await tablet({ storage }).visit(node, as('bob'))
  finish()
  await client.get('sales/2')
  await client.sync.caughtUp()
  await client.erase()
  expect(quota.rows.filter((row) => row.includes(btoa('a photo')))).toEqual([])
})

/** The device of `rotated`, after a node has named the token's user and the connection has ended before the delivery. */
async function interrupted() {
  const scene = await rotated('sales/1')
  const [{ held, WebSocket }, line] = [stalling(), await lineTo(scene.node)]
  await scene.device.start(line, { ...as('ada', 2), WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  line.cut()
  return scene
}

test.for([1, 2])("an offline erase with token %i covers the user's other token", async (serial) => {
  const { quota, device } = await interrupted()
  const client = await device.start(undefined, { ...as('ada', serial), strict: true })
  await expect(client.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  await client.erase({ unsent: true })
  expect(quota.rows.filter((row) => /"h?ada\\?"|sales/.test(row))).toEqual([])
})

test('an erase with a token that no node has seen warns, or fails under strict', async () => {
  const { quota, device } = await rotated('sales/1')
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  await (await device.start(undefined, as('ada', 2))).erase({ unsent: true })
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('earlier tokens stays'))
  const eraseAs = async (user: object) =>
    (await device.start(undefined, { ...user, strict: true })).erase()
  await expect(eraseAs(as('ada', 2))).rejects.toMatchObject({ code: 'SKERRY_ERASE_USER_UNKNOWN' })
  // A JWT names its user, no token means all users, and then no user is left.
  for (const user of [sue, {}, as('ada', 2)]) await eraseAs(user)
  expect(quota.rows.filter((row) => row.includes('hada'))).toEqual([])
})

test('a write waits for its user if a node then treats its token as anonymous', async () => {
  const { node, device } = await interrupted()
  const open = await runningNode()
  await device.visit(open, as('ada', 2))
  await device.visit(node, as('bob'))
  for (const { state } of [open, node]) expect((await state.list('sales/*')).length).toBe(0)
  await device.visit(node, as('ada', 3))
  expect(await node.state.list('sales/*')).toHaveLength(1)
})

test('a tab that changes its user leaves a write that another tab could not move', async () => {
  const { node, quota, device } = await rotated('refunds/1')
  await (await device.visit(node, as('bob'))).close()
  const storage = sharedByTabs(quota)
  let { token } = as('ada', 2)
  const tab = await tablet({ storage }).start(undefined, { token: () => token })
  await tab.get('refunds/1')
  quota.bytes = quota.used + 10_000
  const full = await device.start(node, { ...as('ada', 2), storage })
  await expect.poll(() => full.sync.state.lastError?.code).toBe('SKERRY_STORAGE_FAILED')
  quota.bytes = Infinity
  token = as('bob').token
  await expect.poll(() => tab.sync.state.principal).toBe('bob')
  await tab.close()
  await device.visit(node, as('bob'))
  expect((await node.state.list('refunds/*')).length).toBe(0)
  const { sync } = await device.visit(node, as('ada', 2))
  expect(sync.state.refused).toMatchObject([{ write: { path: 'refunds/1' } }])
})

test('no storage is reserved for an anonymous visitor, since nobody would drain it', () => {
  const before = { holder: '', name: 'app 2', busy: false }
  const map = selectByPrincipal({ h: 'app', t1: 'app 2' }, { base: 'app', key: 't1' }, before)
  expect(map).toEqual({ h: 'app', t1: 'app', last: 'app' })
})

test("with `device`, a refused write that waits for its user is not retried with another's rights", async () => {
  const { node, quota, device } = await rotated('refunds/1')
  quota.bytes = quota.used + 10_000
  const full = await device.start(node, { ...as('ada', 2), device: true })
  await expect.poll(() => full.sync.state.lastError?.code).toBe('SKERRY_STORAGE_FAILED')
  await full.close()
  quota.bytes = Infinity
  await device.visit(node, { ...sue, device: true })
  expect((await node.state.list('refunds/*')).length).toBe(0)
  const { sync } = await device.visit(node, { ...as('ada', 2), device: true })
  expect(sync.state.refused).toMatchObject([{ write: { path: 'refunds/1' } }])
})

test('a tab that changes its user keeps a late write to a drained storage for its author', async () => {
  const { node, quota, device } = await rotated('sales/1')
  await (await device.visit(node, as('bob'))).close()
  const storage = sharedByTabs(quota)
  let { token } = as('ada', 2)
  const tab = await tablet({ storage }).start(undefined, { token: () => token })
  await tab.get('sales/1')
  await (await device.visit(node, { ...as('ada', 2), storage })).close()
  await tab.set('refunds/1', 1)
  token = as('bob').token
  await expect.poll(() => tab.sync.state.principal).toBe('bob')
  await tab.close()
  await device.visit(node, as('bob'))
  expect((await node.state.list('refunds/*')).length).toBe(0)
  const { sync } = await device.visit(node, as('ada', 2))
  expect(sync.state.refused).toMatchObject([{ write: { path: 'refunds/1' } }])
})

test("an offline tab leaves a storage that another tab has drained, so its writes stay its user's", async () => {
  const { node, quota, device } = await rotated('sales/1')
  const storage = sharedByTabs(quota)
  const tab = await tablet({ storage }).start(undefined, as('ada', 2))
  await tab.get('sales/1')
  await (await device.visit(node, { ...as('ada', 2), storage })).close()
  await expect.poll(() => tab.sync.state.principal).toBe('ada')
  await tab.set('sales/2', 1)
  await tab.close()
  await device.visit(node, as('bob'))
  expect(await node.state.list('sales/*')).toHaveLength(1)
  await device.visit(node, as('ada', 2))
  expect(await node.state.list('sales/*')).toHaveLength(2)
})

test('a late answer to a delivery stores nothing in a storage that another tab has drained', async () => {
  const { node, quota, device } = await rotated('sales/1')
  const storage = sharedByTabs(quota)
  const { held, WebSocket } = stalling()
  const tab = await tablet({ storage }).start(node, { ...as('ada', 2), WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  await (await device.visit(node, { ...as('ada', 2), storage })).close()
  await tab.sync.caughtUp()
  await device.visit(node, { ...as('bob'), storage })
  held[0]!()
  const written = tab.set('sales/2', 1)
  await expect.poll(() => held).toHaveLength(2)
  held[1]!()
  await written
  await tab.sync.caughtUp()
  await tab.erase()
  expect(quota.rows.filter((row) => row.includes('sales/1')).length).toBe(0)
})

/** A tab in the temporary storage that has not heard that another tab, `other`, has drained it. */
async function unaware(token = () => as('ada', 2).token, nodeOfTab?: Server) {
  const scene = await rotated('sales/1')
  const storage = sharedByTabs(scene.quota)
  const line = await lineTo(nodeOfTab ?? scene.node)
  line.cut()
  const tab = await tablet({ storage }).start(line, { token })
  await tab.get('sales/1')
  const muted = vi.spyOn(BroadcastChannel.prototype, 'postMessage').mockReturnValue()
  onTestFinished(() => muted.mockRestore())
  const other = await scene.device.visit(scene.node, { ...as('ada', 2), storage })
  return { ...scene, storage, line, tab, other }
}

test('a write of a tab that closes before it hears of a drain waits for its user', async () => {
  const { node, device, tab } = await unaware()
  await tab.set('sales/2', 1)
  await tab.close()
  await device.visit(node, as('bob'))
  expect((await node.state.list('sales/*')).length).toBe(1)
  await device.visit(node, as('ada', 3))
  expect((await node.state.list('sales/*')).length).toBe(2)
})

test('a file that a tab adds to a drained storage is hidden from the next user', async () => {
  const { device, tab } = await unaware()
  const photo = await tab.files.put(new Blob(['a photo']))
  await tab.close()
  const bob = await device.start(undefined, as('bob'))
  await expect(bob.files.get('sales/2', photo)).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
})

test('a tab that changes its user before it hears of a drain shows nothing of the former', async () => {
  let { token } = as('ada', 2)
  const { quota, tab } = await unaware(() => token)
  let shown = 0
  tab.watch('sales/*', (entries) => void (shown = entries.length))
  await expect.poll(() => shown).toBe(1)
  token = as('bob').token
  await expect.poll(() => shown).toBe(0)
  // A closing session saves its entries, so the next user needs another storage.
  await expect.poll(() => quota.rows.join()).toContain('"last":"skerry app 3"')
})

test('an erase refuses to discard a late write to a drained storage', async () => {
  const { tab, other } = await unaware()
  await tab.set('sales/2', 1)
  await expect(other.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
})

test('after an erase, a tab that has not heard of the drain stores nothing', async () => {
  const { quota, tab, other } = await unaware()
  await other.erase()
  await expect(tab.set('sales/2', 1)).rejects.toMatchObject({ code: 'SKERRY_CLIENT_ERASED' })
  await tab.close()
  expect(quota.rows.filter((row) => row.includes('sales/'))).toEqual([])
})

test('an erase ignores a drained storage that another tab has given to the next user', async () => {
  const { node, quota, device } = await rotated('sales/1')
  const storage = sharedByTabs(quota)
  const ada = await device.visit(node, { ...as('ada', 2), storage })
  const bob = await tablet({ storage }).start(undefined, as('bob'))
  await bob.set('sales/2', 1)
  await bob.close()
  await ada.erase()
  await device.visit(node, as('bob'))
  expect((await node.state.list('sales/*')).length).toBe(2)
})

test('an erase on a full device removes the name of its only user', async () => {
  const { node, quota, device } = await rotated('sales/1')
  const client = await device.visit(node, as('ada', 2))
  quota.bytes = 0
  await client.erase()
  expect(quota.rows.filter((row) => /"h?ada\\?"/.test(row))).toEqual([])
})

test('new tokens reuse one temporary storage', async () => {
  const { node, quota, device } = await rotated('refunds/1')
  const storage = vi.fn(quota.storage)
  for (const user of [as('ada', 2), as('ada', 3), as('bob')]) {
    const options = { ...user, storage, keep: ['sales/*'] }
    const client = await device.start(undefined, options)
    await client.set('sales/1', { photo: await client.files.put(new Blob([user.token])) })
    const { sync } = await device.visit(node, options)
    await expect.poll(() => sync.state.files.unsent).toBe(0)
    await sync.caughtUp()
  }
  const names = storage.mock.calls.flat().filter((name) => !name.includes('bytes'))
  expect(new Set(names)).toEqual(new Set(['skerry app', 'skerry app 2']))
})

test("a full device delivers its user's writes under a new token", async () => {
  const { node, quota, device } = await rotated('sales/1')
  await device.visit(node, as('ada', 2))
  const offline = await device.start(undefined, as('ada', 2))
  await offline.set('sales/2', 1)
  await offline.close()
  quota.bytes = 0
  await device.start(node, as('ada', 3))
  await expect.poll(async () => (await node.state.list('sales/*')).length).toBe(2)
})

test('a tab that follows the next user into its drained storage shows nothing of the former', async () => {
  let { token } = as('ada', 2)
  const { node, device, storage, tab } = await unaware(() => token)
  let shown = 0
  tab.watch('sales/*', (entries) => void (shown = entries.length))
  await expect.poll(() => shown).toBe(1)
  await device.visit(node, { ...as('bob'), storage })
  token = as('bob').token
  await expect.poll(() => shown).toBe(0)
})

test("a tab that connects before it hears of a drain does not deliver the next user's writes", async () => {
  const { node, device, storage, tab, line } = await unaware()
  await (await device.start(undefined, { ...as('bob'), storage })).set('sales/2', 1)
  line.heal()
  await expect.poll(() => tab.sync.state.online).toBe(true)
  await tab.sync.caughtUp()
  expect((await node.state.list('sales/*')).length).toBe(1)
  await device.visit(node, { ...as('bob'), storage })
  expect((await node.state.list('sales/*')).length).toBe(2)
})

test('a connection adopts nothing from a drained storage that has just passed to the next user', async () => {
  const { node, quota, device } = await rotated('sales/1')
  await (await device.visit(node, as('ada', 2))).close()
  const storage = sharedByTabs(quota)
  const isEmpty = vi.spyOn(UserStorage.prototype, 'isEmpty').mockImplementationOnce(async () => {
    await (await tablet({ storage }).start(undefined, as('bob'))).set('sales/2', 1)
    return false
  })
  onTestFinished(() => isEmpty.mockRestore())
  const { sync } = await device.visit(node, { ...as('ada', 2), storage })
  await sync.caughtUp()
  expect((await node.state.list('sales/*')).length).toBe(1)
  await device.visit(node, { ...as('bob'), storage })
  expect((await node.state.list('sales/*')).length).toBe(2)
})

test.for([
  ['outbox', { landed: true }, true],
  ['refused', {}, false],
  ['files', { file: {}, isUnsent: true }, false],
  ['overruled', { partly: false }, true],
  ['conflicts', { conflict: '{}' }, true],
  ['setAside', { lost: null }, true],
  ['roles', { roles: [] }, true],
  ['keep', { named: [] }, true],
  ['copies', { pattern: 'sales/*' }, true],
] as const)('a row of %s keeps a storage from the next user', async ([kind, row, isRecycled]) => {
  const open = () => new Storage(system, (begin) => begin(new MemoryEngine()))
  const stored = new UserStorage(system, 'app', open(), { own: open(), cache: open() })
  await stored.storage.change(['record', 'outbox', 'refused', 'copies'], async (tables) =>
    tables[kind].put({ key: kind, ...row } as never),
  )
  expect(await stored.isEmpty()).toBe(false)
  await stored.recycle()
  expect(await stored.isEmpty()).toBe(isRecycled)
})

test('a late write stays with its user through the conversion, and their erase frees the key', async () => {
  const { node, device, tab } = await unaware()
  await tab.set('sales/2', 1)
  await tab.close()
  const keyOf = (byte: number) => ({ encryption: { key: () => new Uint8Array(32).fill(byte) } })
  const client = await device.visit(node, { ...as('ada', 3), ...keyOf(1) })
  expect((await node.state.list('sales/*')).length).toBe(2)
  await client.erase()
  await device.visit(node, { ...as('bob'), ...keyOf(2) })
})

test.for([false, true])(
  'an erase without a token removes a reservation, with allUsers: %s',
  async (allUsers) => {
    const { node, quota, device } = await rotated('sales/1')
    await device.visit(node, as('ada', 2))
    await (await device.start()).erase({ unsent: true, allUsers })
    expect(quota.rows.filter((row) => /"h?ada\\?"|sales/.test(row))).toEqual([])
  },
)

test('a new token keeps the reservation that another tab has just made', async () => {
  const { node, quota, device } = await rotated('sales/1')
  await (await device.visit(node, as('ada', 2))).close()
  const [storage, { held, WebSocket }, line] = [sharedByTabs(quota), stalling(), await lineTo(node)]
  const tab = tablet({ ...as('ada', 3), storage, WebSocket })
  const isEmpty = vi.spyOn(UserStorage.prototype, 'isEmpty').mockImplementationOnce(async () => {
    await (await tab.start()).set('sales/2', 1)
    await tab.start(line)
    await expect.poll(() => held).toHaveLength(1)
    line.cut()
    return true
  })
  onTestFinished(() => isEmpty.mockRestore())
  await device.visit(node, { ...as('bob'), storage })
  await device.visit(node, { ...as('ada'), storage })
  expect((await node.state.list('sales/*')).length).toBe(2)
})

test('a tab in a temporary storage closes when it hears of an erase', async () => {
  const { quota, tab, other } = await unaware()
  vi.restoreAllMocks()
  await other.erase()
  const readMap = vi.spyOn(Storages.prototype, 'readMap')
  onTestFinished(() => readMap.mockRestore())
  await expect.poll(() => tab.sync.state.lastError?.code).toBe('SKERRY_CLIENT_ERASED')
  // That could reopen an encrypted database, and so store the erased key again.
  expect(readMap).not.toHaveBeenCalled()
  await tab.close()
  expect(quota.rows.filter((row) => /places|sales/.test(row))).toEqual([])
})

test("a tab that erases before it hears of a drain erases its user's storage, not the next user's", async () => {
  const { node, quota, device, storage, tab } = await unaware()
  await (await device.start(undefined, { ...as('bob'), storage })).set('sales/2', 1)
  await tab.erase({ unsent: true })
  await device.visit(node, { ...as('bob'), storage })
  expect((await node.state.list('sales/*')).length).toBe(2)
  expect(quota.rows.filter((row) => row.includes('hada'))).toEqual([])
})

test("a tab that has missed its user's erase spares the next user of their storage", async () => {
  const { node, quota, device } = await interrupted()
  await (await device.start(undefined, as('ada', 2))).close()
  const storage = sharedByTabs(quota)
  const tab = await tablet({ storage }).start(undefined, as('ada', 2))
  await tab.get('sales/1')
  const muted = vi.spyOn(BroadcastChannel.prototype, 'postMessage').mockReturnValue()
  onTestFinished(() => muted.mockRestore())
  await (await device.start(undefined, { ...as('ada'), storage })).erase({ unsent: true })
  await (await device.start(undefined, { ...as('bob'), storage })).set('sales/2', 1)
  await tab.erase({ unsent: true })
  await device.visit(node, { ...as('bob'), storage })
  expect((await node.state.list('sales/*')).length).toBe(1)
})

test("an erase from a temporary storage counts the writes of the user's other ones first", async () => {
  const { node, device } = await interrupted()
  await (await device.start(undefined, as('ada', 3))).set('sales/2', 1)
  const [{ held, WebSocket }, line] = [stalling(), await lineTo(node)]
  await device.start(line, { ...as('ada', 3), WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  line.cut()
  const client = await device.start(undefined, as('ada', 3))
  await expect(client.erase()).rejects.toThrow(/\b2\b/)
})

test("a tab that is greeted as anonymous before it hears of a drain leaves the next user's writes", async () => {
  const open = await runningNode()
  const { node, device, storage, tab, line } = await unaware(undefined, open)
  await (await device.start(undefined, { ...as('bob'), storage })).set('sales/2', 1)
  line.heal()
  await expect.poll(() => tab.sync.state.online).toBe(true)
  await tab.sync.caughtUp()
  expect((await open.state.list('sales/*')).length).toBe(0)
  await device.visit(node, { ...as('bob'), storage })
  expect((await node.state.list('sales/*')).length).toBe(2)
})
