import { EventEmitter, once } from 'node:events'
import { expect, test, vi } from 'vitest'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { InFlight } from '../../src/server/health/inflight.ts'
import { linkUrl, originForm, outsideUrl, serverUrl } from '../../src/server/http/address.ts'
import { countOf, rangeOf } from '../../src/server/rest/query.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { runningNode } from './running.ts'

test('a request is in flight until its response closes, and is measured only if that was whole', async () => {
  const [env, answered, settled] = [new VirtualEnv(), vi.fn(), vi.fn()]
  const inFlight = new InFlight(env, answered)
  const [whole, broken] = [true, false].map((is) =>
    Object.assign(new EventEmitter(), { writableFinished: is, headersSent: is, req: 'request' }),
  )
  env.advance(5)
  for (const response of [whole, broken])
    inFlight.following(vi.fn())('request' as never, response as never)
  void inFlight.settled().then(settled)
  expect([...inFlight.answers()]).toEqual([[whole, 'request']])
  env.advance(7)
  whole!.emit('close')
  await turnEnd()
  expect(settled).not.toHaveBeenCalled()
  broken!.emit('close')
  await turnEnd()
  expect([settled.mock.calls.length, answered.mock.calls]).toEqual([1, [['request', whole, 7]]])
})

test('addresses keep their scheme, their prefix and their brackets', () => {
  const links = ['https://a/state/', 'wss://a:1', 'http://user@a'].map(linkUrl)
  expect(links).toEqual(['wss://a/state/_skerry/link', 'wss://a:1/_skerry/link', undefined])
  expect(serverUrl('2001:db8::1', 1, true)).toBe('https://[2001:db8::1]:1')
  expect(outsideUrl('https://a:1', { host: 'a', advertise: 'b:2' })).toBe('https://b:2')
  expect(outsideUrl('https://a:1', { host: 'a' })).toBe('https://a:1')
  const targets = ['http://a', 'http://a?b', '*'].map((url) =>
    originForm({ url, headers: {} } as never),
  )
  expect(targets).toEqual(['/', '/?b', '*'])
})

test.each([
  ['count', {}],
  ['count=true', {}],
  ['count=True', {}],
  ['count=false', undefined],
  ['sum=a', { sum: 'a' }],
  ['groupBy=a', { groupBy: 'a' }],
])('the query %s counts with %j', (query, counted) => {
  expect(countOf(new URLSearchParams(query))).toEqual(counted)
})

test.each(['where[a]=1', 'where.a=1'])(
  'the condition %s of other systems is refused, not ignored',
  (query) => {
    expect(() => rangeOf('a/*', new URLSearchParams(query))).toThrow('where=stock:lt:5')
  },
)

test('a parameter of a write is a typo only if it is one letter off', async () => {
  const { app } = await runningNode()
  const statuses = ['commits', 'ommit', 'commix', 'comm', 'c', 'v'].map(
    async (name) =>
      (await app.inject({ method: 'POST', url: `/a?${name}=1`, payload: '1' })).statusCode,
  )
  expect(await Promise.all(statuses)).toEqual([400, 400, 400, 200, 200, 200])
})

test('numbers are added by a batch and by a patch, whatever the case of its type', async () => {
  const { app, state } = await runningNode()
  const { version } = await state.set('a', { n: 0 })
  const payload = [
    { op: 'add', path: 'a', data: { n: 1 }, ifMatch: ['other', version] },
    { op: 'patch', path: 'a', data: { n: 2 }, form: 'add' },
    { op: 'patch', path: 'a', data: { m: null }, form: 'merge-patch' },
  ]
  await app.inject({ method: 'POST', url: '/_skerry/batch', payload })
  const headers = { 'content-type': 'Application/Add+JSON ; charset=utf-8' }
  await app.inject({ method: 'PATCH', url: '/a', payload: '{"n":4}', headers })
  await app.inject({ method: 'PATCH', url: '/a', payload: Buffer.from('{"untyped":null}') })
  expect((await state.get('a'))?.data).toEqual({ n: 7, untyped: null })
})

test('answers are compressed from 16 KiB on, by Brotli if the caller has no preference', async () => {
  const { app, state } = await runningNode()
  const ask = async (length: number) => {
    await state.set(`a/${length}`, 'x'.repeat(length))
    const { headers } = await app.inject({
      url: `/a/${length}`,
      headers: { 'accept-encoding': 'gzip, br' },
    })
    return headers['content-encoding']
  }
  expect([await ask(16_200), await ask(16_384)]).toEqual([undefined, 'br'])
})

test('each large read and list reserves its size, and releases all of it', async () => {
  const { url, app, state } = await runningNode()
  await state.set('a/1', { name: 'x'.repeat(100_000) })
  const { answers, lists } = app.capacity
  const take = vi.spyOn(answers, 'take')
  for (const target of ['a/1', 'a/*']) await (await fetch(`${url}/${target}`)).text()
  // Expect twice the size for one entry: the stored text, and its copy in the answer.
  expect(take.mock.calls.map(([, size]) => Math.round(size / 1000))).toEqual([200, 100])
  await expect.poll(() => [answers.held, lists.held], { interval: 2 }).toEqual([0, 0])
})

test('idle connections outlast the minute of a proxy', async () => {
  expect((await runningNode()).app.server.keepAliveTimeout).toBeGreaterThan(60_000)
})

test('a list is sent with its length up to 4 MiB, and streamed beyond', async () => {
  const { app, state } = await runningNode()
  const lengths: boolean[] = []
  for (const path of ['a/1', 'a/2']) {
    await state.set(path, 'x'.repeat(2 * 1024 * 1024))
    lengths.push('content-length' in (await app.inject('/a/*')).headers)
  }
  expect(lengths).toEqual([true, false])
})

test('a list is not read for a caller that has left while it waited', async () => {
  const { app, url, state } = await runningNode()
  const { lists } = app.capacity
  const releases = await Promise.all([1, 2, 3, 4].map(() => lists.take('127.0.0.1', 1)))
  const [read, leaving] = [vi.spyOn(state.text, 'pageInPieces'), new AbortController()]
  const asked = once(app.server, 'request') as Promise<[unknown, EventEmitter]>
  const refused = expect(fetch(`${url}/a/*`, { signal: leaving.signal })).rejects.toThrow()
  const closed = once((await asked)[1], 'close')
  await expect.poll(() => lists.waiting, { interval: 2 }).toBe(1)
  leaving.abort()
  await Promise.all([refused, closed])
  for (const release of releases) release()
  await turnEnd()
  expect([read.mock.calls, lists.held]).toEqual([[], 0])
})
