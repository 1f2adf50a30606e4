import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { containing } from '../../server/logbook.ts'

test('server.sql binds whole numbers as integers, and refuses values that SQLite lacks', async () => {
  const node = await createServer({ data: scratchDir(), port: 0 })
  onTestFinished(() => node.close())
  const values = [2, 0.5, 2n ** 62n, 1e300, 'text', new Uint8Array(1), null]
  const types = values.map((_, at) => `typeof(?${at + 1})`).join(" || ' ' || ")
  expect(await node.sql(`select 'orders/' || ?1 as path, ${types} as types`, values)).toEqual([
    { path: 'orders/2', types: 'integer real integer real text blob null' },
  ])
  for (const value of [new Date(0), { id: 1 }, [1], undefined, NaN]) {
    await expect(node.sql('select ?', [value as never])).rejects.toMatchObject({
      code: 'SKERRY_SQL_FAILED',
      message: containing('its value 1 must be a string'),
    })
  }
  await expect(node.sql('select ?', 'ab' as never)).rejects.toThrow('must be an array')
})

test('server.sql finds the booleans of entries by true and false', async () => {
  const node = await createServer({ data: scratchDir(), port: 0 })
  onTestFinished(() => node.close())
  await node.state.set('tasks/1', { done: true })
  await node.state.set('tasks/2', { done: false })
  const statement = "select path from entries where data ->> 'done' = ?"
  expect(await node.sql(statement, [true])).toEqual([{ path: 'tasks/1' }])
  expect(await node.sql(statement, [false])).toEqual([{ path: 'tasks/2' }])
})
