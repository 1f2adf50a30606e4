import { parse } from 'csv-parse/sync'
import * as fc from 'fast-check'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { csvCell } from '../../../src/core/csv/csv-cell.ts'
import { tablePieces } from '../../../src/cli/transfer/export-table.ts'
import { pathRecords } from '../../../src/cli/transfer/import/placing.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { textCell, workbookOf } from './workbooks/workbook.ts'

const PIECES = [
  ...`,;|\t"' \r\n=+-@:\\a0é\ufeff`.split(''),
  ...[
    '🍵',
    '="7"',
    '-1',
    '1,250',
    'Total',
    'kg',
    'TRUE',
    'null',
    '$path',
    '$data',
    '$updated',
    ':json',
    '\\u0041',
  ],
]
const text = fc.string({ unit: fc.constantFrom(...PIECES), maxLength: 4 })
const number = fc.oneof(fc.double({ noNaN: true, noDefaultInfinity: true }), fc.constant(1.234))
const value = fc.oneof(text, fc.jsonValue({ maxDepth: 1 }), fc.constantFrom('\0', '\ud800'))

/** The data of some entries. Their fields are often of one type, and often in all of them. */
const collection = fc
  .dictionary(text, fc.constantFrom<fc.Arbitrary<unknown>>(text, number, value), { maxKeys: 4 })
  .chain((fields) => {
    const [whole, partial] = [fc.record(fields), fc.record(fields, { requiredKeys: [] })]
    return fc.oneof(fc.array(whole), fc.array(partial), fc.array(fc.oneof(partial, value)))
  })

async function read(bytes: Buffer, file: string, quote?: 'double') {
  const records = await pathRecords(bytes, file, { into: 'a/*', quote, note() {} })
  return records.map(({ path, data }) => ({ path, data: JSON.parse(data) as unknown }))
}

test('any entries come back from CSV and TSV, and no cell is a formula', async () => {
  const format = fc.constantFrom(['a.csv', ','], ['a.tsv', '\t'])
  const property = fc.property(collection, format, async (all, [file, delimiter]) => {
    const lines = all.map((data, at) => `${JSON.stringify({ path: `a/${at}`, data })}\n`)
    const bytes = await buffer(
      tablePieces(Readable.from(Buffer.from(lines.join(''))), file, delimiter, false),
    )
    expect(await read(bytes, file)).toEqual(lines.map((line) => JSON.parse(line) as unknown))
    const cells = parse(bytes, { delimiter, bom: true }).flat()
    expect(cells.filter((cell) => /^[=+\-@\t\r]/.test(cell) && !/^-[\d.e+-]+$/.test(cell))).toEqual(
      [],
    )
  })
  await fc.assert(property, { numRuns: 300 })
})

test('any table of texts is read alike from each format', async () => {
  const table = fc.array(fc.tuple(text, text), { minLength: 1 })
  const property = fc.property(table, async (pairs) => {
    const records = pairs.map(([a, b], at) => ({ id: `${at}`, a, b }))
    const rows = [['id', 'a', 'b'], ...records.map((record) => Object.values(record))]
    const csv = (sign: string) => rows.map((row) => row.map(csvCell).join(sign)).join('\n')
    for (const [file, content] of [
      ...[',', ';', '\t', '|'].map((sign) => ['a.csv', csv(sign)] as const),
      ['a.xlsx', await workbookOf(rows.map((row) => row.map(textCell)))],
      ['a.json', JSON.stringify(records)],
      ['a.ndjson', records.map((record) => JSON.stringify(record)).join('\n')],
    ] as const) {
      // A tab in a cell of TSV looks like the swallowed cells of a file that quotes nothing.
      const isUnclear = content === csv('\t') && pairs.flat().join().includes('\t')
      if (isUnclear) await expect(read(Buffer.from(content), file)).rejects.toThrow('--quote')
      expect(await read(Buffer.from(content), file, isUnclear ? 'double' : undefined)).toEqual(
        records.map((data) => ({ path: `a/${data.id}`, data })),
      )
    }
  })
  await fc.assert(property, { numRuns: 25 })
})

const ARTICLES = {
  mug: '{"name":"=1+1","stock":9007199254740993,"tags":["a"]}',
  tea: '{"name":"01067","stock":-1.250,"note":"+00 123"}',
}

async function shop() {
  const [data, dir] = [scratchDir(), scratchDir()]
  const node = await runningNode({ memory: false, data })
  for (const [id, json] of Object.entries(ARTICLES)) await node.state.text.set(`a/${id}`, json)
  const skerry = (...args: string[]) => run(args, { SKERRY_URL: node.url, SKERRY_DATA: data })
  /** Imports a file, and returns the data by id, or the refusal. */
  const imported = async (file: string) => {
    const { code, stderr } = await skerry('import', file, '--into', 'b/*')
    const entries = await node.state.text.list('b/*')
    await node.state.delete('b/*')
    if (code !== 0 && entries.length === 0) return stderr
    return Object.fromEntries(entries.map((entry) => [entry.path.slice(2), entry.data]))
  }
  return { node, dir, skerry, imported }
}

test('export writes the format that the name of the file says, or nothing', async () => {
  const { node, dir, skerry, imported } = await shop()
  for (const name of ['a.csv', 'a.TSV', 'a.csv.gz', 'a.ndjson', 'a.json']) {
    await skerry('export', join(dir, name))
    expect(await imported(join(dir, name)), name).toEqual(ARTICLES)
  }
  const table = join(dir, 'a.csv')
  await skerry('export', table, '--no-times')
  expect(readFileSync(table, 'utf8').split('\r\n')).toEqual([
    '\ufeff$path,name,stock:number,tags:json,note:optional',
    `a/mug,'=1+1,9007199254740993,"[""a""]",`,
    "a/tea,01067,-1.250,,'+00 123",
    '',
  ])
  expect((await skerry('import', table)).stderr).toMatch(/for a table .* add --into/)
  await node.state.set('c/1', {})
  await skerry('export', table)
  expect(await imported(table)).toContain('would mix a/* and c/*')
  await node.state.set('wide', Object.fromEntries(Array.from({ length: 1001 }, (_, at) => [at, 1])))
  for (const [name, why] of [
    ['b.xlsx', 'name it .csv'],
    ['b.csv', '1000 columns'],
  ] as const) {
    expect((await skerry('export', join(dir, name))).stderr).toContain(why)
    expect(existsSync(join(dir, name))).toBe(false)
  }
})

test('what a command prints is imported to equal data, or refused by name', async () => {
  const { node, dir, skerry, imported } = await shop()
  await node.state.set('texts/1', '{}')
  const file = join(dir, 'printed')
  const all = 'select * from entries'
  for (const [expected, ...command] of [
    [ARTICLES, 'export', '-', '--key', 'a/*'],
    [ARTICLES, 'list', 'a/*', '--json'],
    [{ 1: '"{}"' }, 'list', 'texts/*', '--json'],
    [{ tea: ARTICLES.tea }, 'get', 'a/tea', '--json'],
    [{ 1: `{"id":"1","a":"+0","b":"'=1"}` }, 'sql', "select 1 id, '+0' a, '''=1' b", '--csv'],
    [{ 1: '{"id":1,"a":null}' }, 'sql', 'select 1 id, null a', '--json'],
    [/is not a record/, 'get', 'a/tea'],
    [/skerry list/, 'list', 'a/*'],
    [/aligned by spaces/, 'history', 'a/tea'],
    [/is not a record/, 'history', 'a/tea', '--json'],
    [/skerry sql/, 'sql', all],
    [/skerry sql/, 'sql', all, '--csv'],
    [/skerry sql/, 'sql', all, '--json'],
  ] as const) {
    writeFileSync(file, (await skerry(...command)).stdout)
    expect(await imported(file), command.join(' ')).toEqual(
      expected instanceof RegExp ? expect.stringMatching(expected) : expected,
    )
  }
  expect((await skerry('import', file)).stderr).toContain('skerry sql')
})
