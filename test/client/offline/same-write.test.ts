import { describe, expect, test } from 'vitest'
import { ClientError } from '../../../src/client/error.ts'
import type { WriteResult } from '../../../src/client/offline/node-requests.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { settlementOf } from '../../../src/client/offline/outbox/settlement.ts'
import { Timestamps } from '../../../src/client/offline/outbox/timestamps.ts'
import { SavedEntries } from '../../../src/client/offline/replica/saved-entries.ts'
import { takeOver } from '../../../src/client/offline/session/takeover.ts'
import { keyValueStorage } from '../../../src/client/offline/storage/key-value.ts'
import type { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'
import type { PendingWrite } from '../../../src/client/writes.ts'
import { CALL_MARK } from '../../../src/core/action.ts'
import { storeOn } from './outboxes.ts'

const X = 1000n
const CALL = `${CALL_MARK}sell/1`
const WRITTEN: WriteResult = { outcome: 'written' }
const REFUSED: WriteResult = {
  error: new ClientError({ code: 'SKERRY_FORBIDDEN', status: 403, message: 'no' }),
}
const TAKEOVER = { platform: system, author: 'sue', taker: 'ada', isDevice: true }

const sale = (user: string, path = 'sales/1'): PendingWrite => ({
  kind: 'set',
  path,
  data: user,
  stamp: X,
  startId: user,
})

async function storeWith(write: PendingWrite, store = storeOn()): Promise<OutboxStore> {
  await store.append((record) => [record, write])
  return store
}

function answer(store: OutboxStore, write: PendingWrite, result: WriteResult, isBacklog = false) {
  return store.settle({ ...settlementOf([write], [result]), isBacklog })
}

function restamp(store: OutboxStore): Promise<unknown> {
  return store.rewrite((record, writes) => [
    record,
    writes.map((write) => ({ ...write, stamp: X - 100n, setBack: 100n })),
  ])
}

/** Another tab restamps the write at X, and then takes over a write of Sue that has this timestamp. */
async function replace({ storage }: OutboxStore, other = sale('sue')): Promise<void> {
  await restamp(new OutboxStore(storage))
  expect(await takeOver((await storeWith(other)).storage, storage, TAKEOVER)).toBe(1)
}

async function listUnsent(store: OutboxStore) {
  const { writes, refused } = await store.contents()
  return {
    pending: writes.map(({ data }) => data),
    refused: refused.map(({ write }) => write.data),
  }
}

describe("another user's write under the timestamp of a sent one", () => {
  const ada = sale('ada')
  const both = { pending: ['ada', 'sue'], refused: [] }

  test.each<[string, WriteResult]>([
    ['refusal', REFUSED],
    ['acknowledgement', WRITTEN],
    ['loss', { outcome: 'overruled' }],
  ])('outlasts the %s of that one', async (_, result) => {
    const store = await storeWith(ada)
    await replace(store)
    await answer(store, ada, result)
    expect(await listUnsent(store)).toEqual(both)
  })

  test.each<[string, Partial<PendingWrite>, Partial<PendingWrite>]>([
    ['path', {}, { path: 'sales/2' }],
    ['outbox id', { outbox: 'other' }, {}],
    ['first timestamp', {}, { setBack: 5n }],
  ])('is told apart by its %s alone', async (_, ofSent, ofOther) => {
    const sent = { ...ada, ...ofSent }
    const store = await storeWith(sent)
    await replace(store, { ...ada, data: 'sue', ...ofOther })
    await answer(store, sent, WRITTEN)
    expect(await listUnsent(store)).toEqual(both)
  })

  test('outlasts an acknowledgement on a full device', async () => {
    let isFull = false
    const engine = await keyValueStorage({
      load: async () => [],
      save: async (changes) => {
        if (isFull && [...changes.values()].some((row) => row !== null))
          throw new Error('database or disk is full')
      },
    })
    const store = await storeWith(ada, storeOn(engine))
    await replace(store)
    isFull = true
    await answer(store, ada, WRITTEN)
    expect(await listUnsent(store)).toEqual(both)
  })

  test('is not acknowledged with a backlog', async () => {
    const store = await storeWith(ada)
    await answer(store, ada, WRITTEN, true)
    await replace(store)
    expect(await listUnsent(store)).toEqual(both)
    await store.markAcknowledged()
    expect(await listUnsent(store)).toEqual(both)
  })

  test('outlasts the save of the entries', async () => {
    const store = await storeWith(ada)
    await replace(store)
    await new SavedEntries(store.storage).save([ada], async () => undefined)
    expect(await listUnsent(store)).toEqual(both)
  })

  test('is not noted as a sent call', async () => {
    const store = await storeWith(sale('ada', CALL))
    await replace(store, sale('sue', CALL))
    await store.noteSending([sale('ada', CALL)], { run: 'run 1', seq: 1 })
    expect((await store.outgoing()).writes[1]).not.toHaveProperty('sentAt')
  })

  test.each(['call', 'fold'])('stays refused when the node accepts a %s', async (kind) => {
    const sent = kind === 'call' ? sale('ada', CALL) : ada
    const store = await storeWith(sent)
    await replace(store)
    await answer(store, sale('sue'), REFUSED)
    await store.settle({
      ...settlementOf([sent], [WRITTEN]),
      folded: kind === 'fold' ? [sent] : [],
    })
    expect((await listUnsent(store)).refused).toEqual(['sue'])
  })

  test('is not held in its place, and the restamped write counts as pending', async () => {
    const store = await storeWith(ada)
    await replace(store)
    await answer(store, sale('sue'), REFUSED)
    expect(await store.hold([ada])).toEqual(new Set([X]))
    expect((await store.contents()).refused[0]).not.toHaveProperty('held')
  })
})

test('a takeover leaves a new write that has the former timestamp of a moved one', async () => {
  const [from, { storage }] = [await storeWith(sale('sue')), storeOn()]
  const meanwhile = () => restamp(from).then(() => storeWith(sale('later', 'sales/2'), from))
  const into = { change: (...step) => storage.change(...step).finally(meanwhile) } as Storage
  await takeOver(from.storage, into, TAKEOVER)
  expect((await listUnsent(from)).pending).toEqual(['later'])
})

test('a takeover puts no write under the timestamp of a part of a batch', async () => {
  const data = [{ kind: 'add', path: 'stock/lamp', data: { left: -1 } }, sale('ada')]
  const into = await storeWith({ kind: 'batch', path: 'stock/lamp', data, stamp: X + 1n })
  const from = await storeWith(sale('sue'))
  expect(await takeOver(from.storage, into.storage, TAKEOVER)).toBe(0)
  expect((await listUnsent(from)).pending).toEqual(['sue'])
})

test('a restamped write does not get the timestamp of a refused one', async () => {
  const now = BigInt(Date.now()) * 1_000_000n
  const [soon, tomorrow] = [now + 50_000_000_000n, now + 86_400_000_000_000n]
  const refused = { ...sale('refused'), stamp: soon + 1n }
  const store = await storeWith(refused)
  await answer(store, refused, REFUSED)
  await storeWith({ ...sale('valid'), stamp: soon }, store)
  await storeWith({ ...sale('ahead'), stamp: tomorrow }, store)
  const timestamps = new Timestamps(system)
  await store.rewrite((record, writes, rows) => timestamps.corrected(record, writes, 0n, rows))
  await store.requeue(() => true, system.randomHex(32))
  expect((await listUnsent(store)).pending).toEqual(['valid', 'refused', 'ahead'])
})
