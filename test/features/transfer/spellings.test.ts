import { expect, test } from 'vitest'
import { pathRecords, type RecordOptions } from '../../../src/cli/transfer/import/placing.ts'
import { textCell, workbookOf } from './workbooks/workbook.ts'

// One small table, as people save it. Each spelling gives its records, or a refusal that names the cause.

type Options = Partial<RecordOptions>

const HEADER = ['Date', 'Text', 'Amount']
const ROWS = [
  ['2026-03-01', 'Müller €', '-812.50'],
  ['2026-03-02', 'Tea', '4.00'],
  ['2026-03-03', 'Pay', '2000.00'],
]
const TABLE = [HEADER, ...ROWS]
const RECORDS = ROWS.map(([Date, Text, Amount]) => ({ Date, Text, Amount }))
const DETAILS = [
  ['Account', 'DE00 1234'],
  ['Owner', 'Ada'],
  ['From', '2026-03-01'],
  ['Bank', 'X'],
]
const ACCOUNT = ['Account', 'DE00 1234', 'EUR']

async function read(file: string, content: string | Buffer, options: Options = {}) {
  const bytes = typeof content === 'string' ? Buffer.from(content) : content
  return pathRecords(bytes, file, { into: 'a/*', note() {}, ...options }).then(
    (records) => records.map(({ data }) => JSON.parse(data) as unknown),
    ({ message }: Error) => message,
  )
}

const joined = (rows: string[][], delimiter: string) =>
  rows.map((row) => `${row.join(delimiter)}\n`).join('')

const TEXTS = {
  'a.csv': joined(TABLE, ','),
  'a.tsv': joined(TABLE, '\t'),
  'a.jsonl': RECORDS.map((record) => `${JSON.stringify(record)}\n`).join(''),
}

const utf16 = (text: string) => Buffer.from(text.replaceAll('\n', '\r\n'), 'utf16le')
const bigEndian = (text: string) => utf16(`\ufeff${text}`).swap16()
const western = (text: string) => Buffer.from(text.replace('€', '\x80'), 'latin1')
const NOT_UTF8 = /it is not UTF-8 text.*save it as UTF-8, or pass --encoding/

test.each<[string, (text: string) => string | Buffer, Options, RegExp?]>([
  ['as it is', (text) => text, {}],
  ['with a byte order mark', (text) => `\ufeff${text}`, {}],
  ['with CRLF', (text) => text.replaceAll('\n', '\r\n'), {}],
  ['with a doubled CR', (text) => text.replaceAll('\n', '\r\r\n'), {}],
  ['without a last line end', (text) => text.trimEnd(), {}],
  ['between empty lines', (text) => `\n${text}\n\n`, {}],
  ['in UTF-16', (text) => utf16(`\ufeff${text}`), {}, NOT_UTF8],
  ['in UTF-16 that is named', (text) => utf16(`\ufeff${text}`), { encoding: 'utf-16' }],
  ['in UTF-16 under a wrong name', utf16, { encoding: 'cp1252' }, /has a NUL.*--encoding/],
  [
    'in UTF-16BE under the name utf-16',
    bigEndian,
    { encoding: 'utf-16' },
    /but UTF-16BE.*--encoding/,
  ],
  ['in UTF-16BE that is named', bigEndian, { encoding: 'utf-16be' }],
  ['in Windows-1252', western, {}, NOT_UTF8],
  ['in Windows-1252 that is named', western, { encoding: 'cp1252' }],
  [
    'with a stray byte',
    (text) => Buffer.concat([Buffer.from(text), Buffer.of(0xa0)]),
    {},
    NOT_UTF8,
  ],
  ['without content', () => '\ufeff\r\n', {}, /the file is empty/],
])('CSV, TSV and JSON Lines %s', async (_, spell, options, refusal) => {
  for (const [file, text] of Object.entries(TEXTS)) {
    const expected: unknown = refusal ? expect.stringMatching(refusal) : RECORDS
    expect(await read(file, spell(text), options), file).toEqual(expected)
  }
})

test.each([
  ['a sep= line', `\ufeffsep=;\r\n${joined(TABLE, ';')}`],
  ['the line ends of old Macs', TEXTS['a.csv'].replaceAll('\n', '\r')],
  ['a delimiter at each line end', TEXTS['a.csv'].replaceAll('\n', ',\n')],
  ['spaces after commas', joined(TABLE, ', ')],
  ["PowerShell's type and quotes", `#TYPE Booking\n${TEXTS['a.csv'].replace(/[^,\n]+/g, '"$&"')}`],
])('CSV with %s', async (_, text) => expect(await read('a.csv', text)).toEqual(RECORDS))

const TWO_HEADERS =
  /pass --header-line 1 or --header-line \d.* line 1 'Account \| DE00 1234 \| EUR', line \d 'Date/
const NO_HEADER = /no header, since '.*' looks like a value; name the columns by --headings/
const RENAMED = { headerLine: 1, headings: HEADER }

test.each<[string, string[][], Options, RegExp?]>([
  ['nothing else', TABLE, {}],
  ['a title', [['Statement'], ...TABLE], {}],
  ['a title and an empty line', [['Statement of March'], [], ...TABLE], {}],
  ['account details', [...DETAILS, [], ...TABLE], {}],
  ['account details and no empty line', [['Bank'], ...DETAILS, ...TABLE], {}],
  ['details as wide as the table', [ACCOUNT, [], ...TABLE], {}, TWO_HEADERS],
  ['such details and no empty line', [ACCOUNT, ...TABLE], {}, TWO_HEADERS],
  ['details wider than the table', [[...ACCOUNT, 'x'], ...TABLE], {}, /--header-line 2/],
  ['such details above words', [ACCOUNT, [], HEADER, ['a', 'b', 'c']], {}, TWO_HEADERS],
  [
    'such details with amounts and dates',
    [['Account', 'Main', 'Currency'], ['2026-03-31', 'Balance', '100.00'], ...TABLE],
    {},
    /--header-line 1 or --header-line 3/,
  ],
  [
    'no header under an IBAN',
    [['Account', 'DE02120300000000202051', 'EUR'], ...ROWS],
    {},
    NO_HEADER,
  ],
  [
    'two records that are wider than the header',
    [
      ['Name', 'Street'],
      ['Ada', 'Main Street'],
      ['Bo', 'High Street', 'Bonn'],
      ['Cy', 'Elm Street', '12'],
      ['Di', 'Park Lane'],
      ['Ed', 'Mill Lane'],
    ],
    {},
    /--header-line 1 or --header-line 3/,
  ],
  ['a repeated header', [...TABLE, ...TABLE], {}, /^line 5 .*repeats the header.*--skip-lines 5/],
  ['a repeated header left out', [HEADER, HEADER, ...ROWS], { skipLines: ['2'] }],
  ['a named header', [ACCOUNT, [], ...TABLE], { headerLine: 3 }],
  ['a named header that is empty', [ACCOUNT, [], ...TABLE], { headerLine: 2 }, /no row begins/],
  [
    'skipped lines',
    [ACCOUNT, [], ACCOUNT, ...TABLE, ACCOUNT],
    { skipLines: ['1-2', '2', '3', '8-last'] },
  ],
  ['a reversed range', TABLE, { skipLines: ['3-2'] }, /'--skip-lines'.*ranges/],
  ['all lines skipped', TABLE, { skipLines: ['1-9'] }, /--skip-lines leaves none/],
  ['no header', ROWS, {}, NO_HEADER],
  ['no header under details', [...DETAILS, [], ...ROWS], {}, /--header-line/],
  ['no header under a title', [['Statement of March'], ...ROWS], {}, NO_HEADER],
  [
    'no header, and letters in its values',
    [['1 Mar 2026', 'Tea', '4.00 EUR'], ...ROWS],
    {},
    NO_HEADER,
  ],
  [
    'no header, and letters before its values',
    [['Mar 1, 2026', 'Tea', 'EUR 4.00'], ...ROWS],
    {},
    NO_HEADER,
  ],
  [
    'a title above one column',
    [['Payees'], [], ['Text'], ['Tea']],
    {},
    /--header-line 1 or --header-line 3/,
  ],
  ['headings by a flag', ROWS, { headings: HEADER }],
  ['too few such headings', ROWS, { headings: ['a', 'b'] }, /field 3 has no name in --headings/],
  ['no records', [HEADER], {}, /no record follows/],
  ['a repeated heading', [['Date', 'X', 'X'], ...ROWS], {}, /columns 2 and 3 .*'X'.*--headings/],
  ['a missing heading', [['Date', '', 'Amount'], ...ROWS], {}, /field 2 has no name.*--headings/],
  [
    'a missing heading above words',
    [
      ['', 'Text', 'Amount'],
      ['a', 'b', 'n/a'],
      ['c', 'd', '1'],
    ],
    {},
    /--header-line/,
  ],
  ['headings that are replaced', [['', 'X', 'X'], ...ROWS], RENAMED],
  [
    'a column without a heading left out',
    TABLE.map((row, at) => [at ? 'x' : '', ...row]),
    { columns: HEADER },
  ],
])('CSV, TSV and a workbook with %s', async (_, rows, options, refusal) => {
  const files = {
    'a.csv': joined(rows, ';'),
    'a.tsv': joined(rows, '\t'),
    'a.xlsx': await workbookOf(rows.map((row) => row.map(textCell))),
  }
  for (const [file, content] of Object.entries(files)) {
    const expected: unknown = refusal ? expect.stringMatching(refusal) : RECORDS
    expect(await read(file, content, options), file).toEqual(expected)
  }
})

test.each<[string, string, Options, unknown[] | RegExp]>([
  ['a.json', '[]', {}, []],
  ['a.csv', '$path,$updated\n', {}, []],
  ['a.json', '{}', {}, /it has no record/],
  ['a.json', '{}', { into: '*' }, /it has no record/],
  ['a.csv', 'land,2026\nx,1', {}, /--header-line/],
  ['a.csv', 'land,2026\nx,1', { headerLine: 1 }, [{ land: 'x', 2026: '1' }]],
  ['a.csv', 'a,n\nx,1\ny,n/a\nz,2', { columns: ['a'] }, [{ a: 'x' }, { a: 'y' }, { a: 'z' }]],
  ['a.csv', 'a,b\n"x\ny",p\nz,q\nw,r', { columns: ['b'] }, [{ b: 'p' }, { b: 'q' }, { b: 'r' }]],
  ['a.csv', 'a,b\nx,y,z', { columns: ['a'] }, /field 3 has no name/],
  ['a.csv', 'Stock, March\na,b,n\nx, y,1', { columns: ['b'] }, [{ b: ' y' }]],
  ['a.csv', 'id,n\nx,n/a\ny,2', { columns: ['n'] }, [{ n: 'n/a' }, { n: '2' }]],
  [
    'a.csv',
    'a,m,n\nx,1,2\ny,NA,NA\nz,3,4',
    { columns: ['a'] },
    [{ a: 'x' }, { a: 'y' }, { a: 'z' }],
  ],
  ['a.csv', 'a\nb\na', { allRows: true }, [{ a: 'b' }, { a: 'a' }]],
  // Numbers that can be read in two ways.
  [
    'a.csv',
    'n,p\n1.250,"0,12"',
    { number: ['n'] },
    /ambiguous, since line 2 has '0,12'; pass --decimal/,
  ],
  ['a.csv', 'n,p\n1.250,"0,12 €"', { columns: ['n:number'] }, /pass --decimal/],
  ['a.csv', 'n,p\n1.250,"0,12"', { columns: ['n:number'], decimal: ',' }, [{ n: 1250 }]],
  ['a.csv', 'n,p\n1.250,"0,12"', { number: ['n', 'p'] }, [{ n: 1250, p: 0.12 }]],
  ['a.csv', 'n;p\n1.250;0,12\n3;0.5', { number: ['n', 'p'] }, /pass --decimal/],
  ['a.csv', 'n,p\n1.250,"0,12"\n0.5,', { columns: ['n:number'] }, [{ n: 1.25 }, { n: 0.5 }]],
  ['a.csv', 'n,p\n1.250,01.03.2026', { columns: ['n:number'] }, [{ n: 1.25 }]],
  ['a.csv', '$path,n:number,p\na/1,1.125,"0,12"', {}, [{ n: 1.125, p: '0,12' }]],
])('%s with %j and %j gives %s', async (file, text, options, found) => {
  const expected: unknown = found instanceof RegExp ? expect.stringMatching(found) : found
  expect(await read(file, text, options)).toEqual(expected)
})
