import { expect, test } from 'vitest'
import { Site } from './site.ts'
import { all } from './trio.ts'

test('a peer confirms the pages that are equal, and sends those in which it has a further event', async () => {
  const site = await Site.of({ replicationFactor: 2, pageRows: 2 }, 'a1', 'a2')
  const keys = await site.put('a1', 20)
  const lateKey = site.nextKey()
  const later = await site.put('a1', 20)
  const scan = async () => (await all(site.at('a1').scan())).map(({ key }) => key)
  site.rows = 0
  expect([await scan(), site.rows]).toEqual([[...keys, ...later], 0])
  await site.log('a2').put(lateKey, 'late')
  // Only the second eight pages differ.
  expect([await scan(), site.rows]).toEqual([[...keys, lateKey, ...later], 17])
})
