import { expect, onTestFinished, test } from 'vitest'
import { find } from '../../src/cli/find.ts'
import { scratchDir } from '../cli/command.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { RELEASES, releasedBuild } from '../released/builds.ts'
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

test('offline, the whole list answers any query, own writes included, after a restart too', async () => {
  const node = await shop()
  const { url } = node
  const options = { offline: true, directory: scratchDir() }
  const before = connected(url, options)
  const [whole, low] = [before.watch('articles/*'), before.watch('articles/*', LOW)]
  const bad = before.watch('articles/*', { limit: 0 })
  await expect.poll(() => whole.live && low.live).toBe(true)
  await node.close()
  await untilOnline(before, false)
  await before.patch('articles/sencha', { stock: 2 })
  await before.patch('articles/mocha', { stock: 50 })
  await before.set('articles/cup', { stock: 4 })
  expect(names(low.value)).toBe('sencha assam cup')
  expect(bad.failure?.message).toMatch(/limit/)
  expect(names(await before.list('articles/*', { where: { barcode: '5' } }))).toBe('pot')
  await before.close()

  const after = connected(url, options)
  const again = after.watch('articles/*', LOW)
  await expect.poll(() => names(again.value)).toBe('sencha assam cup')
  const least = await after.list('articles/*', { ...LOW, limit: 2 })
  expect([names(least), least.source]).toEqual(['sencha assam', 'device'])
  await after.delete('articles/sencha')
  expect(names(await after.list('articles/*', { limit: 3, order: 'asc' }))).toBe('assam mocha pot')
  expect(await after.count('articles/*', { sum: 'stock' })).toEqual({
    count: 4,
    sum: 57,
    source: 'device',
  })
})

test('offline, a part of a list is never taken for the whole', async () => {
  const node = await shop()
  const client = connected(node.url, { offline: true })
  await client.list('articles/*', LOW)
  await node.close()
  await untilOnline(client, false)
  expect(names(await client.list('articles/*', LOW))).toBe('mocha assam')
  const code = 'SKERRY_OFFLINE'
  await expect(client.list('articles/*')).rejects.toMatchObject({ code })
  await expect(client.get('articles/pot')).rejects.toMatchObject({ code })
  await expect(client.count('articles/*')).rejects.toMatchObject({ code })
})

test.each(RELEASES)(
  'release %s gives client and command an error, not the whole list',
  async (release) => {
    const released = await releasedBuild(release)
    const node = await released.createServer({ port: 0, memory: true })
    onTestFinished(() => node.close())
    await node.listen()
    await node.state.set('articles/pot', {})
    const client = connected(node.url)
    const code = 'SKERRY_FIND_UNSUPPORTED'
    const watch = client.watch('articles/*', { limit: 1 })
    await expect(client.list('articles/*', LOW)).rejects.toMatchObject({ code })
    await expect(client.count('articles/*')).rejects.toMatchObject({ code })
    await expect.poll(() => [watch.failure?.code, watch.value]).toEqual([code, undefined])
    expect(names(await client.list('articles/*', {}))).toBe('pot')
    await expect(find('articles/*', { url: node.url, where: ['a:1'] }, {})).rejects.toMatchObject({
      code,
    })
  },
)
