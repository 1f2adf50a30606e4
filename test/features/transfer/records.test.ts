import { expect, test } from 'vitest'
import { pathRecords, type RecordOptions } from '../../../src/cli/transfer/import/placing.ts'

/** The line, path and data of each record of a file, or why it is refused. */
function read(file: string, text: string, options: Partial<RecordOptions> = {}): Promise<string> {
  return pathRecords(Buffer.from(text, 'latin1'), file, {
    into: 'a/*',
    note() {},
    ...options,
  }).then(
    (records) => records.map(({ line, path, data }) => `${line} ${path} ${data}`).join('; '),
    ({ message }: Error) => message,
  )
}

const DOCUMENTS = '{"p":{\n"x":{"n":1}},\n"q":{"y":{}},"r":{}}'

const entry = (fields: string) => `[{${fields},"created":1,"updated":0,"data":7}]`

test.each<[file: string, text: string, options: Partial<RecordOptions>, found: string | RegExp]>([
  // Tables.
  ['a.csv', 'sep=|\nid|n\n1|a,b;c', {}, '3 a/1 {"id":"1","n":"a,b;c"}'],
  ['a.csv', 'sep=;\n"id', {}, /^line 2 /],
  ['a.csv', 'a,b;c\n1,2;3', {}, /pass --delimiter ',' or --delimiter ';'/],
  ['a.tsv', 'a,b\tc\n1,2\t3', {}, '2 a/* {"a,b":"1,2","c":"3"}'],
  ['a.csv', 'a|b\n1|2,5', {}, '2 a/* {"a":"1","b":"2,5"}'],
  ['a.csv', 'a,b\n1,"x|y\nx|y\nx|y"', {}, /^2 a\/\* {"a":"1","b"/],
  ['a.csv', 'tags\na|b\nc|d', {}, /for a title say --skip-lines 1; .* --delimiter/],
  ['a.csv', 'tags\na|b\nc|d', { delimiter: ',' }, '2 a/* {"tags":"a|b"}; 3 a/* {"tags":"c|d"}'],
  ['a.csv', 'tags\na|b\nc|d', { skipLines: ['1'] }, '3 a/* {"a":"c","b":"d"}'],
  ['a.csv', 'a\n1', { skipLines: ['x'] }, /'--skip-lines'/],
  ['a.csv', 'a\n1', { sheet: 'A' }, /'--sheet'.*applies only to a workbook/],
  ['a.csv', 'a,b;c\n1,2;3', { delimiter: ',' }, '2 a/* {"a":"1","b;c":"2;3"}'],
  ['a.csv', 'a, b,c\n1, 2,3', {}, '2 a/* {"a":"1","b":" 2","c":"3"}'],
  ['a.csv', 'a\n 1', {}, '2 a/* {"a":" 1"}'],
  ['a.csv', 'a,,b\r1,,"x\ry"\r2', {}, '2 a/* {"a":"1","b":"x\\ry"}; 4 a/* {"a":"2","b":""}'],
  ['a.csv', 'a\n="x""y"', {}, '2 a/* {"a":"x\\"y"}'],
  ['a.csv', '[a]\n1', {}, '2 a/* {"[a]":"1"}'],
  ['a.csv', 'a\n\x80', { encoding: 'Windows-1252' }, '2 a/* {"a":"€"}'],
  ['a.csv', 'sku\nA,x\nB,y', { id: 'sku' }, /^line 2 .*has no name in the header, which is line 1/],
  ['a.csv', 'id,2026\nx,1', {}, '2 a/x {"id":"x","2026":"1"}'],
  // Quotes.
  ['a.csv', 'a,b\n"x\r\ny",1\n\n"x, y"  ,2', {}, /^line 5 .*field 1 goes on after its .*--trim/],
  ['a.csv', 'a   ,b\n"x, y" , "1" \nx   ,2', { trim: true }, /"x, y","b":"1"}; .*"a":"x","b"/],
  ['a.csv', 'a,b\nx,"say "hi" now"', {}, /^line 2 .*field 2 goes on after its closing quote/],
  ['a.csv', 'a,b\nx,"say "hi" now"', { trim: true }, /^line 2 .*field 2 goes on after/],
  ['a.csv', 'a,b\n19" screen,"y" ', {}, /^line 2 .*field 2 goes on after its closing quote/],
  ['a.csv', 'a,b\n19" screen,y ', {}, '2 a/* {"a":"19\\" screen","b":"y "}'],
  ['a.tsv', 'a\tb\nx\t"\ny\t"\nz\tz', {}, /^line 2 .*--quote none.*--quote double/],
  ['a.tsv', 'a\tb\nx\t"\ny\t"', { quote: 'none' }, /^2 .*"x","b":"\\""}; 3 .*"y","b":"\\""}$/],
  ['a.tsv', 'a\tb\nx\t"big\ny\t19" wide', {}, /^line 2 .*closing quote.*--quote none/],
  ['a.tsv', 'a\tb\nx\ty\ny\t"big', {}, /^line 3 .*never closed.*--quote none/],
  ['a.tsv', 'a\tb\nx\t"y\nz"', {}, '2 a/* {"a":"x","b":"y\\nz"}'],
  ['a.tsv', 'a\tb\nx\t"y\tz"', { quote: 'double' }, '2 a/* {"a":"x","b":"y\\tz"}'],
  ['a.tsv', '$path\tb\nx/1\t"y\tz"', {}, '2 a/1 {"b":"y\\tz"}'],
  // Lines that only look like units or totals.
  ['a.csv', 'a,b\nkg,m', {}, '2 a/* {"a":"kg","b":"m"}'],
  ['a.csv', 'a\nkg\nm', {}, '2 a/* {"a":"kg"}; 3 a/* {"a":"m"}'],
  ['a.csv', 'a,b\nkg,x\nm,y', {}, /^2 .*; 3 /],
  ['a.csv', 'a,b\nTotal,1', {}, /^2 /],
  ['a.csv', 'a,b\nx,1\nTotal,Recall', {}, /; 3 /],
  // Columns and numbers.
  ['a.csv', `n\n${'x'.repeat(200)}`, { number: ['n'] }, /'x{120}…' in 'n' is not a number/],
  ['a.csv', 'n,N\n1,2', { columns: ['N'] }, '2 a/* {"N":"2"}'],
  ['a.csv', 'ab,AB\n1,2', { columns: ['Ab'] }, /'--columns'.*the header has ab, AB/],
  ['a.csv', 'a,,b\n1,,2', { columns: [''] }, /'--columns'/],
  ['a.csv', 'n:number,b\n1,2', { columns: ['n:number'] }, '2 a/* {"n:number":"1"}'],
  ['a.csv', 'n;t\n+1,5E-3;1.5\n00,5;x', { number: ['n'] }, /{"n":1.5E-3,.*{"n":0.5,/],
  ['a.csv', 'n;t\n1,000,000;x\n1.234;x', { number: ['n'] }, /{"n":1000000,.*{"n":1.234,/],
  ['a.csv', 'n;t\n0,125;x', { number: ['n'] }, /{"n":0.125,/],
  ['a.csv', 'n,t\n"1,5",x', { number: ['n'], decimal: ',' }, /{"n":1.5,/],
  ['a.csv', 'n,t\n"1,250",x\n"0,750",x', { number: ['n'] }, /{"n":1.250,.*{"n":0.750,/],
  ['a.csv', 'n,t\n"1,250",x', { number: ['n'] }, /pass --decimal/],
  ['a.csv', 'n;t\n0,750;x', { number: ['n'], decimal: '.' }, /is not a number/],
  ['a.csv', "n\n5'11", { number: ['n'] }, /is not a number/],
  ['a.csv', 'n\n 1 000 ', { number: ['n'] }, '2 a/* {"n":1000}'],
  // Output of Skerry, also after a spreadsheet has saved it.
  [
    'a.csv',
    '$path;n:number;b:json\nx/1;1,5;TRUE\n;2',
    {},
    '2 a/1 {"n":1.5,"b":true}; 3 a/* {"n":2}',
  ],
  ['a.csv', '$path,b:json\nx/1,tea', {}, /^line 2 .*'b' holds JSON/],
  ['a.csv', '$path,b,$data\nx/1,tea,7', {}, /^line 2 .*\$data and other fields/],
  ['a.csv', entry('"path":"x/1"').slice(1, -1), {}, '1 a/1 7'],
  ['a.txt', 'x/1\t7\nx/1\t(nothing)', {}, /skerry list or watch/],
  ['a.ndjson', '{"path":"x/1","deleted":true}', {}, /skerry watch/],
  // JSON.
  ['a.json', '[]', { decimal: ',' }, /'--decimal'/],
  ['a.json', 'id', {}, /^line 1 /],
  ['a.json', '[]', { columns: ['a'] }, /'--columns'.*applies only to a table/],
  ['a.json', '[]', { allRows: true }, /'--all-rows'/],
  ['a.json', '[\n{\n},\n{\n}]', {}, '2 a/* {\n}; 4 a/* {\n}'],
  ['a.json', '[\n{"a":"x"\n,"b":1\n,}\n]', {}, /^line 4 /],
  ['a.json', '[{"id":"$&"},{"Id":1,"ID":2}]', {}, /^1 a\/\$& .*; 1 a\/\* /],
  ['a.json', entry('"path":"x/1","origin":"o","by":"b","via":"v"'), {}, '1 a/1 7'],
  ['a.json', entry('"path":1'), {}, /^1 a\/\* {"path":1,/],
  ['a.json', '[{"path":"x/1","data":7}]', {}, /^1 a\/\* {"path"/],
  ['a.json', '{"p":[\n{"id":1},\n2]}', { into: '*' }, /^1 p \[/],
  ['a.json', '{"n":1,\n"p":[\n{"id":1}]}', { into: '*' }, '1 n 1; 3 p/1 {"id":1}'],
  ['a.json', '{"p":\n[', { into: '*' }, /^line 2 /],
  ['a.json', '[{"id":1}]', { into: '*' }, '1 1 {"id":1}'],
  ['a.json', '[{"id":1},\n{"id":2,"id":3}]', {}, /^line 2 .*two fields are named 'id'/],
  ['a.json', '{"x":{"n":1},"x":{"n":2}}', {}, /two fields are named 'x'/],
  // A sequence of values.
  ['a.json', '{\n"id":1}\n{\n"id":"}{"\n}\n', {}, '1 a/1 {\n"id":1}; 3 a/}{ {\n"id":"}{"\n}'],
  ['a.jsonl', '{\n"id":1}{"id":2}', { into: '*' }, '1 1 {\n"id":1}; 2 2 {"id":2}'],
  ['a.json', '{\n"id":1}\n{\n"id":', {}, /^line 4 .*expected a value/],
  ['a.json', '{\n"id":1}\n{}\n,{}', {}, /^line 4 .*not JSON/],
  // Documents by their ids.
  ['a.json', DOCUMENTS, { into: '*' }, /entry p, or the collection p\/\*.*--collections.*: p, q;/],
  ['a.json', DOCUMENTS, {}, /entry a\/p, or the collection a\/p\/\*/],
  ['a.json', DOCUMENTS, { into: '*', collections: ['p'] }, '2 p/x {"n":1}; 3 q {"y":{}}; 3 r {}'],
  ['a.json', DOCUMENTS, { collections: ['p', 'q', 'r'] }, '2 a/p/x {"n":1}; 3 a/q/y {}'],
  ['a.json', DOCUMENTS, { collections: ['none'] }, /^1 a\/p .*; 3 a\/q .*; 3 a\/r {}$/s],
  ['a.json', '{"p":{"x":{"n":1},"y":null}}', { into: '*' }, /or the collection p\/\*/],
  ['a.json', '{"__collections__":{"p":{"x":{}}}}', { collections: ['p'] }, /jq .__collections__/],
  ['a.json', DOCUMENTS, { collections: ['s'] }, /'--collections' can't be s/],
  ['a.json', '{"p":{"x":{}},"q":{"n":1}}', {}, '1 a/p {"x":{}}; 1 a/q {"n":1}'],
  ['a.json', '{"p":{"n":1,"x":{}}}', { into: '*' }, '1 p {"n":1,"x":{}}'],
  ['a.ndjson', '{"id":1}\r\n\r\n[2]\r\n', {}, '1 a/1 {"id":1}; 3 a/* [2]'],
])('%s with %j and %j gives %s', async (file, text, options, found) => {
  const said = await read(file, text, options)
  if (typeof found === 'string') expect(said).toBe(found)
  else expect(said).toMatch(found)
})
