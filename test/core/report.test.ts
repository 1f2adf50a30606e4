import { expect, test } from 'vitest'
import { readReport } from '../../src/core/fleet/report.ts'

const LEAST = { id: 'a', madeMs: 1, version: '', peers: [] }
const read = (changes: object) => readReport(JSON.stringify({ ...LEAST, ...changes }))

test('a report keeps each field that it knows, and no other', () => {
  const peer = {
    ...{ id: 'b', linked: true, sinceMs: 2, endedMs: 3, leads: true, durable: false },
    ...{ clockOffsetMs: -4, missing: 5, behindSinceMs: 6, more: true, replacedBy: 'c' },
  }
  const disk = { state: 'full', refusingSinceMs: 7, used: 0.5, damaged: 8, medium: 'postgres' }
  const known = {
    version: '1.0',
    app: 'f00d',
    startedMs: 9,
    url: 'https://[::1]:80',
    disk,
    peers: [peer],
  }
  expect(read({ ...known, other: 1 })).toEqual({ ...LEAST, ...known })
  expect(read({ disk: { state: 'failed' } })?.disk).toEqual({ state: 'failed' })
})

test('an invalid field of a report gets its default, and an invalid peer is left out', () => {
  const report = read({
    ...{
      version: 1,
      app: '<b>',
      startedMs: '1',
      url: 'javascript://a',
      disk: { state: 'odd', medium: 'tape' },
    },
    peers: [null, { id: 'a b' }, { id: 'b', linked: 1, durable: 0, missing: '1', replacedBy: '' }],
  })
  const peers = [{ id: 'b', linked: false, leads: false, durable: true, more: false }]
  expect(report).toEqual({ ...LEAST, disk: { state: 'ok' }, peers })
  expect(read({ version: 'x'.repeat(65), url: 'http://a/path', app: 7 })).toEqual({
    ...LEAST,
    version: 'x'.repeat(64),
  })
})

test('a report without an id, a time or peers, or of more than 256 Ki characters, is invalid', () => {
  const text = JSON.stringify(LEAST)
  const invalid = ['{', 'null', text.replace('1', '1e999'), text.padEnd(2 ** 18 + 1)].map(
    readReport,
  )
  expect([...invalid, ...[{ id: 7 }, { madeMs: '1' }, { peers: {} }].map(read)]).toEqual(
    Array(7).fill(undefined),
  )
  expect(readReport(text.padEnd(2 ** 18))).toEqual(LEAST)
})
