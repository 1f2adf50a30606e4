import { expect, onTestFinished, test } from 'vitest'
import { ConflictStore } from '../../../src/client/offline/outbox/conflict-store.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'
import { Quota } from './quota.ts'

const row = (n: number, conflict = '{}') => ({
  key: `conflict ${1000 + n}`,
  path: 'a',
  conflict,
  isDelete: false,
})

test('a device stores the newest 500 reports within 1 MiB, and the fuller of two for one write', async () => {
  const storage = new Storage(system, async (begin) =>
    begin(await new Quota(Infinity).storage('app')),
  )
  onTestFinished(() => storage.close())
  const store = new ConflictStore(storage)
  const stored = () => storage.read(['record'], ({ conflicts }) => conflicts.all())
  const small = Array.from({ length: 501 }, (_, n) => row(n))
  await store.add(small)
  expect(await stored()).toEqual(small.slice(1))
  const large = [600, 601, 602].map((n) => row(n, `"${'é'.repeat(200_000)}"`))
  await store.add(large)
  await store.add([row(602)])
  expect(await stored()).toEqual(large.slice(1))
})
