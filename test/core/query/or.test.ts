import { expect, test } from 'vitest'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { type Article, names, shop } from './shop.ts'

const SCARCE_OR_POT = { $or: [{ stock: { lt: 5 } }, { barcode: { in: ['5', '4006'] } }] }

test.each([
  ['index', { 'articles/*': ['barcode', 'stock'] }],
  ['scan', { 'articles/*': ['barcode'] }],
])('$or finds each match once by %s', async (source, index) => {
  const client = connected((await shop({ index })).url)
  const found = await client.list<Article>('articles/*', { where: SCARCE_OR_POT })
  expect([names(found), found.source]).toEqual(['pot mocha assam', source])
  const where = { ...SCARCE_OR_POT, group: { ne: 'coffee' } }
  expect(await client.count('articles/*', { where, sum: 'stock' })).toEqual({
    count: 2,
    sum: 3,
    source,
  })
  expect(await client.list('articles/*', { where: { $or: [] } })).toEqual([])
  // @ts-expect-error -- an article has no colour
  await client.list<Article>('articles/*', { where: { $or: [{ colour: 'red' }] } })
})

test('REST and commands take $or as JSON', async () => {
  const { url } = await shop()
  const json = JSON.stringify(SCARCE_OR_POT)
  const response = await fetch(`${url}/articles/*?where=${encodeURIComponent(json)}`)
  expect(names(await response.json())).toBe('pot mocha assam')
  expect((await run(['count', 'articles/*', '--url', url, '--where', json])).stdout).toBe('3\n')
})

test('watches that differ only in a branch each follow their own entries', async () => {
  const { url, state } = await shop()
  const client = connected(url)
  const [ada, bob] = ['ada', 'bob'].map((name) =>
    client.watch('tasks/*', { where: { $or: [{ owner: name }, { helpers: { has: name } }] } }),
  )
  const seen = () => [names(ada!.value), names(bob!.value)]
  await state.set('tasks/a', { owner: 'ada', helpers: ['ada', 'bob'] })
  await expect.poll(seen).toEqual(['a', 'a'])
  await state.set('tasks/a', { owner: 'eve', helpers: ['bob'] })
  await expect.poll(seen).toEqual(['', 'a'])
})

test('an offline client answers $or from its copy', async () => {
  const node = await shop()
  const client = connected(node.url, { offline: true, keep: ['articles/*'] })
  await client.sync.caughtUp()
  await node.close()
  const found = await client.list('articles/*', { where: SCARCE_OR_POT })
  expect([names(found), found.complete]).toEqual(['pot mocha assam', true])
})

test.each([
  [[{}], /at least one condition/],
  [['tea'], /as an object/],
  [[{ $or: [{ a: 1 }] }], /\$or can't be nested/],
  [Array.from({ length: 17 }, (_, a) => ({ a })), /at most 16/],
  [{ group: 'tea' }, /a list of branches/],
  [[{ stock: 1 }, { grop: { ne: 'tea' } }], /grop/],
  [[{ stock: 1 }, { barcode: { ne: 5 } }], /barcode/],
])('a mistaken $or is refused, and deletes nothing: %#', async ($or, message) => {
  const { state } = await shop()
  const request = { op: 'delete', path: 'articles/*', where: { $or } }
  await expect(state.text.batch([request as never])).rejects.toThrow(message)
  expect(await state.keys('articles/*')).toHaveLength(4)
})

test('without a list, $or is a field of the data', async () => {
  const { state } = await shop()
  await state.set('articles/odd', { $or: 1 })
  expect(names(await state.list('articles/*', { where: { $or: 1 } }))).toBe('odd')
})
