import { setFlagsFromString } from 'node:v8'
import { runInThisContext } from 'node:vm'
import { expect, onTestFinished, test } from 'vitest'
import { packStored, unpackStored } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import type { Change } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { directory } from '../server/directory.ts'

/** V8 may change a class while it optimises the code that makes the objects. */
const MAX_CLASSES = 4

/** Counts the hidden classes that V8 has given to the objects. */
function classesOf(objects: readonly unknown[]): number {
  setFlagsFromString('--allow-natives-syntax')
  onTestFinished(() => setFlagsFromString('--no-allow-natives-syntax'))
  const areAlike = runInThisContext('(a, b) => %HaveSameMap(a, b)') as (
    ...two: unknown[]
  ) => boolean
  expect(objects.filter((one) => typeof one !== 'object')).toEqual([])
  return objects.filter((one, at) => objects.findIndex((first) => areAlike(first, one)) === at)
    .length
}

test('the objects of many entries share their hidden classes', async () => {
  const engine = await openEngine(await directory())
  const store = await LocalStore.open(engine, new VirtualEnv(1), { deletesPerStep: 100 })
  onTestFinished(() => store.close())
  const paths = Array.from({ length: 300 }, (_, at) => `box/${at}`)
  const by = { name: 'till', authenticated: true, may: () => true }
  const write = (data: string) =>
    store.write(paths.map((path) => ({ path, by, decide: () => data })))
  const changes: Change[] = []
  store.watch((commit) => changes.push(...commit.changes))
  await write('1')
  await write('2')
  const written = changes.splice(0)
  const read = paths.map((path) => engine.held(path)!)
  const unpacked = read.map((stored) => unpackStored(packStored(stored)))
  await store.deleteAll('box/*', () => undefined, by)
  await expect.poll(() => changes.length).toBe(paths.length)
  const kinds = {
    changes: written,
    'changes of a range delete': changes,
    'written entries': written.map(({ entry }) => entry),
    records: read,
    'read entries': read.map(({ entry }) => entry),
    'replaced timestamps': read.map(({ replaced }) => replaced),
    'unpacked entries': unpacked.map(({ entry }) => entry),
  }
  const scattered = Object.entries(kinds).filter(([, objects]) => classesOf(objects) > MAX_CLASSES)
  expect(scattered.map(([kind]) => kind)).toEqual([])
})
