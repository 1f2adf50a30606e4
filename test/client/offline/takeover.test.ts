import { expect, test, vi } from 'vitest'
import { Deliveries } from '../../../src/client/offline/outbox/delivery.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { takeOver } from '../../../src/client/offline/session/takeover.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'
import { readDelivery } from '../../../src/state/writes/client-write.ts'
import { runningNode } from '../../server/running.ts'

const TAKEOVER = { platform: system, author: 'ada', taker: 'bob', isDevice: false }

/** The outboxes of two users. The first has a write that a fast clock has dated. */
async function outboxes() {
  const outbox = () => new OutboxStore(new Storage(system, (begin) => begin(new MemoryEngine())))
  const [from, into] = [outbox(), outbox()]
  await from.append((record) => [record, { kind: 'add', path: 'stock', data: 1, stamp: 900n }])
  const timestamps = () =>
    Promise.all(
      [from, into].map(async (each) => (await each.outgoing()).writes.map(({ stamp }) => stamp)),
    )
  return {
    from,
    into,
    stamps: timestamps,
    move: () => takeOver(from.storage, into.storage, TAKEOVER),
  }
}

const restamp = (outbox: OutboxStore) =>
  outbox.rewrite((record, writes) => [
    record,
    writes.map((write) => ({ ...write, stamp: 100n, setBack: 800n })),
  ])

test('a repeated takeover does not copy a write again that its new owner has restamped', async () => {
  const { from, into, stamps, move } = await outboxes()
  const change = from.storage.change.bind(from.storage)
  vi.spyOn(from.storage, 'change')
    .mockImplementationOnce(change)
    .mockRejectedValueOnce(new Error('killed'))
  await expect(move()).rejects.toThrow('killed')
  await restamp(into)
  await move()
  expect(await stamps()).toEqual([[], [100n]])
})

test('a takeover removes a write that its author has restamped meanwhile', async () => {
  const { from, into, stamps, move } = await outboxes()
  const change = into.storage.change.bind(into.storage)
  vi.spyOn(into.storage, 'change').mockImplementationOnce(async (...given) => {
    await restamp(from)
    return change(...given)
  })
  await move()
  expect(await stamps()).toEqual([[], [900n]])
})

test.each([
  ['by another amount', 300n],
  ['not at all', 0n],
])(
  'a node applies a restamped write once, if its second copy is set back %s',
  async (_, second) => {
    const { state, store } = await runningNode()
    const minted = store.time() + 1_000_000_000n
    const deliver = (client: string, setBackMs: bigint) => {
      const setBack = setBackMs * 1_000_000n
      const write = { kind: 'set', path: 'sale', data: 1, outbox: 'a'.repeat(32) } as const
      const writes = [{ ...write, stamp: minted - setBack, setBack }]
      const [delivery] = new Deliveries({ client, writes, refused: [], retried: new Set() })
      return state.text.deliver(client, readDelivery(`[${delivery!.texts.join()}]`))
    }
    expect(await deliver('b'.repeat(32), 120_000n)).toEqual(['written'])
    await state.delete('sale')
    expect(await deliver('c'.repeat(32), second)).toEqual(['known'])
    expect(await state.get('sale')).toBeNull()
  },
)
