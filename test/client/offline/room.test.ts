import { expect, onTestFinished, test, vi } from 'vitest'
import { FileStore } from '../../../src/client/offline/files/file-store.ts'
import { Replica } from '../../../src/client/offline/replica/replica.ts'
import { system } from '../../../src/client/system.ts'
import { arrives, outcome, PATIENT, photo, stored, tokenOf } from '../../features/files/scene.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { Quota } from './quota.ts'
import { tablet } from './tablet.ts'
import { FAILED, KEEP, files, sellUntilFull, shop } from './room-scene.ts'

test('files, cached entries and synced entries are evicted for writes in that order, and are fetched again', async () => {
  const [node, quota] = [await shop(), new Quota(70_000)]
  const device = tablet({ keep: KEEP, storage: quota.storage })
  const online = await device.visit(node)
  await online.list('notes/*')
  await files(online).toMatchObject({ missing: 0 })
  expect(online.sync.state.noRoomFor).toEqual([])

  const offline = await device.start()
  const seen: string[] = []
  offline.sync.subscribe(({ noRoomFor }) => {
    if (noRoomFor.join() !== (seen.at(-1) ?? '')) seen.push(noRoomFor.join())
  })
  const own = await offline.files.put(photo(3000).blob)
  await offline.set('checks/1', own)
  const { sales } = await sellUntilFull(offline)
  expect(seen).toEqual(['files', 'files,entries', 'files,entries,keep'])
  expect(sales.length).toBeGreaterThan(50)
  expect(offline.sync.state).toMatchObject({ complete: false, files: { unsent: 1, error: FAILED } })
  expect(await offline.list('articles/*')).toHaveLength(5)

  const back = await device.start(node)
  await expect.poll(() => back.sync.state).toMatchObject({ online: true, pending: 0 })
  expect(await node.state.keys('sales/*')).toEqual(sales)
  await arrives(node, 'checks/1', own)
  quota.bytes *= 3
  await back.sync.retry()
  await back.sync.caughtUp()
  await files(back).toMatchObject({ missing: 0, error: undefined })
  expect(back.sync.state).toMatchObject({ noRoomFor: [], complete: true })
  expect(await (await device.start()).list('articles/*')).toHaveLength(5)
})

test('an uploaded file stays on a full device until its write, which may go to another node', async () => {
  const [first, second, quota] = [await runningNode(), await runningNode(), new Quota(20_000)]
  const device = tablet({ storage: quota.storage })
  const online = await device.visit(first)
  const file = await online.files.put(photo(6000).blob)
  await files(online).toMatchObject({ unsent: 0 })
  const offline = await device.start()
  await sellUntilFull(offline)
  quota.bytes += 2000
  await offline.set('checks/1', file)
  const back = await device.visit(second)
  await files(back).toMatchObject({ unsent: 0 })
  expect(await outcome(second, 'checks/1', file)).toBe('whole')
  // Now the file gives way.
  await (await device.start()).set('large', 'l'.repeat(quota.bytes - 4000))
})

test('synced entries that do not fit are reported, and writes continue to succeed', async () => {
  const [node, quota] = [await shop(), new Quota(8000)]
  const client = await tablet({ keep: KEEP, storage: quota.storage }).start(node)
  await expect(client.sync.caughtUp()).rejects.toMatchObject(FAILED)
  for (let n = 0; n < 20; n++) await client.push('sales/*', 's'.repeat(1000))
  expect(client.sync.state.noRoomFor).toContain('keep')
  expect(await node.state.keys('sales/*')).toHaveLength(20)
})

test('synced entries are saved if room is freed while an earlier save is still evicting', async () => {
  const [node, quota] = [await shop(), new Quota(Infinity)]
  const client = await tablet({ keep: ['notes/*'], storage: quota.storage }).visit(node)
  quota.bytes = quota.used
  let release!: () => void
  const released = new Promise<void>((resolve) => (release = resolve))
  // Hold the eviction back until caughtUp() has begun its own save.
  const evictShare = vi.spyOn(FileStore.prototype, 'evictShare').mockImplementation(async () => {
    await released
    return false
  })
  onTestFinished(() => evictShare.mockRestore())
  await node.state.set('notes/new', 'n'.repeat(3000))
  await expect.poll(() => evictShare).toHaveBeenCalled()
  quota.bytes = Infinity
  const save = vi.spyOn(Replica.prototype, 'save')
  onTestFinished(() => save.mockRestore())
  const caughtUp = client.sync.caughtUp()
  await expect.poll(() => save).toHaveBeenCalled()
  release()
  await caughtUp
  expect(client.sync.state).toMatchObject({ noRoomFor: [], complete: true })
})

test('a write with a condition is not made if there is no room to record the path of its file', async () => {
  const [node, quota] = [await runningNode(), new Quota(Infinity)]
  const client = await tablet({ storage: quota.storage }).visit(node)
  const file = await client.files.put(photo(100).blob)
  await files(client).toMatchObject({ unsent: 0 })
  quota.bytes = 0
  await expect(client.set('checks/1', file, { ifNoneMatch: '*' })).rejects.toMatchObject(FAILED)
  expect(await node.state.get('checks/1')).toBeNull()
})

test('a file is sent for a write with a condition, but not for one that was refused', async () => {
  const client = await tablet().visit(await runningNode())
  const file = await client.files.put(photo(100).blob)
  const fetched = vi.spyOn(system, 'fetch')
  onTestFinished(() => fetched.mockRestore())
  await expect(client.set('checks/0', file, { ifMatch: '*' })).rejects.toThrow()
  await client.set('checks/1', file, { ifNoneMatch: '*' })
  await files(client).toMatchObject({ unsent: 0 })
  const paths = fetched.mock.calls.flatMap(([url]) => new URL(url).searchParams.getAll('path'))
  expect(new Set(paths)).toEqual(new Set(['checks/1']))
})

test('a file is sent for an accepted write whose tab had no room for more, and ended after the delivery', async () => {
  const [node, device] = [await runningNode(), tablet()]
  const client = await device.visit(node)
  const file = await client.files.put(photo(100).blob)
  await files(client).toMatchObject({ unsent: 0 })
  const update = vi.spyOn(FileStore.prototype, 'update').mockRejectedValue(new Error('ENOSPC'))
  onTestFinished(() => update.mockRestore())
  await client.set('checks/1', file)
  await client.sync.caughtUp()
  await client.close()
  update.mockRestore()
  const fetched = vi.spyOn(system, 'fetch')
  onTestFinished(() => fetched.mockRestore())
  await device.visit(node)
  await expect
    .poll(() => fetched.mock.calls.map(([url]) => url).join(), PATIENT)
    .toContain('path=checks%2F1')
})

test('a file that is too large keeps no smaller one from being fetched', async () => {
  const node = await runningNode()
  for (const [name, size] of Object.entries({ a: 1000, b: 90_000, c: 1000, d: 1000 }))
    await stored(node, `articles/${name}`, size)
  const client = await tablet({ keep: KEEP, storage: new Quota(30_000).storage }).visit(node)
  await files(client).toMatchObject({ missing: 1, error: FAILED })
  expect(client.sync.state).toMatchObject({ noRoomFor: ['files'], complete: true })
})

test("another user's entries and files are evicted, but not their unsent writes", async () => {
  const permissions = [{ verbs: ['read', 'write'] }]
  const node = await shop({ tokenFile: await tokenFileOf({ ada: permissions, bob: permissions }) })
  const quota = new Quota(50_000)
  const device = tablet({ storage: quota.storage })
  const ada = { token: tokenOf('ada'), keep: KEEP }
  await files(await device.visit(node, ada)).toMatchObject({ missing: 0 })
  await (await device.start(undefined, ada)).set('of-ada', 1)
  quota.bytes = quota.used
  const { sales } = await sellUntilFull(await device.start(undefined, { token: tokenOf('bob') }))
  expect(sales.length).toBeGreaterThan(28)
  await device.visit(node, { token: tokenOf('bob') })
  await device.visit(node, { token: tokenOf('ada') })
  expect(await node.state.get('of-ada')).toMatchObject({ data: 1 })
})

test('a write that waits for room is not overtaken, and one that never fits fails alone', async () => {
  const [node, quota] = [await shop(), new Quota(70_000)]
  const device = tablet({ keep: KEEP, storage: quota.storage })
  await files(await device.visit(node)).toMatchObject({ missing: 0 })
  quota.bytes = quota.used + 2000
  const client = await device.start()
  await client.get('articles/1')
  const writes = [5000, 100_000, 1].map((size) => client.set('cart', 'c'.repeat(size)))
  expect(await Promise.allSettled(writes)).toMatchObject([
    { value: {} },
    { reason: FAILED },
    { value: {} },
  ])
  expect(await client.get('cart')).toMatchObject({ data: 'c' })
})
