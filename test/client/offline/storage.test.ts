import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Deliveries, exclusively } from '../../../src/client/offline/outbox/delivery.ts'
import { lifetimeOf } from '../../../src/client/offline/storage/open.ts'
import type { Platform } from '../../../src/client/platform.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { selectByPrincipal } from '../../../src/client/offline/session/storage-map.ts'
import type { PendingWrite } from '../../../src/client/writes.ts'
import { partsOf } from '../../../src/client/offline/parts.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { Quota } from './quota.ts'
import { system } from '../../../src/client/system.ts'
import { type Takeover, takeOver } from '../../../src/client/offline/session/takeover.ts'
import type { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { UserStorage } from '../../../src/client/offline/session/user-storage.ts'
import { openOutbox, storeOn } from './outboxes.ts'
import { CALL_MARK } from '../../../src/core/action.ts'
import { HELLO } from '../greeting.ts'

const error = { code: 'SKERRY_FORBIDDEN', status: 403, message: 'no' }
const set = (path: string, stamp: bigint, data: unknown = 1): PendingWrite => {
  return { kind: 'set', path, stamp, data }
}

async function storageWith(...writes: PendingWrite[]) {
  const storage = storeOn()
  for (const write of writes)
    await storage.append((held) => [{ ...held, mark: write.stamp }, write])
  return storage
}

const move = (from: OutboxStore, into: OutboxStore, by: Partial<Takeover> = {}) =>
  takeOver(from.storage, into.storage, {
    platform: system,
    author: 'ada',
    taker: 'till',
    isDevice: true,
    ...by,
  })

async function recordOf(storage: OutboxStore) {
  let found = {}
  await storage.rewrite((record, writes) => [(found = record), writes])
  return found as { client: string; mark: bigint; delivered: bigint }
}

const landed = (...settled: PendingWrite[]) => ({
  settled,
  written: new Set(settled),
  refused: [],
  overruled: [],
})
const refused = (write: PendingWrite) => {
  return {
    settled: [write],
    written: new Set<PendingWrite>(),
    refused: [{ write, error }],
    overruled: [],
  }
}

describe('the storage', () => {
  test('never lowers its delivered timestamp, nor raises it for a refused write', async () => {
    const [first, second, third] = [set('a', 1n), set('b', 2n), set('c', 3n)]
    const storage = await storageWith(first, second, third)
    for (const settlement of [landed(second), landed(first), refused(third)])
      await storage.settle(settlement)
    expect(await recordOf(storage)).toMatchObject({ delivered: 2n })
  })

  test('stops listing a call as refused once another tab has delivered it', async () => {
    const call = set(`${CALL_MARK}book/1`, 1n)
    const storage = await storageWith(call)
    await storage.settle(refused(call))
    expect((await storage.outgoing()).refused).toHaveLength(1)
    await storage.settle({ ...landed(), settled: [call] })
    expect((await storage.outgoing()).refused).toEqual([])
  })

  test.each([0, 1])('keeps a batch on a full device if its part %i has to wait', async (place) => {
    const quota = new Quota(Infinity)
    const storage = storeOn(await quota.storage('till'))
    const batch: PendingWrite = { ...set('a', 3n, [set('a', 0n), set('b', 0n)]), kind: 'batch' }
    for (const write of [set('c', 1n), batch]) await storage.append((held) => [held, write])
    const parts = partsOf(batch)
    const settled = [set('c', 1n), ...parts]
    const written = new Set(settled.filter((part) => part !== parts[place]))
    quota.bytes = 0
    await expect(
      storage.settle({
        settled,
        written,
        refused: [{ write: parts[place]!, error }],
        overruled: [],
      }),
    ).rejects.toThrow('full')
    expect((await storage.outgoing()).writes).toEqual([batch])
  })

  test.each(['erase', 'recycle'] as const)(
    'holds no entries and no overruled writes after %s',
    async (end) => {
      const storage = await storageWith(set('a', 1n), set('b', 2n))
      const bytes = { own: storeOn().storage, cache: storeOn().storage }
      const user = new UserStorage(system, 'till', storage.storage, bytes)
      await user.entries.save([], async ({ blocks }) => blocks.put({ pattern: 'c', lines: '[]' }))
      await storage.settle({ ...landed(), overruled: [{ write: set('c', 3n), partly: false }] })
      await storage.settle(refused(set('a', 1n)))
      await (end === 'erase' ? user.erase({ unsent: true }) : user.recycle())
      await storage.storage.open()
      const writes = end === 'erase' ? [] : [{ path: 'b' }]
      expect(await storage.outgoing()).toMatchObject({
        writes,
        refused: end === 'erase' ? [] : [{ error }],
      })
      expect([await user.entries.rows(), (await storage.contents()).overruled]).toEqual([[], []])
    },
  )

  test('has a new client id after an erase', async () => {
    const storage = await storageWith()
    const { client } = await recordOf(storage)
    await storage.storage.erase()
    await storage.storage.open()
    expect((await recordOf(storage)).client).not.toBe(client)
  })

  test('takes over waiting and refused writes, but no delivered ones', async () => {
    const add = { ...set('c', 9n), kind: 'add' } as const
    const [from, into] = [await storageWith(set('a', 1n), set('b', 2n), add), await storageWith()]
    const { client } = await recordOf(from)
    await from.settle(landed(set('a', 1n)))
    await from.settle(refused(set('b', 2n)))
    expect(await move(from, into)).toBe(2)
    const { writes } = await into.outgoing()
    expect(writes).toMatchObject([{ path: 'b' }, { path: 'c', client, outbox: client }])
    expect(await recordOf(into)).toMatchObject({ mark: 9n })
    expect(await from.outgoing()).toMatchObject({ writes: [], refused: [] })
    expect((await recordOf(from)).client).not.toBe(client)
  })

  test('gets no second copy of a write from a refusal that comes after a takeover', async () => {
    const [from, into] = [await storageWith(set('a', 1n)), await storageWith()]
    await move(from, into)
    await from.settle(refused(set('a', 1n)))
    expect(await from.outgoing()).toMatchObject({ writes: [], refused: [] })
  })

  test('keeps the outbox id of a write that is refused during a takeover', async () => {
    const storage = await storageWith(set('a', 1n))
    const { client } = await recordOf(storage)
    // A collision of timestamps ends the takeover halfway.
    await move(storage, await storageWith(set('b', 1n)))
    await storage.settle(refused(set('a', 1n)))
    expect((await storage.outgoing()).refused).toMatchObject([{ write: { outbox: client } }])
  })

  test('loses no write if two users take over from each other at once', async () => {
    for (let lag = 0; lag < 80; lag += 2) {
      const [one, other] = [await storageWith(set('a', 1n)), await storageWith(set('b', 2n))]
      const first = move(one, other)
      for (let turn = 0; turn < lag; turn++) await Promise.resolve()
      await Promise.all([first, move(other, one)])
      const left = [...(await one.outgoing()).writes, ...(await other.outgoing()).writes]
      expect(new Set(left.map(({ path }) => path)), `lag ${lag}`).toEqual(new Set(['a', 'b']))
    }
  })

  test.each([
    ['another person', { taker: 'sue' }, true],
    ['an anonymous visitor', { taker: undefined }, true],
    ['its author', { taker: 'ada' }, false],
    ["the device's token", { isDevice: true }, false],
  ])('that %s takes over holds a refused write, also in mid-retry: %j', async (_, by, isHeld) => {
    const ada = await storageWith(set('a', 1n), set('b', 2n), set('c', 3n))
    await ada.settle(refused(set('a', 1n)))
    await ada.requeue(() => true, 'retry')
    await ada.settle(refused(set('b', 2n)))
    // The writes pass through the storage of a third user.
    const [bob, last] = [await storageWith(), await storageWith()]
    await move(ada, bob, { taker: 'bob', isDevice: false })
    await move(bob, last, { author: 'bob', isDevice: false, ...by })
    const { writes, refused: held } = await last.outgoing()
    expect(writes.map(({ path }) => path)).toEqual(isHeld ? ['c'] : ['a', 'b', 'c'])
    const expected = { held: true, error, write: { author: 'ada' } }
    expect(held).toMatchObject(isHeld ? [expected, expected] : [])
  })

  test('takes over nothing while a timestamp collides with one of its own', async () => {
    const [from, into] = [await storageWith(set('a', 1n)), await storageWith(set('b', 1n))]
    expect(await move(from, into)).toBe(0)
    await into.settle(refused(set('b', 1n)))
    expect(await move(from, into)).toBe(0)
    expect((await from.outgoing()).writes).toMatchObject([{ path: 'a' }])
  })
})

test('a delivery has at most 100 writes, parts of batches included, and one client', () => {
  const sizes = (writes: PendingWrite[]) =>
    Array.from(
      new Deliveries({ client: 'c', writes, refused: [], retried: new Set() }),
      ({ writes }) => writes.length,
    )
  const many = Array.from({ length: 201 }, (_, n) => set('a', BigInt(n + 1)))
  expect(sizes(many)).toEqual([100, 100, 1])
  const batch = { ...set('a', 1000n, many.slice(0, 99)), kind: 'batch' } as const
  expect(sizes([set('a', 1n), batch, set('a', 1001n)])).toEqual([2, 1])
  expect(sizes([set('a', 1n), { ...set('a', 2n), client: 'other' }])).toEqual([1, 1])
})

test('the map of storages keeps the newest 100 tokens, and those that nobody owns', () => {
  let places: Record<string, string> = { tunknown: 'other' }
  for (let n = 0; n < 101; n++) {
    places = selectByPrincipal(places, { base: 'own', key: `t${n}` }, 'ada')
  }
  expect(['tunknown', 't0', 't1', 'hada'].map((key) => places[key])).toEqual([
    ...['other', undefined, 'own', 'own'],
  ])
})

test.each([
  ['a known principal gets its storage', 'ada', 'new', 'A'],
  ['a new principal takes a storage without owner', 'cy', 'new', 'new'],
  ["a new principal never takes another's storage", 'cy', 'A', 'base'],
  ["a known principal never stays in another's storage", 'bob', 'A', 'B'],
])('%s', (_, ...[holder, name, last]) => {
  const user = { base: 'base', key: 't' }
  const places = selectByPrincipal({ hada: 'A', hbob: 'B', t: name }, user, holder)
  expect(places).toMatchObject({ hada: 'A', hbob: 'B', last, t: last })
})

test.each([
  [{ vendor: 'Apple Computer' }, false, 'week'],
  [{ vendor: 'Apple Computer', standalone: true }, false, 'lasting'],
  [{ vendor: 'Apple Computer' }, true, 'lasting'],
  [{ vendor: 'Google Inc.' }, false, 'lasting'],
])('storage in %j, installed: %s, has the lifetime %s', (navigator, matches, lifetime) => {
  onTestFinished(() => void vi.unstubAllGlobals())
  vi.stubGlobal('navigator', navigator).stubGlobal('matchMedia', () => ({ matches }))
  expect([lifetimeOf(system, true), lifetimeOf(system, false)]).toEqual([lifetime, 'memory'])
})

describe('tabs', () => {
  function tabPlatform(globals: Platform['globals']) {
    const env = new VirtualEnv()
    const after = (ms: number, run: () => void) => env.setTimer(ms, run)
    return { env, platform: { ...system, globals, after } }
  }

  test('deliver without the lock after waiting 10 s for it, and never twice', async () => {
    let isFree = false
    const request = <T>(_: string, { signal }: { signal: AbortSignal }, run: () => Promise<T>) =>
      isFree ? run() : new Promise<T>((_, reject) => (signal.onabort = () => reject(new Error())))
    // The holder is not frozen, and says so.
    class BroadcastChannel {
      listener?: (event: { data: unknown }) => void
      addEventListener = (_: string, listener: this['listener']) => void (this.listener = listener)
      postMessage = () => this.listener?.({ data: 'alive' })
      close() {}
    }
    const { env, platform } = tabPlatform({ navigator: { locks: { request } }, BroadcastChannel })
    const run = vi.fn(() => Promise.reject(new Error('lost')))
    const waiting = exclusively(platform, 'o', run)
    env.advance(9999)
    await turnEnd()
    expect(run).not.toHaveBeenCalled()
    env.advance(1)
    await expect(waiting).rejects.toThrow('lost')
    isFree = true
    await expect(exclusively(platform, 'o', run)).rejects.toThrow('lost')
    expect([run.mock.calls.length, env.timers]).toEqual([2, 0])
  })

  test("see each other's writes, refusals, retries and dismissals, until they close", async () => {
    const channels = new Map<object, () => void>()
    class BroadcastChannel {
      addEventListener = (_: string, listener: (event: { data: unknown }) => void) =>
        void channels.set(this, () => listener({ data: null }))
      postMessage = () => channels.forEach((listener, other) => other === this || listener())
      close = () => void channels.delete(this)
    }
    const { env, platform } = tabPlatform({ BroadcastChannel })
    const storage = await storageWith()
    const ask = () => Promise.resolve(JSON.stringify([{ error }]))
    const tab = () => {
      const status = new SyncStatus(() => Promise.resolve(), false)
      const user = { name: 'o', status, platform, ask, reconnect: vi.fn(), changed: vi.fn() }
      return openOutbox(storage, user)
    }
    const [one, other] = [await tab(), await tab()]
    const seenAfter = async (step: Promise<unknown>) => {
      await step.then(turnEnd)
      env.advance(100)
      await turnEnd()
      return [other.writes.length, other.refused.length]
    }
    const hello = { ...HELLO, time: BigInt(Date.now()) * 1_000_000n }
    expect(await seenAfter(one.write([{ op: 'set', path: 'a', data: 1 }]))).toEqual([1, 0])
    expect(await seenAfter(one.opened(hello))).toEqual([0, 1])
    one.lost()
    expect(await seenAfter(one.retry(() => true))).toEqual([1, 0])
    expect(await seenAfter(one.opened(hello))).toEqual([0, 1])
    expect(await seenAfter(one.dismiss(() => true))).toEqual([0, 0])
    await other.dismiss(() => true)
    for (const outbox of [one, other]) outbox.close()
    expect([channels.size, env.timers]).toEqual([0, 0])
  })
})

test("once a node has greeted a visitor, a start without a token no longer opens a cookie's user", () => {
  const places = selectByPrincipal({ hada: 'A', t0: 'A' }, { base: 'A', key: 't0' }, '')
  expect(places).toEqual({ hada: 'A', t0: 'A 2', h: 'A 2', last: 'A 2' })
})
