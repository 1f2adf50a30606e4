import { expect, test } from 'vitest'
import { readSql } from '../../src/index.ts'
import { run, scratchDir, SkerryCommand } from '../cli/command.ts'
import { shop } from './shop.ts'

test('count and watch take conditions', async () => {
  const given = ['articles/*', '--url', (await shop()).url, '--where', 'stock<20']
  const { stdout } = await run(['count', ...given, '--group-by', 'group', '--sum', 'stock'])
  expect(stdout).toBe('"coffee"\t1\t1\n"tea"\t2\t15\n')
  const watch = new SkerryCommand(['watch', ...given, '--order-by', 'stock', '--limit', '1'])
  expect(await watch.firstLine()).toMatch(/^articles\/mocha\t/)
})

test('list and count say on stderr when no index served a condition', async () => {
  const { url } = await shop({ index: { 'articles/*': ['group'] } })
  for (const command of ['list', 'count']) {
    const noted = async (where: string) =>
      (await run([command, 'articles/*', '--url', url, '--where', where])).stderr
    expect(await noted('group:tea')).toBe('')
    expect(await noted('colour:red')).toContain("read every entry of 'articles/*'")
  }
})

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
