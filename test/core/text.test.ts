import { crc32 as zlibCrc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { addressAt, httpUrl, shownAddresses, shownOption } from '../../src/core/address.ts'
import { authorFields } from '../../src/core/author.ts'
import { crc32, crc32OfAscii } from '../../src/core/crc32.ts'
import { excerpt, naming, quoted } from '../../src/core/errors/excerpt.ts'
import { skerryError } from '../../src/core/errors.ts'
import { momentIn } from '../../src/core/moment.ts'
import { upgradeError } from '../../src/core/upgrade.ts'

test.each([
  ['a:1', 'http://a:1'],
  ['ws://a/b//', 'http://a/b'],
  ['https://[::1]:2', 'https://[::1]:2'],
  ['ftp://a', undefined],
  ['http://a/?b', undefined],
])('the base URL of %s is %s', (address, url) => expect(httpUrl(address)).toBe(url))

test('addressAt appends a path to the base URL, even a path that begins with two slashes', () => {
  expect([addressAt('http://a/p//', '/b'), addressAt('http://a', '//b')]).toEqual([
    'http://a/p/b',
    'http://a//b',
  ])
})

test.each([
  ['redis://ada:secret@a and http://b@c', 'redis://…@a and http://…@c', undefined],
  ['redis://[user:password@]host', undefined, undefined],
  ['ada:secret@a', undefined, '…@a'],
  ['redis://ada:se/cr#et@a', undefined, 'redis://…@a'],
  ['http://a/users/mia@example.org', undefined, undefined],
])('credentials are redacted from %s', (text, shown = text, asOption = shown) => {
  expect([shownAddresses(text), shownOption(text)]).toEqual([shown, asOption])
  expect(skerryError('OPTION_INVALID', 'x', text, 'no').message).toContain(asOption)
  expect(skerryError('NOT_FOUND', text).message).toContain(shown)
})

test('an author is written with the names that it has', () => {
  const authors = [{}, { by: 'a"' }, { via: 'n' }]
  expect(authors.map(authorFields)).toEqual(['', ',"by":"a\\""', ',"via":"n"'])
})

test('checksums are those of zlib, in parts too', () => {
  const bytes = Uint8Array.from({ length: 27 }, (_, n) => 255 - 9 * n)
  for (let at = 0; at <= bytes.length; at++) {
    expect(crc32(bytes.subarray(at), crc32(bytes.subarray(0, at)))).toBe(zlibCrc32(bytes))
  }
  expect([crc32OfAscii('a\x7f'), crc32OfAscii('a\x80')]).toEqual([zlibCrc32('a\x7f'), undefined])
})

test('messages quote 120 characters, any value, and ten names', () => {
  const long = 'x'.repeat(120)
  expect([excerpt(long), excerpt(`${long}y`)]).toEqual([long, `${long}…`])
  expect(['a', undefined, 1n].map(quoted)).toEqual(['"a"', 'undefined', '1'])
  expect([[], [...'abcdefghij'], [...'abcdefghijkl'], [`${long}y`]].map(naming)).toEqual([
    'none',
    'a, b, c, d, e, f, g, h, i, j',
    'a, b, c, d, e, f, g, h, i, j and 2 more',
    `${long}…`,
  ])
})

test.each([
  ['2024-02-29 23:59z', '2024-02-29T23:59Z'],
  ['2026-12-31T00:00:59.123+01:00', '2026-12-31T00:00:59.123+01:00'],
  ['2024-03-31', '2024-03-31T00:00'],
  ...['2026-02-29', '2026-04-31', '2026-13-01', '2026-01-01T24:00'].map((text) => [
    text,
    undefined,
  ]),
])('the time %s is read as %s', (text, moment) => expect(momentIn(text!)).toBe(moment))

test.each([
  [['{"code":"SKERRY_PATH', '_RESERVED"'], true],
  [['Not found'], false],
  [['x'.repeat(10_001), 'SKERRY_PATH_RESERVED'], false],
])(
  'a refused handshake blames a proxy only for the answer of a node (%#)',
  async (pieces, isProxy) => {
    const fault = await upgradeError({
      statusCode: 400,
      async *[Symbol.asyncIterator]() {
        yield* pieces
        throw new Error('cut off')
      },
    })
    expect([fault.message.split(';')[0], fault.isBlocked]).toEqual([
      'Unexpected server response: 400',
      isProxy,
    ])
  },
)
