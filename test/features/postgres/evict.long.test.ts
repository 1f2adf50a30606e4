import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { dataOf, serverOn, started } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()
const SALES = 'sales/*'

test('a follower on PostgreSQL evicts for all its servers, and the next lease holder continues', async () => {
  const office = await started({ id: 'office', data: scratchDir() })
  const name = newName()
  const options = {
    ...{ leader: office.url, pushKey: [SALES], evict: { [SALES]: '1s' } },
    ...{ index: { [SALES]: ['till'] }, history: { [SALES]: 5 } },
  }
  const start = () => serverOn(postgres.url, { name }, options)
  const [first, second] = [await start(), await start()]
  const sizes: number[] = []
  second.state.watch(SALES, ({ length }) => void sizes.push(length))
  for (const till of [6, 7]) await second.state.set('sales/1', { till })
  await expect.poll(() => sizes.slice(-2)).toEqual([1, 0])
  expect((await second.state.count(SALES, { where: { till: 7 } })).count).toBe(0)
  expect((await second.state.history('sales/1')).versions).toEqual([])

  await first.close()
  await second.state.set('sales/2', { till: 8 })
  await expect.poll(() => dataOf(second, SALES)).toEqual({})
  await second.close()
  const third = await start()
  expect(await dataOf(third, SALES)).toEqual({})
  await third.state.set('sales/1', { till: 9 })
  await expect.poll(() => office.store.withheldCount).toBe(1)
  expect(await dataOf(office, SALES)).toEqual({ 'sales/1': { till: 7 }, 'sales/2': { till: 8 } })
})
