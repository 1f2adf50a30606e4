import { expect, onTestFinished, test, vi } from 'vitest'
import { type OutboxHost, tellTabs } from '../../../src/client/offline/outbox/outbox.ts'
import type { Broadcast, Locks, Platform } from '../../../src/client/platform.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { system } from '../../../src/client/system.ts'
import { HELLO } from '../greeting.ts'
import { openOutbox, storeOn } from './outboxes.ts'

/** Opens the outboxes of tabs that share a storage. Their messages need no real time. */
function browser() {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const channels = new Map<BroadcastChannel, (event: { data: unknown }) => void>()
  class BroadcastChannel implements Broadcast {
    readonly name: string
    constructor(name: string) {
      this.name = name
    }
    postMessage(data: unknown): void {
      for (const [channel, listener] of channels)
        if (channel !== this && channel.name === this.name) listener({ data })
    }
    addEventListener(_type: 'message', listener: (event: { data: unknown }) => void): void {
      channels.set(this, listener)
    }
    close(): void {
      channels.delete(this)
    }
  }
  const { locks } = navigator as { locks: Locks }
  const platform: Platform = { ...system, globals: { BroadcastChannel, navigator: { locks } } }
  const name = crypto.randomUUID()
  const store = storeOn()

  async function open(host: Partial<OutboxHost> = {}) {
    const outbox = await openOutbox(store, {
      name,
      platform,
      status: new SyncStatus(() => Promise.resolve(), false),
      ask: vi.fn(),
      reconnect: vi.fn(),
      changed: vi.fn(),
      ...host,
    })
    onTestFinished(() => outbox.close())
    return outbox
  }
  return { open, store, tellErased: () => tellTabs(platform, name, 'erased') }
}

const note = (n: number) => [{ op: 'set', path: `notes/${n}`, data: n } as const]

// No tab can store a write while the outbox is read, which takes long after a day offline.
test('a tab reads the outbox twice for all that another tab writes during its slow read', async () => {
  const { open, store } = browser()
  const writer = await open()
  const reader = await open()
  const disk = Promise.withResolvers<void>()
  const read = store.contents.bind(store)
  const reads = vi.spyOn(store, 'contents').mockImplementation(async () => {
    const contents = await read()
    await disk.promise
    return contents
  })
  for (let n = 0; n < 10; n++) {
    await writer.write(note(n))
    await vi.advanceTimersByTimeAsync(1000)
  }
  disk.resolve()
  await vi.advanceTimersByTimeAsync(1000)
  expect(reader.pending).toBe(10)
  expect(reads).toHaveBeenCalledTimes(2)
})

/** Opens a tab beside one that has a long outbox, and adds a write to it during each read. */
async function besideBusyTab() {
  const { open, store, tellErased } = browser()
  const writer = await open()
  await Promise.all(Array.from({ length: 1000 }, (_, n) => writer.write(note(n))))
  const reader = await open()
  const read = store.contents.bind(store)
  const reads = vi.spyOn(store, 'contents').mockImplementation(async () => {
    const contents = await read()
    await writer.write(note(writer.pending))
    return contents
  })
  await writer.write(note(1000))
  await vi.advanceTimersByTimeAsync(100)
  return { writer, reader, reads, tellErased }
}

test('a tab seldom reads a long outbox that another tab keeps changing', async () => {
  const { reader, reads } = await besideBusyTab()
  expect(reader.pending).toBe(1001)
  await vi.advanceTimersByTimeAsync(3500)
  expect(reads).toHaveBeenCalledTimes(4)
  expect(reader.pending).toBe(1004)
})

test('a tab ends its pause between the reads of a long outbox to check for an erase', async () => {
  const { writer, reads, tellErased } = await besideBusyTab()
  writer.close()
  tellErased()
  await vi.advanceTimersByTimeAsync(100)
  expect(reads).toHaveBeenCalledTimes(2)
})

test('a tab that loads its entries on demand starts while another tab goes on writing', async () => {
  const { open } = browser()
  const writer = await open()
  await writer.write(note(0))
  const loaded = new Set<string>()
  const reader = await open({
    loadBases(writes) {
      if (writes.every(({ path }) => loaded.has(path))) return undefined
      for (const { path } of writes) loaded.add(path)
      return loaded.size < 10 ? writer.write(note(loaded.size)).then(() => undefined) : undefined
    },
  })
  expect(reader.pending).toBe(1)
})

test('a tab still shows a write that it has made while it loaded the entries for that of another', async () => {
  const { open } = browser()
  const writer = await open()
  const loadBases = vi.fn<NonNullable<OutboxHost['loadBases']>>()
  const reader = await open({ loadBases })
  loadBases.mockImplementationOnce(async () => void (await reader.write(note(1))))
  await writer.write(note(0))
  await vi.advanceTimersByTimeAsync(1000)
  expect(reader.writes.map(({ path }) => path)).toEqual(['notes/0', 'notes/1'])
})

test('a tab that goes on writing shows the writes of another', async () => {
  const { open, store } = browser()
  const first = await open()
  const second = await open()
  await first.write(note(0))
  const read = store.contents.bind(store)
  // Each read queues behind a write of its own tab.
  const reads = vi.spyOn(store, 'contents').mockImplementation(async () => {
    if (second.pending < 10) await second.write(note(second.pending + 1))
    return read()
  })
  await second.refresh()
  expect(second.writes.map(({ path }) => path)).toEqual(['notes/0', 'notes/1'])
  expect(reads).toHaveBeenCalledTimes(1)
})

test('a tab leaves a backlog to the one that delivers it, until that gets no more answers', async () => {
  const { open } = browser()
  const answers: (() => void)[] = []
  const first = await open({
    async ask(fields) {
      await new Promise<void>((resolve) => answers.push(resolve))
      return JSON.stringify(fields.match(/"stamp":/g)!.map(() => ({ outcome: 'written' })))
    },
  })
  const ask = vi.fn(() => new Promise<string>(() => undefined))
  const second = await open({ ask })
  await Promise.all(Array.from({ length: 600 }, (_, n) => first.write(note(n))))
  const hello = { ...HELLO, time: BigInt(Date.now()) * 1_000_000n }
  await first.opened(hello)
  await expect.poll(() => answers).toHaveLength(1)
  await second.opened(hello)
  for (let message = 0; message < 4; message++) {
    await vi.advanceTimersByTimeAsync(8000)
    answers.shift()!()
  }
  await vi.advanceTimersByTimeAsync(8000)
  expect([first.pending, ask.mock.calls.length]).toEqual([200, 0])
  await vi.advanceTimersByTimeAsync(20_000)
  await expect.poll(() => ask).toHaveBeenCalled()
})
