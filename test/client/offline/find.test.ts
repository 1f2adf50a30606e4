import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { connected, untilOnline } from '../connected.ts'
import { names, shop } from '../../core/query/shop.ts'

const LOW = { where: { stock: { lt: 5 } }, orderBy: 'stock' } as const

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

test('offline, a partial list is never treated as complete', async () => {
  const node = await shop()
  const client = connected(node.url, { offline: true })
  await client.list('articles/*', LOW)
  await node.close()
  await untilOnline(client, false)
  expect(names(await client.list('articles/*', LOW))).toBe('mocha assam')
  const code = 'SKERRY_OFFLINE'
  const [part, watch] = [await client.list('articles/*'), client.watch('articles/*')]
  expect([part.length, part.complete, (await client.list('articles/*', LOW)).complete]).toEqual([
    2,
    false,
    true,
  ])
  expect([watch.value?.length, watch.complete]).toEqual([2, false])
  await expect(client.get('articles/pot')).rejects.toMatchObject({ code })
  await expect(client.count('articles/*')).rejects.toMatchObject({ code })
})
