import { once } from 'node:events'
import { ClientRequest, createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Writable } from 'node:stream'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { foreignError } from '../../src/cli/foreign.ts'
import { endAt, millisecondsAt } from '../../src/cli/moment.ts'
import { print } from '../../src/cli/output.ts'
import { Remote } from '../../src/cli/remote.ts'
import { table } from '../../src/cli/table.ts'
import { skerryError } from '../../src/core/errors.ts'
import { END_HEADER, NODE_HEADER } from '../../src/core/headers.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { run } from './in-process.ts'
import { type Answer, ran } from './scripted.ts'

const NODE = { [NODE_HEADER]: 'n' }

/** A server, and the requests that it got. */
async function served(answer: (request: IncomingMessage, response: ServerResponse) => unknown) {
  const asked: IncomingMessage[] = []
  const server = createServer((request, response) => {
    asked.push(request)
    answer(request, response)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, asked, remote: new Remote({ url }), urls: () => asked.map(({ url }) => url) }
}

test.each<[command: string, answer: Answer, asked: string, lines: string[]]>([
  ['list a/* --limit 2 --order asc --order-by n', [], 'GET /a/*?limit=2&order=asc&orderBy=n', []],
  ['list a/* --where n:1 --where m:2', [], 'GET /a/*?where=n:1&where=m:2', []],
  ['list a --json', { data: 1 }, 'GET /a', ['{"data":1}']],
  ['get a/* --json', [], 'GET /a/*', ['[]']],
  ['count a/* --sum n', { count: 2, sum: 3 }, 'GET /a/*?count=true&sum=n', ['2 | 3']],
  ['delete a --json', [204, '', NODE], 'DELETE /a', []],
  ['set a 1 --json', { index: 'a' }, 'POST /a 1', ['{"index":"a"}']],
  ['set a 1 --commit ALL --commit-timeout-ms 9', {}, 'POST /a?commit=ALL&timeoutMs=9 1', ['a']],
])('skerry %s asks for it and words the answer', async (command, answer, asked, lines) => {
  expect(await ran(command, answer)).toEqual({ code: 0, stderr: '', asked: [asked], lines })
})

test.each([
  ['get a --timeout-ms 0', /^SKERRY_OPTION_INVALID: .*whole number from 1; see skerry get --help/],
  ['set a {', /^SKERRY_JSON_INVALID: (?!.*quotes of its own)/],
  ['list a --json --order-by n', /^SKERRY_PATH_INVALID: .*use a glob/],
  ['watch a/* --limit 0', /limit/],
])('skerry %s says what is wrong, and asks nothing', async (command, said) => {
  const { stderr, asked } = await ran(command)
  expect([stderr, asked]).toEqual([expect.stringMatching(said), []])
})

test('-v prints the version', async () => {
  expect(await run(['-v'])).toEqual(await run(['--version']))
})

describe('a request', () => {
  test('names its type and length, takes compressed answers, and pages by `next`', async () => {
    const { remote, asked, urls } = await served(({ url }, response) =>
      response.writeHead(200, NODE).end(url!.includes('after') ? '{}' : '{"next":7}'),
    )
    await remote.text('POST', '/a', { body: 'é' })
    expect(asked[0]!.headers).toMatchObject({
      ...{ 'accept-encoding': 'gzip', 'content-type': 'text/plain;charset=UTF-8' },
      'content-length': '2',
    })
    const pages = []
    for await (const page of remote.pages('/p', { n: '1' })) pages.push(page)
    expect([pages, urls().slice(1)]).toEqual([
      ['{"next":7}', '{}'],
      ['/p?n=1', '/p?n=1&after=7'],
    ])
  })

  test.each([301, 302, 303, 307, 308])(
    'follows %d five times, as a write only if it stays one',
    async (status) => {
      const { remote, asked } = await served((_, response) =>
        response.writeHead(status, { location: '/again' }).end(),
      )
      for (const method of ['GET', 'POST']) await remote.ask(method, '/').catch(String)
      expect(asked).toHaveLength(status < 307 ? 7 : 12)
    },
  )

  test('asks a node without its header once whether it is one', async () => {
    const { remote, urls } = await served(({ url }, response) =>
      url === '/a' ? response.end() : response.writeHead(400).end('{"code":"SKERRY_PATH_INVALID"}'),
    )
    for (let n = 0; n < 2; n++) await remote.text('GET', '/a')
    expect(urls()).toEqual(['/a', '/_skerry/node', '/a'])
  })

  test('for a feature takes a refused path for its absence, and no other refusal', async () => {
    const { url, urls } = await served((request, response) =>
      response.writeHead(400, NODE).end(`{"code":"SKERRY_${request.url!.slice(1)}","message":"m"}`),
    )
    const missing = () => skerryError('NODE_LACKS', url, 'events', '--it')
    const remote = new Remote({ url }, { missing, probe: '/probe' })
    await expect(remote.ask('GET', '/PATH_RESERVED')).rejects.toThrow(missing())
    await expect(remote.ask('GET', '/OTHER', { unhurried: true })).rejects.toMatchObject({
      ...{ code: 'SKERRY_OTHER', status: 400, message: 'm' },
    })
    expect(urls()).toEqual(['/PATH_RESERVED', '/probe', '/OTHER'])
  })

  test('may be silent for 30 s and the time of its body, as much again for each one before it, and no limit if it may take long', async () => {
    const { url, remote } = await served((_, response) => response.writeHead(200, NODE).end('{}'))
    const timeout = vi.spyOn(ClientRequest.prototype, 'setTimeout')
    onTestFinished(() => timeout.mockRestore())
    await remote.text('GET', '/a', { behind: 2 })
    await remote.text('POST', '/a', { body: ' '.repeat(4000) })
    await expect(remote.ask('GET', '/a', { signal: AbortSignal.abort() })).rejects.toThrow(/abort/)
    // Only the question whether it is a node has a limit.
    for (const args of ['set a 1 --commit ALL', 'count a/*'])
      await run([...args.split(' '), '--url', url, '--timeout-ms', '40000'])
    expect(timeout.mock.calls.map(([ms]) => ms)).toEqual([90_000, 31_000, 30_000, 40_000, 40_000])
  })
})

describe('an answer', () => {
  test('loses its end marker, also if that comes in pieces', async () => {
    const { remote } = await served((_, response) => {
      response.writeHead(200, { ...NODE, [END_HEADER]: 'end' })
      for (const piece of ['a', '\nb\ne', 'n', 'd\n']) response.write(piece)
      response.end()
    })
    expect(await remote.text('GET', '/')).toBe('a\nb\n')
  })

  test('without content is whole, whatever its type', async () => {
    const { remote } = await served((_, response) =>
      response.writeHead(204, { ...NODE, 'content-type': 'application/json' }).end(),
    )
    expect(await remote.text('DELETE', '/a')).toBe('')
  })

  test('that is an endless page of error is quoted by its beginning', async () => {
    const { remote } = await served((_, response) =>
      response.writeHead(400).write('x'.repeat(2 ** 17)),
    )
    await expect(remote.ask('GET', '/')).rejects.toThrow(/answered 400: x{80};/)
  })

  test.each([
    [503, {}, '', /a proxy answered 503, as if nothing ran behind it/],
    [504, {}, '', /a proxy answered 504/],
    [404, { location: '/b' }, ' a\n b ', /it answered 404: a b;/],
    [304, {}, '', /it answered 304: nothing;/],
    [403, { 'content-type': 'text/HTML' }, `<title>${'t'.repeat(81)}`, /the page 't{80}'; maybe/],
    [302, { location: 'l'.repeat(81) }, '', /it redirects to l{80};/],
  ])('%d with %j of another server is put in words', (status, headers, text, said) => {
    expect(foreignError('http://127.0.0.1', { status, headers, text }).message).toMatch(said)
  })
})

test('a line waits until its reader has taken it', async () => {
  let take = () => {}
  const slow = new Writable({ highWaterMark: 1, write: (_, __, done) => void (take = done) })
  const stdout = vi.spyOn(process, 'stdout', 'get').mockReturnValue(slow as never)
  onTestFinished(() => stdout.mockRestore())
  const printed = vi.fn()
  const printing = print('line').then(printed)
  await turnEnd()
  expect(printed).not.toHaveBeenCalled()
  take()
  await printing
})

test('a column is as wide as its widest cell', () => {
  expect(table([['long', 'a'], ['b', 'longer', 'c'], ['d']])).toEqual([
    ...['long  a', 'b     longer  c', 'd'],
  ])
})

test('an end with a time of day is that very moment, and no time lies before 1970', () => {
  expect(endAt('--to', '1970-01-01T00:00Z')).toBe('0')
  expect(endAt('--to', '1970-01-01 00:01Z')).toBe('60000000000')
  expect(() => millisecondsAt('--since', '1969-12-31T23:59Z', '')).toThrow(/--since/)
})
