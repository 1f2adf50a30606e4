import { entryTuple, pack, readEntry, unpack } from '../../../src/core/codec.ts'
import type { Entry } from '../../../src/core/entry.ts'
import { Indexes, type IndexOptions } from '../../../src/features/indexes/indexes.ts'
import type { StateOptions } from '../../../src/state/options.ts'
import { HistoryRetention } from '../../../src/state/rules/history-retention.ts'
import { State } from '../../../src/state/state.ts'
import type { ClientWrite } from '../../../src/state/writes/client-write.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

export const PATH = 'stock/lamp'

/** A node without links that merges `stock/*`; tests carry its versions by hand. */
export async function shop(
  nodeId: string,
  env: VirtualEnv,
  { unique, ...options }: Partial<StateOptions> & Pick<IndexOptions, 'unique'> = {},
) {
  const history = new HistoryRetention(options.history ?? {}, {})
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId, history })
  const indexes = unique && new Indexes({ store, env, unique })
  const state = new State({ store, env, indexes, merge: ['stock/*'], ...options })
  return {
    store,
    state,
    set: (data: string) => state.set(PATH, data),
    patch: (data: string) => state.patch(PATH, data, { form: 'merge-patch' }),
    add: (data: string) => state.patch(PATH, data, { form: 'add' }),
    addOnce: (idempotencyKey: string, data: string) =>
      state.perform({ op: 'patch', form: 'add', path: PATH, data, idempotencyKey }),
    left: () => (JSON.parse(store.readNow(PATH)!.data!) as { left: number }).left,
    data: () => store.readNow(PATH)?.data,
    entry: async () => (await store.newest(PATH))!,
    take: (entry: Entry) =>
      store.merge([readEntry(unpack(pack(entryTuple(entry))))], { peer: 'peer' }),
  }
}

export type Shop = Awaited<ReturnType<typeof shop>>

/** Two shops with one clock that both hold the data. */
export async function twoShops(data: string, options: Partial<StateOptions> = {}) {
  const env = new VirtualEnv()
  const [a, b] = [await shop('a', env, options), await shop('b', env, options)]
  await b.take(await a.set(data))
  env.advance(1000)
  return { a, b, env }
}

/** Fills the ledger, so that all earlier rows fold. A long name does that in few additions. */
export async function rush(at: Shop): Promise<void> {
  for (let n = 0; n < 64; n++) await at.add(bulky(n))
}

/** An addition of 8 kB that changes no sum. */
export function bulky(n: number): string {
  return `{"${'x'.repeat(8000)}":0,"n${n % 16}":0}`
}

/** Each shop gets the version of the other; resolves to the data that they then show. */
export async function meet(a: Shop, b: Shop) {
  const [mine, theirs] = [await a.entry(), await b.entry()]
  await Promise.all([a.take(theirs), b.take(mine)])
  return a.data() === b.data() ? a.data() : `${a.data()} and ${b.data()}`
}

/** An offline client, as far as nodes see it. */
export class Till {
  deliver({ state }: Shop, writes: readonly Omit<ClientWrite, 'path'>[]) {
    return state.deliver(
      'c'.repeat(32),
      writes.map((write) => ({ ...write, path: PATH })),
    )
  }
}
