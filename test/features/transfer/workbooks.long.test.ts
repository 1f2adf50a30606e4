import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { pathRecords, type RecordOptions } from '../../../src/cli/transfer/import/placing.ts'
import { textCell, workbookOf } from './workbooks/workbook.ts'

async function read(bytes: Buffer, options: Partial<RecordOptions> = {}) {
  const notes: string[] = []
  const note = (text: string) => notes.push(text)
  const found = await pathRecords(bytes, 'a.xlsx', { into: 'a/*', note, ...options })
  return { notes, records: found.map(({ data }) => JSON.parse(data) as unknown) }
}

const writtenBy = (writer: string) =>
  readFileSync(new URL(`workbooks/${writer}.xlsx`, import.meta.url))
const oneCell = (xml: string, format?: string | number) =>
  workbookOf([[textCell('a')], [xml]], format)

const SHOWN = {
  id: '1001',
  group: 'tea',
  name: ' Zoë 🍵 <&>\nline',
  price: '19.99',
  sum: '0.8',
  money: '1,234.57 €',
  tax: '7%',
  zip: '01067',
  barcode: '4006381333931',
  day: '2026-01-31',
  moment: '2026-01-31T14:30:00',
  opens: '14:30',
  hours: '37:30',
  sold: 'true',
}

test.each(['openpyxl', 'xlsxwriter', 'libreoffice'])(
  'a sheet by %s is read as shown',
  async (writer) => {
    const columns = Object.keys(SHOWN)
    const { records, notes } = await read(writtenBy(writer), { columns })
    expect(records).toMatchObject([SHOWN, { id: '1002', group: 'tea', name: '' }])
    expect(notes).toEqual([
      "line 2 and 1 more: a merged cell gives its value to 'group' in each of its rows",
      "line 2: in 'money', the format hides digits, which --number keeps",
      'line 3: a hidden row is imported too',
      expect.stringMatching(/^columns: id \(text\), group/),
      'these look like numbers, but stay text without --number: price, sum, money, tax, barcode',
      'these look like booleans, but stay text without --boolean: sold',
    ])
    const typed = await read(writtenBy(writer), { columns, number: ['money', 'tax'], decimal: ',' })
    expect(typed.records[0]).toEqual({ ...SHOWN, money: 1234.567, tax: 0.07 })
  },
)

test('a formula gives its result, and is refused without one', async () => {
  const { records, notes } = await read(writtenBy('libreoffice'))
  expect(records[0]).toMatchObject({ twice: '39.98', failed: '#N/A' })
  expect(notes).toContain("line 2: in 'failed', the error #N/A is taken as text")
  await expect(read(writtenBy('libreoffice'), { number: ['failed'] })).rejects.toThrow(
    /^line 2 .*#N\/A/,
  )
  for (const writer of ['openpyxl', 'xlsxwriter']) {
    await expect(read(writtenBy(writer))).rejects.toThrow(/^line 2 .*'twice' has no result/)
  }
})

test.each([
  ['19.989999999999998', 0, '19.99'],
  ['7.0000000000000007E-2', 2, '0.07'],
  ['1001.0', 0, '1001'],
  ['4.006381333931E12', 49, '4006381333931'],
  ['9007199254740993', 0, '9007199254740993'],
  ['9007199254740993', 1, '9007199254740993'],
  ['-5', 8, '-5.00'],
  ['5', 200, '5'],
  ['5', '0 "days"', '5 days'],
  ['46053', 14, '2026-01-31'],
  ['46053', 31, '2026-01-31'],
  ['46053', '[$-F800]dddd, mmmm dd, yyyy', '2026-01-31'],
  ['46053.604166666664', 22, '2026-01-31T14:30:00'],
  ['46053.9999999', 22, '2026-02-01'],
  ['0.35416666666666669', 20, '08:30'],
  ['0.35416666666666669', 21, '08:30:00'],
  ['0.000711805555555556', 'mm:ss.0', '00:01:01.500'],
  ['-1.0625', 46, '-25:30:00'],
])('%s in the format %s is %s', async (stored, format, a) => {
  expect((await read(await oneCell(`<c><v>${stored}</v></c>`, format))).records).toEqual([{ a }])
})

test.each([
  ['<c t="d"><v>08:30:00</v></c>', '08:30:00'],
  ['<c t="d"><v>2026-01-31T00:00:00.000Z</v></c>', '2026-01-31'],
  ['<c><f>1-1</f><v>0</v></c>', '0'],
  ['<c t="inlineStr"><is><r><t>東</t></r><r><t>京</t></r><rPh><t>トウ</t></rPh></is></c>', '東京'],
])('%s is %s', async (xml, a) => {
  expect((await read(await oneCell(xml))).records).toEqual([{ a }])
})

test('numbers typed as text follow --decimal, and not the numbers beside them', async () => {
  const bytes = await workbookOf([[textCell('a')], ['<c><v>0.5</v></c>'], [textCell('1,250')]])
  await expect(read(bytes, { number: ['a'] })).rejects.toThrow(/pass --decimal/)
  expect((await read(bytes, { number: ['a'], decimal: ',' })).records).toEqual([
    { a: 0.5 },
    { a: 1.25 },
  ])
})

test('a damaged workbook is refused', async () => {
  const flipped = await oneCell('<c><v>4711</v></c>')
  flipped.write('5', flipped.indexOf('4711'))
  const broken = ['<c t="s"><v>3</v></c>', '<c r="7"/>', '<c r="'].map((xml) => oneCell(xml))
  for (const bytes of [flipped, ...(await Promise.all(broken))]) {
    await expect(read(bytes)).rejects.toThrow(/not a valid .xlsx workbook/)
  }
})
