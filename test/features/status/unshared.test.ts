import { expect, test, vi } from 'vitest'
import { Unshared } from '../../../src/features/status/server/unshared.ts'
import type { Commit } from '../../../src/store/entry-store.ts'
import { connected } from '../../client/connected.ts'
import { isCollected } from '../../support/garbage.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'

test('entries outside of the shared patterns are counted, with the pattern that they may have been meant for', async () => {
  const options = { data: await directory(), memory: false, keys: ['sales/*', 'prices/**'] }
  const before = await runningNode(options)
  for (const path of ['sales/1', 'sale/1', 'sale/2', 'prices/a/b', 'drafts/1']) {
    await before.state.set(path, 1)
  }
  await before.close()
  const node = await runningNode(options)
  const unshared = () => node.status().unshared.map(({ path: _, ...rest }) => rest)
  const drafts = { below: 'drafts', count: 1 }
  await expect
    .poll(unshared)
    .toEqual(expect.arrayContaining([drafts, { below: 'sale', count: 2, nearest: 'sales/*' }]))
  expect(unshared()).toHaveLength(2)
  const client = connected(node.url)
  await client.push('sale/*', 3)
  await client.set('sale/1', 2)
  await expect.poll(() => unshared().find(({ below }) => below === 'sale')?.count).toBe(3)
  await client.delete('sale/1')
  await expect.poll(() => unshared().find(({ below }) => below === 'sale')?.count).toBe(2)
  await client.delete('sale/*')
  await expect.poll(unshared).toEqual([drafts])
})

test('entries count once though one recount is asked for during another', async () => {
  const { store, state } = await runningNode()
  await state.set('drafts/1', 1)
  const [watch, visit] = [vi.spyOn(store, 'watch'), vi.spyOn(store, 'visit')]
  const unshared = new Unshared(store, ['sales/*'])
  unshared.start((error) => expect.fail(String(error)))
  const rewound = { seq: store.seq, changes: [], rewound: true } as unknown as Commit
  for (let times = 0; times < 2; times++) watch.mock.calls[0]![0](rewound)
  await expect
    .poll(() => visit.mock.settledResults.map(({ type }) => type))
    .toEqual(Array(3).fill('fulfilled'))
  expect(unshared.status()).toMatchObject([{ below: 'drafts', count: 1 }])
})

test('a commit during a recount is counted afterwards, and its data is not kept until then', async () => {
  const { store } = await runningNode()
  const watch = vi.spyOn(store, 'watch')
  let finish: (seq: number) => void = () => undefined
  vi.spyOn(store, 'visit').mockReturnValueOnce(new Promise((resolve) => (finish = resolve)))
  const unshared = new Unshared(store, ['sales/*'])
  unshared.start((error) => expect.fail(String(error)))
  const announce = () => {
    const entry = { path: 'drafts/1', data: '"large"' }
    watch.mock.calls[0]![0]({ seq: 1, changes: [{ entry, after: entry }] } as unknown as Commit)
    return new WeakRef(entry)
  }
  expect(await isCollected(announce())).toBe(true)
  finish(0)
  await expect.poll(() => unshared.status()).toMatchObject([{ below: 'drafts', count: 1 }])
})
