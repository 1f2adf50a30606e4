import { text } from 'node:stream/consumers'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { resolveSettings } from '../../../src/features/postgres/store/options.ts'
import { Tables } from '../../../src/features/postgres/store/tables.ts'
import type { Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { dataOf, serverOn } from './nodes.ts'
import { newName, timeoutMs, withPostgres } from './scene.ts'
import { sql, whyNoPgBouncer, whyNoPostgres } from './server.ts'

// With one connection, any code that waits for a second one while it holds the first hangs at once.

const postgres = withPostgres()
const why = whyNoPostgres() ?? whyNoPgBouncer()
beforeEach((context) => {
  if (why) context.skip(why)
})

const ROUNDS = 15

async function work(node: Server, at: number): Promise<void> {
  const { state } = node
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all([
      state.set(`sales/${at}-${round}`, round),
      state.add('stock', { sold: 1 }),
      state.keys('sales/*'),
    ])
  }
  await state.transaction(async (read) => [
    { op: 'set', path: `reports/${at}`, data: (await read.get(`sales/${at}-1`))!.data },
  ])
  await state.set(`photos/${at}`, await node.putFile(new Blob([`photo ${at}`])))
  await state.delete(`sales/${at}-0`)
}

test.each([1, 2])('three servers read and write at once through a pool of %i', async (size) => {
  const url = await postgres.server.pooled(size)
  const name = newName()
  const start = () => serverOn(url, { name }, { merge: ['stock'] })
  const nodes = [await start(), await start(), await start()]
  await nodes[0]!.state.set('stock', { sold: 0 })
  // The fourth one copies the store while the others write.
  const [late] = await Promise.all([start(), ...nodes.map(work)])
  for (const node of [...nodes, late]) {
    expect(await node.state.keys('sales/*')).toHaveLength(3 * (ROUNDS - 1))
    expect((await node.state.get('stock'))!.data).toEqual({ sold: 3 * ROUNDS })
    expect(Object.values(await dataOf(node, 'reports/*'))).toEqual([1, 1, 1])
    const photo = (await node.state.get('photos/2'))!.data as Parameters<Server['readFile']>[1]
    expect(await text(await node.readFile('photos/2', photo))).toBe('photo 2')
  }
})

test('a server that is behind the log copies the store anew through a pool of 1', async () => {
  const url = await postgres.server.pooled(1)
  const store = { name: newName(), logBytes: 1 }
  const data = scratchDir()
  const first = await serverOn(url, store)
  await (await serverOn(url, { ...store, data })).close()
  await first.state.set('sales/1', 1)
  await first.state.set('sales/2', 2)
  const logged = `SELECT FROM skerry.commits WHERE store = '${store.name}'`
  await expect.poll(() => sql(postgres.server.url, logged)).toEqual([])
  const second = await serverOn(url, { ...store, data })
  expect(await dataOf(second, 'sales/*')).toEqual({ 'sales/1': 1, 'sales/2': 2 })
})

test('a server ends the transaction of a silent one, though the two fill the pool', async () => {
  const url = await postgres.server.pooled(2)
  const store = { name: newName(), leaseMs: 1000, timeoutMs }
  const node = await serverOn(url, store)
  const silent = new Tables(resolveSettings(url, store))
  const { transaction } = await silent.lock()
  onTestFinished(() => {
    transaction.destroy()
    return silent.database.close()
  })
  await node.state.set('sales/1', 1)
  await expect(transaction.query('SELECT')).rejects.toThrow()
})
