import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { openDatabase } from '../../src/store/sqlite/driver.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { directory } from '../server/directory.ts'

async function stateWith(paths: readonly string[], data = '"größe"') {
  const dir = await directory()
  const env = new VirtualEnv()
  const engine = await openEngine(dir)
  const store = await LocalStore.open(engine, env, { deletesPerStep: 10 })
  onTestFinished(() => store.close())
  await store.write(paths.map((path) => ({ path, decide: () => data })))
  /** Changes the database behind the node's back, as a failing disk does. */
  function damage(statement: string): void {
    const database = openDatabase(join(dir, 'data.sqlite'))
    database.exec(statement)
    database.close()
  }
  return { engine, store, damage, state: new State({ store, env }) }
}

const numbered = (count: number) => Array.from({ length: count }, (_, at) => `a/${at}`)

test.each([30, 3000])('a count and a list of %i paths decode no record', async (count) => {
  const paths = numbered(count)
  const { engine, state } = await stateWith([...paths, 'a/deleted', 'a/1/below', 'b/1'])
  await state.delete('a/deleted')
  const walk = vi.spyOn(engine, 'walk')
  expect(await state.count('a/*')).toEqual({ count, source: 'scan' })
  expect(await state.keys('a/*')).toEqual(paths.toSorted())
  expect(walk).not.toHaveBeenCalled()
})

test('a count of paths honours the globs that its caller may read, and a period', async () => {
  const { state } = await stateWith(numbered(30))
  expect(await state.count('a/*', { within: ['a/1*'] })).toMatchObject({ count: 11 })
  expect(await state.count('a/*', { to: 1n })).toMatchObject({ count: 0 })
})

test.each([
  ['data', `data = '"other"'`],
  ['time', 'created = created + 1'],
  ['metadata', "more = x'90'"],
  ['checksum', 'sum = 1 << 60'],
])('a count leaves out and reports a row whose %s was damaged just now', async (_, change) => {
  const { store, state, damage } = await stateWith(numbered(3))
  expect(await state.count('a/*')).toMatchObject({ count: 3 })
  damage(`UPDATE versions SET ${change} WHERE path = 'a/1'`)
  expect(await state.count('a/*')).toMatchObject({ count: 2 })
  expect(store.disk.damage.paths()).toEqual(['a/1'])
  expect(await state.keys('a/*')).toEqual(['a/0', 'a/2'])
})

test('a count checks long entries too', async () => {
  const { state, damage } = await stateWith(numbered(3), `"${'x'.repeat(300_000)}"`)
  damage(`UPDATE versions SET data = data || ' ' WHERE path = 'a/1'`)
  expect(await state.count('a/*')).toMatchObject({ count: 2 })
})

test('a count leaves out the entries of a glob delete whose tombstones are not written yet', async () => {
  const { store, state } = await stateWith([...numbered(100), 'b/1'])
  const counts: Promise<number>[] = []
  store.watch(({ deleted }) => {
    if (deleted) counts.push(state.count('*/*').then(({ count }) => count))
  })
  await state.delete('a/*')
  expect(await Promise.all(counts)).toEqual([1])
})
