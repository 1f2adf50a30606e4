import { expect, test } from 'vitest'
import { readSql } from '../../../src/index.ts'
import { run, scratchDir } from '../../cli/command.ts'
import { shop } from '../../find/shop.ts'

test('sql reads a running and a stopped node, keeps text and digits, and writes nothing', async () => {
  const data = scratchDir()
  const node = await shop({ memory: false, data })
  await node.state.text.set('odd', '{"n":9007199254740993,"t":"=1,\\"2\\""}')
  await node.state.delete('articles/pot')
  const odd = "select data ->> 'n' n, data ->> 't' t, null z from entries where path = 'odd';"
  const printed = async (form: string) => (await run(['sql', odd, '--data', data, form])).stdout
  expect(await printed('--csv')).toBe(`n,t,z\n9007199254740993,"'=1,""2""",\n`)
  await node.close()
  expect(await printed('--json')).toBe('[\n{"n":9007199254740993,"t":"=1,\\"2\\"","z":null}\n]\n')
  for (const sql of [
    'delete from versions',
    'drop view entries',
    'select 1; select 2',
    'selct',
    '',
  ]) {
    expect(() => [...readSql(data, sql)], sql).toThrow(
      expect.objectContaining({ code: 'SKERRY_SQL_FAILED' }),
    )
  }
  expect([...readSql(data, 'select count(*) n from entries')]).toEqual([['n'], [4n]])
  expect(() => [...readSql(scratchDir(), 'select 1')]).toThrow(/data directory/)
})
