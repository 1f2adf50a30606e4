import { expect, test } from 'vitest'
import { connected } from '../../client/connected.ts'
import { type Article, names, shop } from './shop.ts'

const LOW = { where: { stock: { lt: 5 } }, orderBy: 'stock' } as const

test('lists take the options of REST, typed by the data', async () => {
  const client = connected((await shop()).url)
  const low = await client.list<Article>('articles/*', LOW)
  expect([names(low), low.source]).toEqual(['mocha assam', 'index'])
  const [, sencha, mocha] = await client.list('articles/*')
  expect(
    names(
      await client.list('articles/*', { from: mocha!.created, to: sencha!.created, order: 'asc' }),
    ),
  ).toBe('mocha sencha')
  expect(names(await client.list('articles/*', { from: 0n, after: sencha, limit: 1 }))).toBe(
    'mocha',
  )
  // @ts-expect-error -- an article has no colour
  expect(await client.list<Article>('articles/*', { where: { colour: 'red' } })).toEqual([])
  // @ts-expect-error -- its stock is a number
  expect(await client.list<Article>('articles/*', { where: { stock: { lt: '5' } } })).toEqual([])
  // @ts-expect-error -- there is no such option
  await expect(client.list('articles/*', { filter: {} })).rejects.toThrow(/filter/)
})

test('a watch of the newest entries follows, beside one of the whole list', async () => {
  const { url, state } = await shop()
  const client = connected(url)
  const seen: unknown[] = []
  const whole = client.watch('articles/*')
  client.watch('articles/*', { limit: 2 }, (list) => seen.push(names(list)))
  await expect.poll(() => seen).toEqual(['pot sencha'])
  await state.patch('articles/assam', { stock: 0 })
  await state.set('articles/cup', {})
  await state.delete('articles/pot')
  await expect.poll(() => seen).toEqual(['pot sencha', 'cup pot', 'cup sencha'])
  await expect.poll(() => names(whole.value)).toBe('cup sencha mocha assam')
})
