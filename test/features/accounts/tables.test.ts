import { expect, onTestFinished, test, vi } from 'vitest'
import { recordOf, Tables } from '../../../src/features/accounts/server/database/tables.ts'
import { createServer } from '../../../src/index.ts'
import { SCAN_CHUNK } from '../../../src/store/engine.ts'

const user = (id: string, name = 'Ada') => recordOf('user', id, { id, name })

async function storeWith(ids: readonly string[]) {
  const node = await createServer({ port: 0, memory: true })
  onTestFinished(() => node.close())
  await node.store.saveNotes(ids.map((id) => user(id)))
  return node.store
}

test.each([2, 6])('a load of %i chunks parses each before it reads the next', async (chunks) => {
  const store = await storeWith(Array.from({ length: chunks * SCAN_CHUNK }, (_, n) => `u${n}`))
  const scan = store.scanNotes.bind(store)
  const unparsed = new Set<string>()
  let most = 0
  store.scanNotes = async function* (prefix) {
    for await (const chunk of scan(prefix)) {
      for (const { name } of chunk) unparsed.add(name)
      most = Math.max(most, unparsed.size)
      yield chunk.map(({ name, value }) => ({
        name,
        get value() {
          unparsed.delete(name)
          return value
        },
      }))
    }
  }
  const tables = new Tables(store)
  await tables.open()
  expect(tables.of('user').rows.size).toBe(chunks * SCAN_CHUNK)
  expect(most).toBe(SCAN_CHUNK)
})

test('a reload shows its differences at once, and keeps the commits made meanwhile', async () => {
  const store = await storeWith(['same', 'changed', 'gone', 'changed late', 'gone late'])
  const watchNotes = vi.spyOn(store, 'watchNotes')
  const tables = new Tables(store)
  await tables.open()
  const same = tables.get('user', 'same')
  const names = () =>
    Object.fromEntries(Array.from(tables.of('user').rows, ([id, row]) => [id, row['name']]))
  // The listener does not hear of these, as after a lost connection to a shared store.
  await store.saveNotes([user('changed', 'Bob'), recordOf('user', 'gone'), user('new')])
  const scan = store.scanNotes.bind(store)
  store.scanNotes = async function* (prefix) {
    for await (const chunk of scan(prefix)) {
      await store.changeNotes(() => [user('changed late', 'Cy'), recordOf('user', 'gone late')])
      yield chunk
      expect(names()).toEqual({ same: 'Ada', changed: 'Ada', gone: 'Ada', 'changed late': 'Cy' })
    }
  }
  const changed: string[][] = []
  tables.onChange = (changes) =>
    changed.push(changes.map(({ before, after }) => (before ?? after)!.id).sort())
  await watchNotes.mock.calls[0]![0]()
  expect(names()).toEqual({ same: 'Ada', changed: 'Bob', new: 'Ada', 'changed late': 'Cy' })
  expect(tables.get('user', 'same')).toBe(same)
  expect(changed).toEqual([
    ['changed late', 'gone late'],
    ['changed', 'gone', 'new'],
  ])
})
