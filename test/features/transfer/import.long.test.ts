import { Command } from 'commander'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { addImport } from '../../../src/cli/transfer/import.ts'
import { createServer, type Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'

// Users' own files, as spreadsheets, json-server and scripts write them.

let node: Server

beforeAll(async () => {
  node = await createServer({ memory: true, port: 0 })
  await node.listen()
})

afterAll(() => node.close())

/** Imports a file with this content; returns what was printed, or the message that refused it. */
async function imported(name: string, content: string | Buffer, ...flags: string[]) {
  const file = join(scratchDir(), name)
  writeFileSync(file, content)
  const said: string[] = []
  const hear = (text: unknown): boolean => said.push(String(text)) > 0
  const spies = [process.stdout, process.stderr].map((out) =>
    vi.spyOn(out, 'write').mockImplementation(hear),
  )
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
  const program = new Command().exitOverride()
  addImport(program)
  const args = ['import', file, '--url', node.url, ...flags]
  const refused = await program.parseAsync(args, { from: 'user' }).then(
    () => undefined,
    (error: Error) => error.message.replaceAll(file, name),
  )
  spies.forEach((spy) => spy.mockRestore())
  return refused ?? said.join('')
}

/** The texts of what a glob matches, by path. */
async function held(glob: string): Promise<Record<string, string>> {
  const entries = await node.state.text.list(glob)
  return Object.fromEntries(entries.map(({ path, data }): [string, string] => [path, data!]))
}

test('a table of a spreadsheet is imported with text as text, whatever stands between its fields', async () => {
  const rows = [
    ['id', 'zip', 'note'],
    ['1', '01067', '"two\r\nlines, ""quoted"""'],
    ['2', '8001', ''],
  ]
  for (const [into, delimiter] of Object.entries({ comma: ',', semicolon: ';', tab: '\t' })) {
    const text = `\ufeff${rows.map((row) => row.join(delimiter)).join('\r\n')}\r\n${delimiter}\r\n`
    expect(await imported('a.csv', text, '--into', `${into}/*`)).toBe(
      'columns: id (text), zip (text), note (text)\nthe import adds 2 entries, changes 0 and leaves 0\n2 records imported\n',
    )
    expect(await held(`${into}/*`)).toEqual({
      [`${into}/1`]: '{"id":"1","zip":"01067","note":"two\\r\\nlines, \\"quoted\\""}',
      [`${into}/2`]: '{"id":"2","zip":"8001","note":""}',
    })
  }
  const excel = Buffer.from('\ufeffsep=;\r\nid;city\r\n1;Zürich\r\n', 'utf16le')
  await imported('b.csv', excel, '--into', 'excel/*', '--encoding', 'utf-16')
  expect(await held('excel/*')).toEqual({ 'excel/1': '{"id":"1","city":"Zürich"}' })
})

test('records of JSON keep the digits of their numbers, and go where their ids say', async () => {
  const big = '{"sku":12345678901234567890,"n":1.0}'
  const stored = { 'x/12345678901234567890': big }
  for (const [name, text] of [
    ['a.json', `[\n  ${big}\n]`],
    ['b.json', `{"any": ${big}}`],
    ['c.jsonl', `${big}\n`],
    ['d', `${big}\n\n${big.replace('5678', '0000')}`],
  ] as const) {
    await imported(name, text, '--into', 'x/*', '--id', 'sku')
    expect(await held('x/*')).toMatchObject(stored)
    await node.state.delete('x/*')
  }
  await imported('e.json', '{"ada":{"n":1},"bob":{"n":2}}', '--into', 'x/*')
  expect(await held('x/*')).toEqual({ 'x/ada': '{"n":1}', 'x/bob': '{"n":2}' })
  const fresh = await imported('f.json', '[{"n":1},{"n":1}]', '--into', 'fresh/*')
  expect(fresh).toContain('2 records imported, 2 of them without an id, under fresh indexes\n')
  expect(Object.values(await held('fresh/*'))).toEqual(['{"n":1}', '{"n":1}'])
})

test('a json-server file becomes collections and entries', async () => {
  const text = '{"posts":[{"id":1,"t":"a"},{"id":"b"}],"profile":{"name":"typicode"},"tags":["x"]}'
  expect(await imported('db.json', text, '--into', '*')).toContain('\n4 records imported\n')
  expect(await held('posts/*')).toEqual({ 'posts/1': '{"id":1,"t":"a"}', 'posts/b': '{"id":"b"}' })
  expect(await held('*')).toEqual({ profile: '{"name":"typicode"}', tags: '["x"]' })
})

test('what list --json prints is imported, with its times or as records', async () => {
  await node.state.text.set('from/a', '{\n"n": 1}')
  await node.state.text.set('from/b', '2')
  const listed = await (await fetch(`${node.url}/from/*`)).text()
  await imported('list.json', listed, '--into', 'to/*')
  expect(await held('to/*')).toEqual({ 'to/a': '{\n"n": 1}', 'to/b': '2' })
  const moved = listed.replaceAll('from/', 'moved/')
  expect(await imported('list.json', moved)).toBe('2 entries imported, 2 of them new\n')
  const again = await (await fetch(`${node.url}/moved/*`)).text()
  expect(JSON.parse(again)).toEqual(JSON.parse(moved))
})

test('a file is refused by the line that is at fault, and nothing of it is written', async () => {
  const refused = async (name: string, text: string | Buffer, ...flags: string[]) => {
    const said = await imported(name, text, '--into', 'no/*', ...flags)
    expect(await held('no/*')).toEqual({})
    return said
  }
  expect(await refused('a.csv', 'id,n\n1,"x\r\ny"\na/b,2\n')).toMatch(/^line 4 of 'a.csv'.*'a\/b'/)
  expect(await refused('a.csv', 'id,n\n1,2\n\n1,3\n')).toMatch(
    /^line 4 .*already the path of line 2/,
  )
  expect(await refused('a.csv', 'id,n\n1,2\n2,"x\n3,4\n')).toMatch(/^line 3 .*[Qq]uote/)
  expect(await refused('a.csv', 'id,n\n1,2,3\n')).toMatch(/^line 2 .*field 3 has no name/)
  expect(await refused('a.csv', 'id,n\n1,2\n', '--id', 'sku')).toMatch(/^line 2 .*no 'sku'/)
  expect(await refused('a.json', '[\n{"id":1},\n{"id":x},\n{"id":3}]')).toMatch(/^line 3 of/)
  expect(await refused('a.json', '[\n{"id":1},\n{"id":"*"}]')).toMatch(/^line 3 of/)
  expect(await refused('a.json', '[\n{"id":1},\n{"id":2}\n')).toMatch(
    /^line 4 of.*expected a comma or \]/,
  )
  expect(await refused('a.ndjson', '{"id":1}\n{"id":\n')).toMatch(/^line 2 of/)
  expect(await refused('a.json', '{"id":1,"name":"Ada"}')).toMatch(/^line 1 .*'id' is not a record/)
})

test('a table that users typed or a program wrote loosely is read as they see it', async () => {
  const spaced = 'ID, name, note\n7, "Smith, John", a 19" screen\n'
  expect(await imported('a.csv', spaced, '--into', 'loose/*')).toContain('\n1 record imported\n')
  const smith = { ID: '7', name: 'Smith, John', note: 'a 19" screen' }
  expect(await held('loose/*')).toEqual({ 'loose/7': JSON.stringify(smith) })
  const astray = await imported('a.csv', 'id,name,note\n7, "Smith, John"\n', '--into', 'no/*')
  expect(astray).toMatch(/^line 2 .*field 2 has a space before its quotes/)
  await imported('a.ndjson', '[\n{"id":1},\n{"id":2}\n]\n', '--into', 'array/*')
  expect(Object.keys(await held('array/*')).sort()).toEqual(['array/1', 'array/2'])
  expect(await held('no/*')).toEqual({})
})

test('a dry run prints the entries and writes nothing', async () => {
  const said = await imported('a.csv', 'id,n\n1,2\n', '--into', 'dry/*', '--dry-run')
  expect(said).toBe(
    'columns: id (text), n (text)\nthese look like numbers, but stay text without --number: n\n' +
      'dry/1\t{"id":"1","n":"2"}\nfield  added  changed  removed  example\n' +
      'id     1      0        0        dry/1: "1"\nn      1      0        0        dry/1: "2"\n' +
      'the import adds 1 entry, changes 0 and leaves 0\n1 record can be imported; nothing was written\n',
  )
  expect(await held('dry/*')).toEqual({})
})

test('an import that the node stops says what is written and what is not', async () => {
  const rows = Array.from({ length: 1500 }, (_, n) => `${n},${n === 1200 ? 'bad' : 'good'}`)
  let sightings = 0
  const strict = await createServer({
    memory: true,
    port: 0,
    filters: {
      'rows/*': {
        write: (_path, data: unknown) => {
          // The row passes the check before the import, and is refused when it is written.
          if (JSON.stringify(data).includes('bad') && ++sightings > 1)
            throw new Error('no bad rows')
          return data
        },
      },
    },
  })
  onTestFinished(() => strict.close())
  await strict.listen()
  const text = `id,n\n${rows.join('\n')}\n`
  const said = await imported('a.csv', text, '--into', 'rows/*', '--url', strict.url)
  expect(said).toMatch(/^lines 1002 to 1501 of a.csv: .*no bad rows; none of these is written, /)
  expect(said).toMatch(/the 1,000 records before them are/)
  expect(await strict.state.text.list('rows/*')).toHaveLength(1000)
})

test('answers are read, so that no connection keeps the command from ending', async () => {
  let connections = 0
  const count = (): number => connections++
  const fresh = await createServer({ memory: true, port: 0 })
  onTestFinished(() => fresh.close())
  await fresh.listen()
  fresh.app.server.on('connection', count)
  const text = `id\n${Array.from({ length: 6000 }, (_, n) => n).join('\n')}\n`
  await imported('a.csv', text, '--into', 'rows/*', '--url', fresh.url)
  // The six requests share connections, which they can only if each answer was read.
  expect(connections).toBeLessThan(4)
})

test('a file without times or without --into is refused with what is missing', async () => {
  const lacking = await imported('a.ndjson', '{"path":"a/b","data":1}\n')
  expect(lacking).toMatch(/'created' is missing/)
  expect(lacking).not.toMatch(/valid path/)
  expect(await imported('a.csv', 'id,n\n1,2\n')).toMatch(/^line 1 .*add --into/)
  expect(await imported('a.csv', 'id\n1\n', '--dry-run')).toMatch(/needs --into/)
  expect(await imported('a.csv', 'id\n1\n', '--into', 'users')).toMatch(/'users\/\*'/)
})
