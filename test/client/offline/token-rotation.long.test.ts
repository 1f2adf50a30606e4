/** New opaque tokens, combined with other tabs, other users, full devices and erasing. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { Storages } from '../../../src/client/offline/session/storages.ts'
import { system } from '../../../src/client/system.ts'
import { runningNode } from '../../server/running.ts'
import { lineTo, tablet } from './tablet.ts'
import {
  as,
  interrupted,
  knownDevice,
  rotated,
  sharedByTabs,
  stalling,
  unaware,
} from './rotation.ts'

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

test.for([1, 2])("an offline erase with token %i covers the user's other token", async (serial) => {
  const { quota, device } = await interrupted()
  const client = await device.start(undefined, { ...as('ada', serial) })
  await expect(client.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  await client.erase({ unsent: true })
  expect(quota.rows.filter((row) => /"h?ada\\?"|sales/.test(row))).toEqual([])
})

test('a write waits for its user if a node then treats its token as anonymous', async () => {
  const { node, device } = await interrupted()
  const open = await runningNode()
  const { sync } = await device.start(open, as('ada', 2))
  await expect.poll(() => sync.state.online).toBe(true)
  await sync.caughtUp()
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

test('a tab that changes its user keeps a late write to a reserved storage for its author', async () => {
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

test("an offline tab leaves a storage that another tab has emptied, so its writes stay its user's", async () => {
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

test('a late answer to a delivery stores nothing in a storage that another tab has emptied', async () => {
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

test('a file that a tab adds to a reserved storage is hidden from the next user', async () => {
  const { device, tab } = await unaware()
  const photo = await tab.files.put(new Blob(['a photo']))
  await tab.close()
  const bob = await device.start(undefined, as('bob'))
  await expect(bob.files.get('sales/2', photo)).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
})

test('a tab that changes its user before it hears of a move shows nothing of the former', async () => {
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

test('after an erase, a tab that has not heard of the move stores nothing', async () => {
  const { quota, tab, other } = await unaware()
  await other.erase()
  await expect(tab.set('sales/2', 1)).rejects.toMatchObject({ code: 'SKERRY_CLIENT_ERASED' })
  await tab.close()
  expect(quota.rows.filter((row) => row.includes('sales/'))).toEqual([])
})

test('an erase ignores a reserved storage that another tab has given to the next user', async () => {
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

test('a tab that follows the next user into its reused storage shows nothing of the former', async () => {
  let { token } = as('ada', 2)
  const { node, device, storage, tab } = await unaware(() => token)
  let shown = 0
  tab.watch('sales/*', (entries) => void (shown = entries.length))
  await expect.poll(() => shown).toBe(1)
  await device.visit(node, { ...as('bob'), storage })
  token = as('bob').token
  await expect.poll(() => shown).toBe(0)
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
  expect(quota.rows.filter((row) => /places|sales/.test(row))).toEqual([
    '["record","places",{"key":"places","places":{},"expectsUser":true}]',
  ])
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

test("a tab that is greeted as anonymous before it hears of a move leaves the next user's writes", async () => {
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

test('with `device`, no write overtakes that of a token that no node has seen', async () => {
  const { node, device, arrived } = await rotated('sales/1')
  await (await device.start(undefined, as('ada', 3))).set('sales/2', 1)
  await device.visit(node, { ...as('ada', 3), device: true })
  expect(arrived).toEqual(['sales/1', 'sales/2'])
})

test('caughtUp() moves in the late write and list of another tab', async () => {
  const { tab, other, arrived } = await unaware()
  await tab.set('sales/2', 1)
  await tab.sync.keep('mine', ['sales/*'])
  await other.sync.caughtUp()
  expect([arrived, other.sync.state.kept]).toMatchObject([['sales/1', 'sales/2'], { mine: {} }])
})

test("a tab that erases before it hears of a move erases its user's storage, not the next user's", async () => {
  const { node, quota, device, storage, tab } = await unaware()
  await (await device.start(undefined, { ...as('bob'), storage })).set('sales/2', 1)
  await tab.erase({ unsent: true })
  await device.visit(node, { ...as('bob'), storage })
  expect((await node.state.list('sales/*')).length).toBe(2)
  expect(quota.rows.filter((row) => row.includes('hada'))).toEqual([])
})

test('writes of two tokens with the same timestamp both arrive', async () => {
  const { node, device, arrived } = await knownDevice()
  const clock = vi.spyOn(system, 'nowMs').mockReturnValue(Date.now())
  onTestFinished(() => clock.mockRestore())
  await (await device.start(undefined, as('ada', 2))).set('sales/2', 1)
  await (await device.start(undefined, as('ada'))).set('sales/1', 1)
  clock.mockRestore()
  await device.visit(node, as('ada', 2))
  // Of two equal timestamps, that in the user's own storage goes first.
  expect(arrived).toEqual(['sales/1', 'sales/2'])
})

test("close() counts another tab's late write", async () => {
  const { tab, other } = await unaware()
  await tab.set('sales/2', 1)
  expect(await other.close()).toBe(1)
})

test('a device without room for its map counts and delivers the write of a new token', async () => {
  const { node, quota, device, arrived } = await rotated('sales/1')
  quota.bytes = 0
  const { held, WebSocket } = stalling()
  const { sync } = await device.start(node, { ...as('ada', 2), WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  expect(sync.state.pending).toBe(1)
  held[0]!()
  await expect.poll(() => [arrived, sync.state.pending]).toEqual([['sales/1'], 0])
})
