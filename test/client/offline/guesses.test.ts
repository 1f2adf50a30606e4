import { expect, test, vi } from 'vitest'
import { type Action, runAction } from '../../../src/client.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { partsOf } from '../../../src/client/offline/parts.ts'
import { Overlay } from '../../../src/client/offline/replica/overlay.ts'
import { EntryTable } from '../../../src/client/offline/replica/table.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'
import type { PendingWrite } from '../../../src/client/writes.ts'
import { entry, pass, scriptedClient } from '../scripted.ts'

const SEAT = 'seats/a'
const FAILED = { code: 'SKERRY_ACTION_FAILED', status: 424, message: 'failed' }
const REFUSED = { code: 'SKERRY_ACTION_REFUSED', status: 409, message: 'no' }

const hanging: Action<unknown> = { run: () => new Promise(() => undefined) }

async function connectedClient() {
  const { client, socket } = await scriptedClient({ offline: true })
  await socket().greet()
  const delivered = () =>
    socket()
      .all('deliver')
      .flatMap(({ data }) => data as PendingWrite[])
      .map(({ kind, path }) => `${kind} ${path.replace(/\/\w+$/, '')}`)
  return { client, socket, delivered }
}

test('a call keeps its place among the writes, and its guess sees only the earlier ones', async () => {
  const { client } = await scriptedClient({ offline: true })
  const double: Action<unknown> = {
    async run(read) {
      const { data } = (await read.get<number>(SEAT))!
      return [{ op: 'set', path: 'seats/b', data: data * 2 }]
    },
  }
  await Promise.all([
    client.set(SEAT, 1),
    runAction(client, 'double/*', double, {}),
    client.set(SEAT, 5),
    runAction(client, 'clear/*', { run: () => [{ op: 'set', path: 'seats/c', data: 0 }] }, {}),
    client.set('seats/c', 'later'),
  ])
  const shown = await Promise.all([client.get('seats/b'), client.get('seats/c')])
  expect(shown).toMatchObject([{ data: 2 }, { data: 'later' }])
})

test('a guess never asks the node, and while connected reads no entry that is not kept', async () => {
  const { client, socket, delivered } = await connectedClient()
  const reading = client.get(SEAT)
  await pass()
  await socket().say(socket().all('get')[0]!.id, { result: entry(SEAT, 'taken') })
  await reading
  const book: Action<unknown> = {
    run: async (read, _args, { refuse }) => ((await read.get(SEAT)) ? refuse('taken') : []),
  }
  void runAction(client, 'book/*', book, {})
  await pass()
  expect([socket().all('get').length, delivered()]).toEqual([1, ['set _skerry/call/book']])
})

test('a read of what the device lacks ends the guess, and leaves no rejection that nobody handles', async () => {
  const { client, delivered } = await connectedClient()
  const settled = vi.fn()
  const book: Action<unknown> = {
    async run(read) {
      await Promise.all([SEAT, 'prices/a'].map((path) => read.get(path).then(settled, settled)))
      return []
    },
  }
  void runAction(client, 'book/*', book, {})
  await pass()
  expect([settled.mock.calls, delivered()]).toEqual([[], ['set _skerry/call/book']])
})

test('guesses that hang hold up their calls and later writes for a second in all', async () => {
  const { client } = await scriptedClient({ offline: true })
  for (let left = 3; left > 0; left--) void runAction(client, 'ship/*', hanging, {})
  void client.set('notes/1', 1)
  await pass()
  await pass(990)
  expect(client.sync.state.pending).toBe(0)
  await pass(20)
  expect(client.sync.state.pending).toBe(4)
})

const SET = { op: 'set', path: SEAT, data: 1 }

test.for<[string, (...given: Parameters<Action<unknown>['run']>) => unknown]>([
  ['returned no list', () => undefined],
  ['returned one write', () => SET],
  ['returned promises', () => [Promise.resolve(SET)]],
  [
    'returned before its reads',
    (read, _args, { refuse }) => {
      void read.get(SEAT).then(() => refuse('too late'))
      return [SET]
    },
  ],
])('a function that has %s fails on the device, and nothing is queued', async ([words, run]) => {
  const { client } = await scriptedClient({ offline: true })
  await client.set(SEAT, 0)
  await expect(runAction(client, 'book/*', { run: run as never }, {})).rejects.toMatchObject({
    code: 'SKERRY_CALL_MISTAKEN',
    message: expect.stringContaining(words) as string,
  })
  await pass()
  expect(client.sync.state.pending).toBe(1)
})

test('an asynchronous schema is awaited', async () => {
  const { client } = await scriptedClient({ offline: true })
  const run = vi.fn<Action<unknown>['run']>(() => [])
  const callWith = (validate: () => Promise<object>) =>
    runAction<unknown, unknown>(
      client,
      'book/*',
      { schema: { '~standard': { vendor: 'test', validate } }, run },
      {},
    )
  await expect(callWith(async () => ({ issues: [{ message: 'too long' }] }))).rejects.toMatchObject(
    {
      code: 'SKERRY_SCHEMA_VIOLATED',
    },
  )
  await expect(callWith(() => Promise.reject(new Error('no address')))).rejects.toThrow(
    'no address',
  )
  await callWith(async () => ({ value: 'parsed' }))
  expect([run.mock.calls.map(([, args]) => args), client.sync.state.pending]).toEqual([
    ['parsed'],
    1,
  ])
})

function callOf(stamp: bigint, ...guess: object[]): PendingWrite {
  const path = `_skerry/call/act/${stamp}`
  return {
    kind: 'batch',
    path,
    stamp,
    data: [{ kind: 'set', path, data: {}, replaces: false }, ...guess],
  }
}

test('a guess shows above a newer version, as does the write after it', () => {
  const table = new EntryTable(() => 0)
  const overlay = new Overlay(table)
  const store = (stamp: bigint) =>
    table.set(SEAT, {
      path: SEAT,
      created: stamp,
      updated: 0n,
      data: '"stored"',
      node: '',
      atMs: 0,
    })
  const shown = () => overlay.get(SEAT)?.data
  store(100n)
  overlay.change({ appended: [{ kind: 'set', path: SEAT, data: 'before', stamp: 1n }] })
  expect(shown()).toBe('"stored"')
  overlay.change({ appended: partsOf(callOf(10n, { kind: 'set', path: SEAT, data: 'guess' })) })
  expect(shown()).toBe('"guess"')
  overlay.change({ appended: [{ kind: 'set', path: SEAT, data: 'after', stamp: 11n }] })
  expect(shown()).toBe('"after"')
  store(200n)
  expect(shown()).toBe('"after"')
})

async function outboxWith(...writes: PendingWrite[]) {
  const store = new OutboxStore(new Storage(system, (begin) => begin(new MemoryEngine())))
  const append = (write: PendingWrite) => store.append((record) => [record, write])
  for (const write of writes) await append(write)
  const answer = (write: PendingWrite, error: typeof FAILED) =>
    store.settle({
      settled: [write],
      written: new Set(),
      refused: [{ write, error }],
      overruled: [],
    })
  const retry = (stamp: bigint, isManual = false) =>
    store.requeue(({ write }) => write.stamp === stamp, 'a'.repeat(32), isManual)
  const pending = async () => (await store.outgoing()).writes.map(({ stamp }) => stamp)
  return { store, append, answer, retry, pending }
}

const booking = callOf(10n, { kind: 'set', path: SEAT, data: {}, replaces: false })
const payment = callOf(20n, { kind: 'patch', path: SEAT, data: { isPaid: true } })
const undo: PendingWrite = { kind: 'patch', path: SEAT, data: { isPaid: false }, stamp: 30n }

test('a write that is made between the error of a call and its hold waits for that call', async () => {
  const { store, append, answer, retry, pending } = await outboxWith(booking)
  await answer(booking, FAILED)
  await append(undo)
  await store.hold([booking])
  expect(await pending()).toEqual([])
  await retry(booking.stamp, true)
  expect(await pending()).toEqual([10n, 30n])
})

test('the automatic retry of a call leaves a write alone that also builds on a held one', async () => {
  const { store, answer, retry, pending } = await outboxWith(booking, payment, undo)
  await answer(booking, FAILED)
  await store.hold([payment])
  await retry(booking.stamp)
  expect(await pending()).toEqual([10n])
})

test('so it does if that call is held for a second time, after a retry by hand', async () => {
  const { store, append, answer, retry, pending } = await outboxWith(booking, payment)
  await answer(booking, FAILED)
  await store.hold([payment])
  await retry(booking.stamp, true)
  await append(undo)
  await answer(booking, FAILED)
  await retry(booking.stamp)
  expect(await pending()).toEqual([10n])
})

test('a call that waits for a failed one is retried with it, though the call between them is refused', async () => {
  const count = (path: string) => ({ kind: 'set', path, data: 1, replaces: true })
  const failing = callOf(5n, count('numbers/a'))
  const between = callOf(20n, count('numbers/a'), count('numbers/b'), count(SEAT))
  const last = callOf(30n, count('numbers/b'))
  const { answer, retry, pending } = await outboxWith(failing, booking, between, last)
  await answer(failing, FAILED)
  await answer(booking, REFUSED)
  await retry(failing.stamp)
  expect(await pending()).toEqual([5n, 30n])
})

test("writes that another tab has delivered with their call don't stay refused", async () => {
  const { store, answer } = await outboxWith(booking, undo)
  await answer(booking, FAILED)
  await store.settle({
    settled: [booking, undo],
    written: new Set([undo]),
    refused: [],
    overruled: [],
  })
  expect((await store.outgoing()).refused).toEqual([])
})
