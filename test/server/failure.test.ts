import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type SkerryError, skerryError } from '../../src/core/errors.ts'
import { answerRaw, failureOf, logFailure } from '../../src/server/http/failure.ts'
import { logbook } from './logbook.ts'

test.each([
  ['what is the fault of the caller', skerryError('NOT_FOUND', 'a'), []],
  ['a refusal', skerryError('STORE_BUSY'), ['warn']],
  ['a fault of the node', skerryError('INTERNAL'), ['error']],
])('%s is logged as it should, with a stack only if it is a fault', (_, failure, levels) => {
  const logged: [level: string, fields: object][] = []
  const log = (level: string) => (fields: object) => void logged.push([level, fields])
  const logger = { info: log('info'), warn: log('warn'), error: log('error') }
  logFailure(logger, failure, { method: 'GET' })
  expect(logged.map(([level]) => level)).toEqual(levels)
  for (const [level, fields] of logged) expect('err' in fields).toBe(level === 'error')
})

test('refusals are logged once a minute for each code, with the number of those left out; defects always', () => {
  const { logger, lines } = logbook()
  const now = vi.spyOn(performance, 'now')
  onTestFinished(() => now.mockRestore())
  const [busy, stopping, defect] = [
    skerryError('STORE_BUSY'),
    skerryError('NOT_READY'),
    skerryError('INTERNAL'),
  ]
  for (const [atMs, ...failures] of [
    [0, busy, busy, stopping, defect, defect],
    [59_999, busy],
    [60_000, busy],
    [120_000, busy],
  ] as const) {
    now.mockReturnValue(atMs)
    for (const failure of failures) logFailure(logger, failure, { url: '/a' })
  }
  const refused = ({ code, message }: SkerryError) => ({ code, reason: message, url: '/a' })
  expect(lines.map(([, , fields]) => fields)).toEqual([
    ...[refused(busy), refused(stopping), { err: defect, url: '/a' }, { err: defect, url: '/a' }],
    ...[{ ...refused(busy), refusedBefore: 2 }, refused(busy)],
  ])
})

test.each([
  [{ code: 'FST_ERR_CTP_BODY_TOO_LARGE' }, 'BODY_TOO_LARGE'],
  [{ statusCode: 399 }, 'INTERNAL'],
  [{ statusCode: 400 }, 'REQUEST_INVALID'],
  [{ statusCode: 499 }, 'REQUEST_INVALID'],
  [{ statusCode: 500 }, 'INTERNAL'],
])('the exception %j of a route is %s for the client', (thrown, code) => {
  expect(failureOf(thrown, 1).code).toBe(`SKERRY_${code}`)
})

test.each([
  [
    skerryError('UNAUTHENTICATED', 'é'),
    '401 Unauthorized',
    ['www-authenticate: Bearer realm="skerry"'],
  ],
  [skerryError('RATE_LIMITED', 1), '429 Too Many Requests', ['retry-after: 60']],
  [skerryError('NOT_READY'), '503 Service Unavailable', []],
])(
  'an upgrade that is refused with $code gets a whole answer, and is closed',
  async (failure, status, more) => {
    const socket = new PassThrough()
    answerRaw(socket, failure)
    const [head, body] = String(socket.read(socket.readableLength)).split('\r\n\r\n')
    expect(head!.split('\r\n')).toEqual([
      ...[
        `HTTP/1.1 ${status}`,
        'connection: close',
        'content-type: application/json; charset=utf-8',
      ],
      ...[`content-length: ${Buffer.byteLength(body!)}`, ...more],
    ])
    await once(socket, 'close')
  },
)
