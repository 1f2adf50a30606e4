import { expect, test } from 'vitest'
import type { Entry } from '../../src/core/entry.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { MergeSource } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const path = 'sales/1'

function version(created: number, more: Partial<Entry> = {}): Entry {
  return {
    path,
    created: BigInt(created),
    updated: 0n,
    origin: 'shop',
    data: `${created}`,
    ...more,
  }
}

const deletion = (created: number) => version(created, { data: null })
const evictedUpTo = (timestamp: number, more = {}): MergeSource => ({
  peer: 'shop',
  evicted: [{ glob: 'sales/*', stamp: BigInt(timestamp), ...more }],
})

async function office() {
  const store = await LocalStore.open(new MemoryEngine(), new VirtualEnv(), { nodeId: 'office' })
  /** Merges a version, and returns the data that is then stored and withheld. */
  const offer = async (entry: Entry, source: MergeSource = { peer: entry.origin }) => {
    await store.merge([entry], source)
    const [withheld] = await store.withheld(1)
    return { stored: (await store.newest(path))?.data, withheld: withheld?.entry.data }
  }
  return { store, offer }
}

const CORRECTED = version(10, { updated: 30n, origin: 'auditor' })
const FOREIGN = { isForeign: true }

test.each<[string, Entry, Entry, MergeSource]>([
  ['a new entry', version(10), version(50), evictedUpTo(10)],
  ['a delete of a new entry', version(10), deletion(50), evictedUpTo(10)],
  ['a new entry, after a correction by another node', CORRECTED, version(50), evictedUpTo(10)],
  [
    'a new entry, under a new node id',
    version(10, { origin: 'former' }),
    version(50),
    evictedUpTo(10, FOREIGN),
  ],
])('an evicted entry is not replaced by %s', async (_, stored, offered, source) => {
  const { offer } = await office()
  await offer(stored)
  expect(await offer(offered, source)).toEqual({ stored: stored.data, withheld: offered.data })
})

test.each<[string, Entry, Entry, MergeSource]>([
  ['nothing is evicted', version(10), version(50), { peer: 'shop' }],
  ['the entry is newer than the evicted ones', version(10), version(50), evictedUpTo(9)],
  [
    'the follower has updated it since',
    version(10, { updated: 30n }),
    version(50),
    evictedUpTo(10),
  ],
  ['another glob is evicted', version(10), version(50), evictedUpTo(10, { glob: 'logs/*' })],
  ['only another follower evicts', version(10), version(50), evictedUpTo(10, FOREIGN)],
  [
    'its writer saw the entry',
    version(10),
    version(10, { updated: 50n, data: '0' }),
    evictedUpTo(10),
  ],
  ['it is the expiry of that entry', version(10, { updated: 20n }), deletion(20), evictedUpTo(20)],
  ['the entry is deleted', deletion(10), version(50), evictedUpTo(10)],
])("a follower's write is merged if %s", async (_, stored, offered, source) => {
  const { offer } = await office()
  await offer(stored)
  expect(await offer(offered, source)).toEqual({ stored: offered.data })
})

test('a write to an evicted path stays withheld without its range, until another node replaces it', async () => {
  const { offer } = await office()
  await offer(version(10))
  expect(await offer(version(5), evictedUpTo(10))).toEqual({ stored: '10' })
  await offer(version(50), evictedUpTo(10))
  expect(await offer(version(60))).toEqual({ stored: '10', withheld: '60' })
  expect(await offer(version(55))).toEqual({ stored: '10', withheld: '60' })
  expect(await offer(version(58, { origin: 'auditor' }))).toEqual({ stored: '58', withheld: '60' })
  expect(await offer(version(70, { origin: 'auditor' }))).toEqual({ stored: '70' })
})
