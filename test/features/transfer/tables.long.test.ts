import { Command } from 'commander'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { addImport } from '../../../src/cli/transfer/import.ts'
import { createServer, type Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'

// Tables as spreadsheets and users save them. A dry run shows what would be imported.

let node: Server

beforeAll(async () => {
  node = await createServer({ memory: true, port: 0 })
  await node.listen()
})

afterAll(() => node.close())

/** The records that a file holds, by id, and what is said of it. */
async function read(name: string, content: string | Buffer, ...flags: string[]) {
  const file = join(scratchDir(), name)
  writeFileSync(file, content)
  const [records, said]: [string[], string[]] = [[], []]
  const spies = [
    vi.spyOn(process.stdout, 'write').mockImplementation((text) => records.push(String(text)) > 0),
    vi.spyOn(process.stderr, 'write').mockImplementation((text) => said.push(String(text)) > 0),
  ]
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
  const program = new Command().exitOverride().configureOutput({ outputError: () => undefined })
  addImport(program)
  program.commands[0]!.exitOverride().configureOutput({ outputError: () => undefined })
  const args = ['import', file, '--into', 'x/*', '--dry-run', '--url', node.url, ...flags]
  await program
    .parseAsync(args, { from: 'user' })
    .catch((error: Error) => said.push(error.message.replaceAll(file, name)))
  spies.forEach((spy) => spy.mockRestore())
  const rows = records.map((line) => line.trimEnd().slice('x/'.length).split('\t'))
  return { records: Object.fromEntries(rows) as Record<string, string>, said: said.join('') }
}

test('titles are named, and no row under the header is left out unasked', async () => {
  const records = {
    1: '{"id":"1","name":"Ada","price":"3"}',
    2: '{"id":"2","name":"Bob","price":"4"}',
  }
  for (const [text, ...named] of [
    ['Customers 2026\nid;name;price\n1;Ada;3\n2;Bob;4\n', 'Customers 2026'],
    ['Customers, 2026\n\nid\tname\tprice\n1\tAda\t3\n2\tBob\t4\n', 'Customers, 2026'],
    ['"Customers";;\n"all";;\nid;name;price\n1;Ada;3\n2;Bob;4\n', 'Customers', 'all'],
  ] as const) {
    const found = await read('a.csv', text)
    expect(found.records).toEqual(records)
    const lines = named.map((each) => `left out: '${each}'`)
    expect(found.said.match(/left out.*/g)).toEqual(lines)
  }
  for (const [text, line] of [
    ['id,name,price\n,,EUR\n1,Ada,3\n2,Bob,4\n', '2'],
    ['id,name,price\n1,Ada,3\n2,Bob,4\nTotal Care,,7\n', 'last'],
    ['All prices\nid;name;price\n1;Ada;3\n2;Bob;4\n;Summe:;7\n', 'last'],
  ] as const) {
    expect((await read('a.csv', text)).said).toContain(`say --skip-lines ${line} to leave it out`)
    expect((await read('a.csv', text, '--skip-lines', line)).records).toEqual(records)
    expect((await read('a.csv', text, '--all-rows')).said).toContain('3 records can be')
  }
  const kept = await read('a.csv', 'id,n\nA,1\nTotal,1\n', '--all-rows')
  expect(kept.records).toEqual({ A: '{"id":"A","n":"1"}', Total: '{"id":"Total","n":"1"}' })
  // Without a header the first record would pass for one.
  expect((await read('a.csv', 'Customers\n1;Ada;3\n2;Bob;4\n')).said).toMatch(/^line 2 .*no header/)
  expect((await read('a.csv', 'id\nA,Ada\nB,Bob\n')).said).toMatch(/^line 2 .*has no name/)
})

test('the delimiter is detected from all lines, not from the header alone', async () => {
  const name = 'first, middle, last and maiden name'
  const text = `id;${name};price\n1;Ada;1,5\n2;Bob;2,5\n`
  expect((await read('a.csv', text)).records).toEqual({
    1: JSON.stringify({ id: '1', [name]: 'Ada', price: '1,5' }),
    2: JSON.stringify({ id: '2', [name]: 'Bob', price: '2,5' }),
  })
})

test('--delimiter accepts one character, or the word tab', async () => {
  const text = 'id\t2026\n1\t5\n'
  expect((await read('a.txt', text, '--delimiter=tab')).records).toEqual({
    1: '{"id":"1","2026":"5"}',
  })
  expect((await read('a.txt', text, '--delimiter=comma')).said).toContain('give one character')
})

test('an id has no blanks or invisible marks at its ends, and text for Excel is text', async () => {
  const text = [
    ...['id,name', '101 ,Ada', '\u202a+49 170 1\u202c,Bob', '12\u00a0,Cy'],
    ...['"=""007""",Dee', '="08",Eve'],
  ].join('\n')
  const { records } = await read('a.csv', text)
  expect(new Set(Object.keys(records))).toEqual(new Set(['007', '08', '101', '12', '+49 170 1']))
  expect(records['007']).toBe('{"id":"007","name":"Dee"}')
  expect((await read('a.csv', 'id,n\n1,a\n1 ,b\n')).said).toMatch(
    /^line 3 .*already the path of line 2/,
  )
})

test('a table in a code page needs --encoding', async () => {
  const western = Buffer.from('id;city\r\n1;Z\xfcrich \x80\r\n', 'latin1')
  const refused = await read('a.csv', western)
  expect(refused).toEqual({
    records: {},
    said: expect.stringMatching(/not UTF-8 text.*--encoding/) as string,
  })
  expect((await read('a.csv', western, '--encoding', 'cp1252')).records).toEqual({
    1: '{"id":"1","city":"Zürich €"}',
  })
  const central = Buffer.from('id;city\n1;\xa3\xf3d\x9f\n', 'latin1')
  const named = await read('a.csv', central, '--encoding', 'windows-1250')
  expect(named.records).toEqual({ 1: '{"id":"1","city":"Łódź"}' })
  expect((await read('a.csv', western, '--encoding', 'klingon')).said).toMatch(/windows-1250/)
})

/** Prices as typed, what they become or why not, and flags. */
const PRICES: readonly (readonly [string, string | RegExp, ...string[]])[] = [
  ['1.234,50 1.234 -0,5 12', '1234.50 1234 -0.5 12'],
  ["1,234.50 1,234 007 1e3 1'000.5", '1234.50 1234 7 1e3 1000.5'],
  ['\u22121,5', '-1.5'],
  ['12 1.234', /^line 3 .*'1.234' in 'price' is ambiguous; pass --decimal/],
  ['1.234', '1234', '--decimal', ','],
  ['1.234', '1.234', '--decimal', '.'],
  ['1,5 n/a', /^line 3 .*'n\/a' in 'price' is not a number/],
  ['1,5 1.5', /^line 3 .*'1.5' in 'price' is not a number/],
]

test.each(PRICES.map(([typed, expected, ...flags]) => ({ typed, expected, flags })))(
  'a field of numbers with $typed gives $expected',
  async ({ typed, expected, flags }) => {
    const lines = typed.split(' ').map((price, n) => `${n};${price}`)
    const found = await read('a.csv', ['id;price', ...lines].join('\n'), '--number=price', ...flags)
    if (typeof expected !== 'string') return expect(found.said).toMatch(expected)
    const numbers = Object.values(found.records).map((data) => /"price":(.*)\}/.exec(data)![1])
    expect(numbers.join(' ')).toBe(expected)
  },
)

test('columns are chosen by name, and everything else stays text', async () => {
  const { records } = await read('a.csv', 'id,a,b\n1,2,3\n2,1.234,\n', '--columns', 'b:number,id,a')
  expect(records).toEqual({ 1: '{"b":3,"id":"1","a":"2"}', 2: '{"b":null,"id":"2","a":"1.234"}' })
  const comma = await read('a.csv', 'id,price\n1,1.234\n', '--number', 'price')
  expect(comma.records).toEqual({ 1: '{"id":"1","price":1.234}' })
  expect((await read('a.csv', 'id,a\n1,2\n', '--number=c')).said).toMatch(/the header has id, a/)
  expect((await read('a.json', '[{"id":1}]', '--number=id')).said).toMatch(
    /applies only to a table/,
  )
})

test('a flag names a heading with a comma as it is, or in quotes if its parts are headings too', async () => {
  const table = 'id,"Price (net, in EUR)","ok,checked",a,b,"a, b","a, c"\n1,2.5,yes,3,4,5,6\n'
  const recordBy = async (...flags: string[]) => (await read('a.csv', table, ...flags)).records[1]
  expect(
    await recordBy(
      '--columns=id,ok,checked,price (net, in eur),a, c:number',
      '--number=Price (net, in EUR)',
      '--boolean=ok,checked',
    ),
  ).toBe('{"id":"1","ok,checked":true,"Price (net, in EUR)":2.5,"a, c":6}')
  expect(await recordBy('--columns=id,a, b')).toBe('{"id":"1","a":"3","b":"4"}')
  expect(await recordBy('--columns=id,"a, b"')).toBe('{"id":"1","a, b":"5"}')
  expect(await recordBy('--columns=id,a, c', '--update', '--stocktake=a, c')).toBe(
    '{"id":"1","a, c":6}',
  )
  const { said } = await read('a.csv', table, '--number=Price (net, in EUR),typo')
  expect(said).toContain("can't be typo")
})

test('a workbook of Excel is read like the table that it shows', async () => {
  const workbook = readFileSync(new URL('customers.xlsx', import.meta.url))
  const { records, said } = await read('a.xlsx', workbook, '--sheet=Customers', '--number=PRICE')
  expect(records).toEqual({
    '007': '{"id":"007","name":"Zoë","since":"2026-12-24","price":1.5,"active":"true"}',
    12: '{"id":"12","name":"Bob","since":"2026-12-24T18:30:00","price":12345678.25,"active":"false"}',
  })
  expect(said).toMatch(/^line 1 is above the header .*'Customers 2026'$/m)
  expect((await read('a.xlsx', workbook)).said).toMatch(/can't be left out: .* of Customers, Notes/)
  expect((await read('a.xlsx', workbook, '--sheet=Orders')).said).toMatch(
    /a table, of Customers, Notes/,
  )
  expect((await read('a.xlsx', workbook.subarray(0, 900))).said).toMatch(/save it as CSV/)
  const old = Buffer.from('d0cf11e0a1b11ae1', 'hex')
  expect((await read('a.xls', old)).said).toMatch(/save it as .xlsx or CSV/)
})

test('flags name the header, the headings and a range of lines', async () => {
  const text = 'a;b\nc;d\n\n1;Ada\n2;Bob\n'
  const named = await read('a.csv', text, '--skip-lines=1-3,last', '--headings=id,name')
  expect(named.records).toEqual({ 1: '{"id":"1","name":"Ada"}' })
  expect(named.said).toContain("line 1 and 1 more are left out: 'a | b'")
  const renamed = await read('a.csv', text, '--header-line=4', '--headings=id,name')
  expect(renamed.records).toEqual({ 2: '{"id":"2","name":"Bob"}' })
  expect((await read('a.csv', text, '--header-line=x')).said).toContain('the number of a line')
})

test('an export stops at bytes that are not UTF-8, and resumes with --encoding', async () => {
  const file = join(scratchDir(), 'all.ndjson')
  const entry = (index: number, data: string) =>
    `{"path":"resumed/${index}","created":1,"updated":0,"data":"${data}"}\n`
  const sound = Array.from({ length: 6 }, (_, index) => entry(index, 'x'.repeat(600_000)))
  writeFileSync(file, sound.join('') + entry(6, 'Z\xfcrich \x80'), 'latin1')
  const stopped = await run(['import', file, '--url', node.url])
  expect(stopped.code).toBe(1)
  expect(stopped.stderr).toMatch(/not UTF-8 text.*--encoding/)
  expect(await node.state.get('resumed/6')).toBeNull()
  const resumed = await run(['import', file, '--url', node.url, '--encoding=cp1252'])
  expect(resumed.stderr).toMatch(/^[1-6] entr\w+ imported/)
  expect(await node.state.list('resumed/*')).toHaveLength(7)
  expect((await node.state.get('resumed/6'))?.data).toBe('Zürich €')
})
