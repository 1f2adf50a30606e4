import { expect, test } from 'vitest'
import { RECORD } from '../../src/store/records.ts'
import { declarationsOf, nodeSources, recordRows } from './records.ts'

const USES_RECORDS =
  /\b(saveNotes|notes|noteNow|metadataKey|readDecodedMetadata|readRecord|readRecords)(\?\.|!|<\w+>)?\(/

/** Matches the start of an expression that names a record: a quote, or an identifier. */
const NAME =
  /(?:\b(?:notes|noteNow|metadataKey|encodeRecord)(?:\?\.|!)?\(|\b(?:readDecodedMetadata|readRecord|readRecords)(?:<\w+>)?\([\w.#]+, |\{\s+name: )(?:`\$\{)?(['`][^'`]*|[\w.#]+)/g

/** These files take every name from their callers. */
const GENERIC = [
  'src/features/postgres/store/replica.ts',
  'src/store/commit/group.ts',
  'src/store/local.ts',
  'src/store/shared/runs.ts',
  'src/store/store.ts',
]

/** Lists the names of records that a source spells out, directly or through a variable or function. */
function literalNames(text: string): string[] {
  return Array.from(text.matchAll(NAME), ([, start]) => start!).filter((start) => {
    if (/^['`]/.test(start)) return true
    const definition = `${start.replace('this.', '')}(?: =|\\(.*\\{\\s+return) ['\`]\\w`
    return new RegExp(`[ .]${definition}`).test(text)
  })
}

test('every metadata record takes its name from the declarations', () => {
  const users = nodeSources().filter(({ text }) => USES_RECORDS.test(text))
  const literals = users.flatMap(({ path, text }) =>
    literalNames(text).map((name) => `${path}: ${name}`),
  )
  expect(literals, 'declare these in src/store/records.ts').toEqual([])
  const unaware = users.filter(({ text }) => !/\b(RECORD\.|RecordName|SECRET_PREFIX)/.test(text))
  expect(unaware.map(({ path }) => path).sort()).toEqual(GENERIC)
})

test.each([
  "store.saveNotes([{ name: 'new', value }])",
  'metadataKey(`new ${id}`)',
  "const PREFIX = 'new/'\nstore.notes(PREFIX)",
  'this.#name = `new/${id}`\nreadRecord(this.#store, this.#name)',
  'function nameOf(id) {\n  return `new ${id}`\n}\nreadRecord(store, nameOf(1))',
])('an undeclared record is found in %j', (text) => {
  expect(literalNames(text)).toHaveLength(1)
})

test('each declared record is described and used, and overlaps no other', () => {
  const names = Object.values(RECORD)
  expect(names.filter((name) => declarationsOf(name).length > 1)).toEqual([])
  const rows = recordRows()
  expect(rows).toHaveLength(names.length)
  expect(rows.filter((cells) => cells.includes(''))).toEqual([])
})
