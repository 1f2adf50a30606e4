/** One test for each guard of temporary storages. The long file has their combinations. */
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  selectByPrincipal,
  storagesOfNobody,
} from '../../../src/client/offline/session/storage-map.ts'
import { Storages } from '../../../src/client/offline/session/storages.ts'
import { UserStorage } from '../../../src/client/offline/session/user-storage.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { FileTransport } from '../../../src/client/files/transport.ts'
import { system } from '../../../src/client/system.ts'
import { lineTo, tablet } from './tablet.ts'
import { as, knownDevice, rotated, sharedByTabs, stalling, sue, unaware } from './rotation.ts'

test("a refused write that finds no room in its user's storage waits for that user", async () => {
  const { node, quota, device } = await rotated('refunds/1')
  quota.bytes = quota.used + 10_000
  const full = await device.start(node, as('ada', 2))
  await expect.poll(() => full.sync.state.lastError?.code).toBe('SKERRY_STORAGE_FAILED')
  await expect(full.sync.caughtUp()).rejects.toMatchObject({ code: 'SKERRY_STORAGE_FAILED' })
  expect(await full.close()).toBe(1)
  quota.bytes = Infinity
  await device.visit(node, as('bob'))
  expect(await node.state.list('refunds/*')).toEqual([])
  const { sync } = await device.visit(node, as('ada', 2))
  expect(sync.state.refused).toMatchObject([{ write: { path: 'refunds/1' } }])
})

test('an erase with a token that no node has seen fails', async () => {
  const { quota, device } = await rotated('sales/1')
  const eraseAs = async (user: object) => (await device.start(undefined, user)).erase()
  const erasing = (await device.start(undefined, as('ada', 2))).erase({ unsent: true })
  await expect(erasing).rejects.toMatchObject({ code: 'SKERRY_ERASE_USER_UNKNOWN' })
  // A JWT names its user, no token means all users, and then no user is left.
  for (const user of [sue, {}, as('ada', 2)]) await eraseAs(user)
  expect(quota.rows.filter((row) => row.includes('hada'))).toEqual([])
})

test("the storage of a token that a node treats as anonymous is nobody's until it is moved", () => {
  const map = selectByPrincipal({ h: 'app', t1: 'app 2' }, { base: 'app', key: 't1' }, '')
  expect([map['t1'], storagesOfNobody(map)]).toEqual(['app', ['app', 'app 2']])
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

test('a write of a tab that closes before it hears of a move waits for its user', async () => {
  const { node, device, tab } = await unaware()
  await tab.set('sales/2', 1)
  await tab.close()
  await device.visit(node, as('bob'))
  expect((await node.state.list('sales/*')).length).toBe(1)
  await device.visit(node, as('ada', 3))
  expect((await node.state.list('sales/*')).length).toBe(2)
})

test('an erase refuses to discard a late write to a reserved storage', async () => {
  const { tab, other } = await unaware()
  await tab.set('sales/2', 1)
  await expect(other.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
})

test('a connection adopts nothing from a reserved storage that has just passed to the next user', async () => {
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
  ['claims', { reference: {} }, false],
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

test('a new token leaves a storage that another tab has just reused', async () => {
  const { node, quota, device } = await rotated('sales/1')
  await (await device.visit(node, as('ada', 2))).close()
  const storage = sharedByTabs(quota)
  const tab = tablet({ ...as('ada', 3), storage })
  const reuse = vi.spyOn(UserStorage.prototype, 'reuse').mockImplementationOnce(async () => {
    await (await tab.start()).set('sales/2', 1)
    return true
  })
  onTestFinished(() => reuse.mockRestore())
  await device.visit(node, { ...as('bob'), storage })
  expect((await node.state.list('sales/*')).length).toBe(1)
  await tab.visit(node)
  expect((await node.state.list('sales/*')).length).toBe(2)
})

test.for([-3_600_000, 3_600_000])(
  'writes keep their order across a new token, with a clock that is %i ms off',
  async (offMs) => {
    const clock = vi.spyOn(system, 'nowMs').mockImplementation(() => Date.now() + offMs)
    onTestFinished(() => clock.mockRestore())
    const { node, device, arrived } = await knownDevice()
    await (await device.start(undefined, as('ada'))).set('sales/1', 1)
    await (await device.start(undefined, as('ada', 2))).set('sales/2', 1)
    await device.visit(node, as('ada', 2))
    expect(arrived).toEqual(['sales/1', 'sales/2'])
  },
)

test('a write that a full device can not move is counted, and any tab delivers it in its turn', async () => {
  const { node, quota, device, arrived } = await knownDevice()
  await (await device.start(undefined, as('ada'))).set('sales/1', 1)
  await (await device.start(undefined, as('ada', 2))).set('sales/2', 'x'.repeat(20_000))
  quota.bytes = quota.used + 10_000
  const [storage, { held, WebSocket }, line] = [sharedByTabs(quota), stalling(), await lineTo(node)]
  const other = stalling()
  await tablet({ storage }).start(node, { ...as('ada'), WebSocket: other.WebSocket })
  await expect.poll(() => other.held).toHaveLength(1)
  const client = await device.start(line, { ...as('ada', 2), storage, WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  line.cut()
  await client.set('sales/3', 1)
  expect(client.sync.state.pending).toBe(3)
  await expect(client.erase()).rejects.toThrow(/\b3\b/)
  expect(await client.close()).toBe(3)
  for (const at of [0, 1, 2]) {
    await expect.poll(() => other.held[at]).toBeDefined()
    other.held[at]!()
  }
  await expect.poll(() => arrived).toEqual(['sales/1', 'sales/2', 'sales/3'])
})

test("writes stay in order if a full device stores a token's user only with the next write", async () => {
  const { node, quota, device, arrived } = await rotated('sales/1')
  quota.bytes = 0
  const { held, WebSocket } = stalling()
  const line = await lineTo(node)
  const client = await device.start(line, { ...as('ada', 2), WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  line.cut()
  await expect.poll(() => client.sync.state.online).toBe(false)
  quota.bytes = quota.used + 10_000
  await client.set('sales/2', 1)
  await device.visit(node, as('ada', 3))
  expect(arrived).toEqual(['sales/1', 'sales/2'])
})

test("a tab whose storage has passed to the next user repeats its calls in order in its user's own", async () => {
  const { node, device, storage, tab, arrived } = await unaware()
  const bob = await device.start(undefined, { ...as('bob'), storage })
  await bob.set('shared/1', 1)
  const [photo] = await Promise.all([
    tab.files.put(new Blob(['a photo'])),
    tab.sync.keep('mine', ['sales/*']),
    tab.set('sales/2', 1).then(() => tab.set('sales/4', 1)),
    tab.set('sales/3', 1),
  ])
  expect(tab.sync.state).toMatchObject({ principal: 'ada', pending: 3, kept: { mine: {} } })
  await expect(bob.files.get('sales/2', photo)).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  await device.visit(node, { ...as('bob'), storage })
  expect(arrived).toEqual(['sales/1'])
  await device.visit(node, { ...as('ada'), storage })
  expect(arrived).toEqual(['sales/1', 'sales/2', 'sales/3', 'sales/4'])
})

test("a repeated write does not pass to the tab's next user", async () => {
  let { token } = as('ada', 2)
  const { node, device, storage, tab, arrived } = await unaware(() => token)
  await (await device.start(undefined, { ...as('bob'), storage })).set('shared/1', 1)
  const written = tab.set('sales/2', 1)
  token = as('bob').token
  await Promise.allSettled([written, tab.refreshUser()])
  await device.visit(node, { ...as('bob'), storage })
  expect(arrived).toEqual(['sales/1'])
})

test("a device that a new token's files have filled counts and sends them", async () => {
  const { node, quota, device } = await knownDevice()
  const offline = await device.start(undefined, as('ada', 2))
  const texts = ['a', 'b', 'c'].map((letter) => letter.repeat(20_000))
  const photos = await Promise.all(texts.map((text) => offline.files.put(new Blob([text]))))
  await offline.set('sales/1', { photos })
  await offline.close()
  quota.bytes = quota.used
  const { held, WebSocket } = stalling()
  const { sync } = await device.start(node, { ...as('ada', 2), WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  expect(sync.state.files).toMatchObject({ unsent: 3, unsentBytes: 60_000 })
  held[0]!()
  await sync.caughtUp()
  await expect.poll(() => sync.state.files.unsent).toBe(0)
  const { files } = await tablet().visit(node, as('bob'))
  for (const [at, photo] of photos.entries())
    expect(await (await files.get('sales/1', photo)).text()).toBe(texts[at])
})

test('an unmoved file stays unsent while its write is refused', async () => {
  const { node, quota, device } = await rotated('refunds/1')
  const offline = await device.start(undefined, as('ada', 2))
  for (const path of ['refunds/2', 'sales/1'])
    await offline.set(path, { photo: await offline.files.put(new Blob([path])) })
  await offline.close()
  quota.bytes = quota.used + 10_000
  const { sync } = await device.start(node, as('ada', 2))
  await expect(sync.caughtUp()).rejects.toMatchObject({ code: 'SKERRY_STORAGE_FAILED' })
  await expect.poll(() => sync.state.lastError?.code).toBe('SKERRY_STORAGE_FAILED')
  expect(quota.rows.filter((row) => row.includes('"isUnsent":true'))).toEqual([
    expect.stringContaining('refunds/2'),
  ])
})

test("with `device`, another user delivers a user's writes in order across an unseen token", async () => {
  const { node, device, arrived } = await knownDevice()
  await (await device.start(undefined, as('ada'))).set('sales/1', 1)
  await (await device.start(undefined, as('ada', 2))).set('sales/2', 1)
  await device.visit(node, { ...sue, device: true })
  expect(arrived).toEqual(['sales/1', 'sales/2'])
})

test("with `device`, caughtUp() fails while another user's write finds no room, and then delivers it", async () => {
  const { node, quota, device, arrived } = await knownDevice()
  await (await device.start(undefined, as('ada'))).set('sales/1', 'x'.repeat(20_000))
  quota.bytes = quota.used + 10_000
  const { sync } = await device.start(node, { ...sue, device: true })
  await expect(sync.caughtUp()).rejects.toMatchObject({ code: 'SKERRY_STORAGE_FAILED' })
  quota.bytes = Infinity
  await sync.caughtUp()
  expect(arrived).toEqual(['sales/1'])
})

test('an unmoved file stays on the device while its write is still to come', async () => {
  const { node, quota, device } = await rotated('refunds/1')
  const offline = await device.start(undefined, as('ada', 2))
  // Files are sent in the order of their hashes, so this one comes first.
  const waiting = await offline.files.put(new Blob(['b']))
  const sent = await offline.files.put(new Blob(['a']))
  await offline.set('sales/1', { sent })
  await offline.close()
  quota.bytes = quota.used + 10_000
  await device.start(node, as('ada', 2))
  const isUnsent = ({ $file }: typeof sent) =>
    quota.rows.some((row) => row.includes($file) && row.includes('"isUnsent":true'))
  await expect.poll(() => isUnsent(sent)).toBe(false)
  expect(isUnsent(waiting)).toBe(true)
})

test('without Web Locks, an erase leaves a storage assigned that a new token has just taken', async () => {
  vi.stubGlobal('navigator', undefined)
  onTestFinished(() => void vi.unstubAllGlobals())
  const { node, quota, device, arrived } = await rotated('sales/1')
  const storage = sharedByTabs(quota)
  const leaving = await device.visit(node, { ...as('ada', 2), storage })
  const tab = tablet({ ...as('ada', 3), storage })
  const unassign = vi.spyOn(Storages.prototype, 'unassign')
  onTestFinished(() => unassign.mockRestore())
  unassign.mockImplementationOnce(async function (this: Storages, ...given) {
    const client = await tab.start()
    await client.set('sales/2', 1)
    await client.close()
    return this.unassign(...given)
  })
  await leaving.erase()
  await tab.visit(node)
  expect(arrived).toEqual(['sales/1', 'sales/2'])
})

test("a tab that connects before it hears of a move does not deliver the next user's writes", async () => {
  const { node, device, storage, tab, line } = await unaware()
  await (await device.start(undefined, { ...as('bob'), storage })).set('sales/2', 1)
  line.heal()
  await expect.poll(() => tab.sync.state.online).toBe(true)
  await tab.sync.caughtUp()
  expect((await node.state.list('sales/*')).length).toBe(1)
  await device.visit(node, { ...as('bob'), storage })
  expect((await node.state.list('sales/*')).length).toBe(2)
})

test('a download that ends after its user has left is not stored', async () => {
  const { node, quota, device } = await knownDevice()
  const content = new Blob(['a photo'])
  await node.state.set('shared/1', { photo: await node.putFile(content) })
  let finish = () => {}
  const download = vi
    .spyOn(FileTransport.prototype, 'download')
    .mockReturnValueOnce(new Promise((resolve) => (finish = () => resolve(content))))
  onTestFinished(() => download.mockRestore())
  const storage = sharedByTabs(quota)
  let { token } = as('ada')
  const line = await lineTo(node)
  const tab = await tablet({ storage }).start(line, { token: () => token, keep: ['shared/*'] })
  await expect.poll(() => download).toHaveBeenCalled()
  line.cut()
  token = sue.token
  await tab.refreshUser()
  finish()
  await device.visit(node, { ...as('bob'), storage })
  expect(quota.rows.filter((row) => row.includes(btoa('a photo')))).toEqual([])
})
