import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { readSql } from '../../../src/features/transfer/server/sql.ts'
import { run, scratchDir } from '../../cli/command.ts'
import { shop } from '../../core/query/shop.ts'
import { linkToken, officeWith, account, shopOf, signedIn } from '../users/fleet.ts'

test('a copy by VACUUM INTO has the entries but no secrets, and follows the umask', async () => {
  const [data, out, ada] = [scratchDir(), scratchDir(), await account('ada', '**')]
  const { office } = await officeWith({ people: [ada], tokens: [linkToken('depot', 'north/a')] })
  const { shop: depot } = await shopOf(office, 'depot', { memory: false, data })
  await signedIn(depot, 'ada')
  await depot.state.set('sales/1', 1)
  const notes = await depot.sql<{ value: Uint8Array }>(
    "select value from records where key like '_secret%' and length(value) > 32",
  )
  const secrets = notes.map(({ value }) => Buffer.from(value))
  expect(secrets.join()).toContain(ada.password)
  expect(secrets.length).toBeGreaterThan(1)

  await run(['sql', '--data', data, `vacuum into '${out}/command'`])
  await depot.sql('vacuum into ?', [`${out}/it's`])
  Array.from(readSql(data, `/* into */ VACUUM "main"\nINTO'${out}/' || 'sum'; -- nightly`))
  writeFileSync(`${out}/uri`, '', { mode: 0o700 })
  Array.from(readSql(data, `vacuum into 'file:${out}/uri'`))
  expect(() => [...readSql(data, `vacuum into '${out}/sum'`)]).toThrow('already exists')
  expect(readdirSync(out)).toEqual(['command', "it's", 'sum', 'uri'])
  for (const name of readdirSync(out)) {
    const file = `${out}/${name}`
    expect(secrets.filter((secret) => readFileSync(file).includes(secret))).toEqual([])
    expect(statSync(file).mode & 0o777).toBe(name === 'uri' ? 0o700 : 0o644 & ~process.umask())
    expect([...readSql(file, 'select path from entries')]).toEqual([['path'], ['sales/1']])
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
