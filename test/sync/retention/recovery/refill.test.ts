import { expect, test } from 'vitest'
import { LocalStore } from '../../../../src/store/local.ts'
import { MemoryEngine } from '../../../../src/store/memory.ts'
import type { Resume } from '../../../../src/sync/protocol/messages.ts'
import type { Peering } from '../../../../src/sync/protocol/peering.ts'
import { PushedEntryRefill } from '../../../../src/sync/retention/recovery/refill.ts'
import { VirtualEnv } from '../../../../src/testing/env.ts'

const SALES = 'sales/*'

const newStore = () => LocalStore.open(new MemoryEngine(), new VirtualEnv())

/** Starts a follower, and links it to a leader that may have seen it with an earlier data directory. */
function started(store: LocalStore, isSuccessor: boolean, takes: string[] = []) {
  const offer = { sends: [SALES, 'notes/*'], takes, follows: [] }
  const refill = new PushedEntryRefill(offer, new Map([[SALES, 'push']]))
  const hooks = refill.attach({ store, peer: { nodeId: 'office' } } as unknown as Peering)
  return { refill, hooks, linked: hooks.beforeStream!({ isSuccessor } as Resume) }
}

test('a refill fetches only the pushed patterns, and resumes after a restart', async () => {
  const store = await newStore()
  await expect(started(store, false).linked).resolves.toBeUndefined()
  for (const isSuccessor of [true, false]) {
    const { refill, linked } = started(store, isSuccessor)
    await expect(linked).rejects.toThrow('links again')
    expect(refill.offer.takes).toEqual([SALES])
  }
})

test('a finished refill starts again only after another loss of data', async () => {
  const store = await newStore()
  const { refill, hooks, linked } = started(store, true)
  await expect(linked).rejects.toThrow('links again')
  await expect(hooks.allRepaired!()).rejects.toThrow('links again')
  expect(refill.offer.takes).toEqual([])
  await expect(started(store, true).linked).resolves.toBeUndefined()
  await store.renewEpoch()
  await expect(started(store, true).linked).rejects.toThrow('links again')
})

test('a follower that receives its pushed patterns anyway needs no refill', async () => {
  await expect(started(await newStore(), true, [SALES]).linked).resolves.toBeUndefined()
})
