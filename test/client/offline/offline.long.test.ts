import { expect, onTestFinished, test, vi } from 'vitest'
import { Cutter } from '../../browser/cutter.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { connected, untilOnline } from '../connected.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { scene, cutOff, delivered, laterThan } from './offline-scene.ts'

test('an offline write loses to a newer write, even though it arrives later', async () => {
  const here = await scene()
  const { server, client } = here
  await cutOff(here)
  await client.set('a', 'from the device')
  await client.set('b', 'from the device')
  await laterThan(await client.get('b'))
  await server.state.text.set('a', '"from the node"')
  await delivered(here)
  expect((await client.get('a'))?.data).toBe('from the node')
  expect((await client.get('b'))?.data).toBe('from the device')
})

test('offline reads are served from entries that were watched, read or listed, and otherwise fail at once', async () => {
  const here = await scene()
  const { client } = here
  await client.set('box/a', 1)
  await client.set('other', 2)
  await client.list('box/*')
  await client.get('other')
  await cutOff(here)
  expect((await client.get('box/a'))?.data).toBe(1)
  expect(await client.get('box/none')).toBeNull()
  expect((await client.get('other'))?.data).toBe(2)
  await client.set('own', 3)
  expect((await client.get('own'))?.data).toBe(3)
  await expect(client.get('unknown')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  await expect(client.list('unknown/*')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
})

test('a delivery whose answer is lost is repeated, and changes nothing though it was deleted since', async () => {
  const here = await scene()
  const { server, cutter, client } = here
  let commits = 0
  const unwatch = server.store.watch(({ changes }) => {
    if (changes[0]?.entry.path !== 'a') return
    commits++
    cutter.cut()
  })
  onTestFinished(unwatch)
  expect((await client.set('a', 1)).outcome).toBe('pending')
  await server.state.text.delete('a')
  await delivered(here)
  expect(await server.state.text.get('a')).toBeUndefined()
  expect(commits).toBe(2)
})

test('the outbox survives disconnects at any moment, and each write takes effect once', async () => {
  const here = await scene()
  const { server, cutter, client } = here
  let seen = 0
  const paths = new Map<string, number>()
  onTestFinished(
    server.store.watch(({ changes }) => {
      for (const { entry } of changes) paths.set(entry.path, (paths.get(entry.path) ?? 0) + 1)
      if (++seen % 3 === 0) cutter.drop()
    }),
  )
  const writes: Promise<unknown>[] = []
  for (let n = 0; n < 300; n++) {
    writes.push(client.push('log/*', n))
    if (n % 40 === 39) {
      cutter.cut()
      await Promise.all(writes.splice(0))
      cutter.mend()
    }
  }
  await Promise.all(writes)
  await delivered(here)
  const list = await server.state.text.list('log/*')
  expect(list.map(({ data }) => Number(data)).reverse()).toEqual(
    Array.from({ length: 300 }, (_, n) => n),
  )
  expect([...paths.values()].every((count) => count === 1)).toBe(true)
})

test("a write after a read is newer than the version read, however slow the device's clock", async () => {
  const here = await scene()
  const { server, client } = here
  for (let n = 0; n < 20; n++) {
    await server.state.text.set('a', `${n}`)
    await client.get('a')
    expect((await client.set('a', 'mine')).outcome).toBe('written')
  }
})

// Use a long delay, since a stall of the machine skews the estimate of the clock by half its length.
test('with a latency of 1.2 s, a write or delete made 1 s after another write wins', async () => {
  const server = await runningNode()
  const { host } = await Cutter.open(Number(new URL(server.url).port), 1200)
  const client = connected(host, { offline: true })
  await untilOnline(client)
  for (const path of ['a', 'b']) await server.state.set(path, 'of before')
  await laterThan(await server.state.get('b'), 1000)
  expect((await client.set('a', 'of now')).outcome).toBe('written')
  await client.delete('b')
  expect((await server.state.get('a'))?.data).toBe('of now')
  expect(await server.state.get('b')).toBeNull()
})

test('two clients write to the same paths while disconnected, and end equal to the node', async () => {
  const first = await scene()
  const second = connected(first.cutter.host, { offline: 'second' })
  await untilOnline(second)
  const watches = [first.client, second].map((client) => client.watch('r/*'))
  await cutOff(first)
  await untilOnline(second, false)
  for (let n = 0; n < 60; n++) {
    await first.client.set(`r/${n % 7}`, n)
    if (n % 3 === 0) await second.set(`r/${n % 5}`, -n)
    if (n % 11 === 0) await second.delete(`r/${n % 7}`)
    if (n % 17 === 0) await first.server.state.text.set(`r/${n % 7}`, '"node"')
  }
  await delivered(first)
  await expect.poll(() => second.sync.state).toMatchObject({ online: true, pending: 0 })
  const held = (await first.server.state.text.list('r/*')).map(({ path, data }) => [
    path,
    JSON.parse(data!) as unknown,
  ])
  for (const watch of watches) {
    await expect.poll(() => watch.value?.map(({ path, data }) => [path, data])).toEqual(held)
  }
})

test('a device whose clock is far ahead timestamps its outbox anew, in order, and nothing is refused', async () => {
  // The node's clock stands in January; that of the device shows today.
  const server = await runningNode({}, new ManualEnv())
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  cutter.cut()
  const client = connected(cutter.host, { offline: true })
  await client.set('a', 1)
  await client.set('a', 2)
  await client.set('b', 3)
  cutter.mend()
  await expect.poll(() => client.sync.state).toMatchObject({ online: true, pending: 0 })
  expect(client.sync.state.refused).toEqual([])
  const [b, a] = await server.state.text.list('*')
  expect([a!.data, b!.data]).toEqual(['2', '3'])
  expect(b!.created).toBeGreaterThan(a!.updated)
  expect(b!.created).toBeLessThan(server.store.time() + 60_000_000_000n)
  expect((await client.set('a', 4)).outcome).toBe('written')
})

test('writes of a device with a very slow clock lose if made before its first connection, but not after', async () => {
  const server = await runningNode({}, new ManualEnv(1, 2_500_000_000_000_000_000n))
  await server.state.text.set('a', '"held"')
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  cutter.cut()
  const client = connected(cutter.host, { offline: true })
  await client.set('a', 'of before')
  cutter.mend()
  await expect.poll(() => client.sync.state).toMatchObject({ online: true, pending: 0 })
  expect((await server.state.text.get('a'))?.data).toBe('"held"')
  expect((await client.set('a', 'of now')).outcome).toBe('written')
})

test('a read that waits for the first connection fails with SKERRY_OFFLINE when that connection fails', async () => {
  const { cutter } = await scene()
  cutter.cut()
  vi.useFakeTimers({ toFake: ['setTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const client = connected(cutter.host, { offline: true })
  await expect(client.get('a')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
})

test('stored entries can be read and written while the device waits for its token', async () => {
  const { server, cutter } = await scene()
  cutter.cut()
  const token = () => new Promise<string>(() => undefined)
  const client = connected(server.url, { offline: true, device: true, token })
  expect((await client.set('a', 1)).outcome).toBe('pending')
  expect((await client.get('a'))?.data).toBe(1)
})

test('where the browser refuses IndexedDB, reads go on in memory, and writes need a connection', async () => {
  const open = (): never => {
    throw new DOMException('not in a private window', 'SecurityError')
  }
  vi.stubGlobal('indexedDB', { open })
  onTestFinished(() => void vi.unstubAllGlobals())
  const here = await scene()
  const { server, client } = here
  expect((await client.set('a', 1)).outcome).toBe('written')
  expect((await client.get('a'))?.data).toBe(1)
  await cutOff(here)
  await expect(client.set('a', 2)).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  expect((await client.get('a'))?.data).toBe(1)
  await delivered(here)
  expect((await server.state.text.get('a'))?.data).toBe('1')
})

test('a storage failure remains lastError after the client connects, and the sync state is not ready', async () => {
  const { server } = await scene()
  const failing = vi.spyOn(OutboxStore.prototype, 'contents')
  onTestFinished(() => failing.mockRestore())
  failing.mockRejectedValue(new DOMException('the disk is gone', 'UnknownError'))
  const client = connected(server.url, { offline: true })
  await untilOnline(client)
  expect(client.sync.state).toMatchObject({
    ready: false,
    lastError: { code: 'SKERRY_STORAGE_FAILED' },
  })
})
