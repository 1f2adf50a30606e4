import { writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { Webhook } from 'standardwebhooks'
import { expect, test } from 'vitest'
import { Receiver } from '../../../src/server/receivers/receiver.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { fileWith, newSecret, receiver } from './receiver.ts'

const MESSAGE = { id: 'msg_1', body: '{"name":"緑茶"}' }
const { signal } = new AbortController()

test('each secret of the file signs, and changed files apply to the next request', async () => {
  const { hook, secret, requests } = await receiver()
  const [headersFile, next] = [fileWith('X-Key: one'), newSecret()]
  const { send } = new Receiver('books', { ...hook, headersFile }, machineEnv)
  const verify = (key: string) =>
    new Webhook(key).verify(requests.at(-1)!.body, requests.at(-1)!.headers)
  await send(MESSAGE, signal)
  expect(() => verify(next)).toThrow('signature')
  writeFileSync(hook.secretFile, `\ufeff# As Notepad saves it\r\n${next} \r\n\r\n${secret}\r\n`)
  writeFileSync(headersFile, 'X-Key: a: b\n')
  await send(MESSAGE, signal)
  expect([verify(secret), verify(next)]).toEqual([{ name: '緑茶' }, { name: '緑茶' }])
  writeFileSync(hook.secretFile, '')
  await expect(send(MESSAGE, signal)).rejects.toThrow('it has no secret')
  expect(requests.map(({ headers }) => headers['x-key'])).toEqual(['one', 'a: b'])
})

test.each([
  [307, { location: '/elsewhere' }, undefined],
  [410, { 'retry-after': 'soon' }, undefined],
  [429, { 'retry-after': '120' }, 120_000],
  [
    503,
    { date: 'Sat, 31 Jan 2026 09:00:00 GMT', 'retry-after': 'Sat, 31 Jan 2026 09:00:30 GMT' },
    30_000,
  ],
])('the status %i with %j is a failure', async (status, headers, retryAfterMs) => {
  const books = await receiver()
  books.respond = (response) => response.writeHead(status, headers).end()
  const sent = new Receiver('books', books.hook, machineEnv).send(MESSAGE, signal)
  await expect(sent).rejects.toThrow(`answers ${status}`)
  await expect(sent).rejects.toMatchObject({ retryAfterMs })
  expect(books.requests).toHaveLength(1)
})

test.each<[string, (response: ServerResponse) => unknown]>([
  ['is too long', (response) => response.write('x'.repeat(100_000))],
  ['never ends', (response) => response.write('x')],
  ['is cut off', (response) => response.write('x', () => response.socket!.end())],
])('a 200 whose body %s acknowledges, and its connection is closed', async (_, respond) => {
  const books = await receiver()
  let isClosed = false
  books.respond = (response) => respond(response.on('close', () => (isClosed = true)))
  await new Receiver('books', books.hook, machineEnv).send(MESSAGE, signal)
  await expect.poll(() => isClosed).toBe(true)
})

test('a request to a silent receiver ends at its time limit, or at a stop', async () => {
  const [books, env, stop] = [await receiver(), new VirtualEnv(), new AbortController()]
  books.respond = () => env.advance(31_000)
  const { send } = new Receiver('books', books.hook, env)
  await expect(send(MESSAGE, signal)).rejects.toThrow('no response in 30 s')
  books.respond = () => stop.abort()
  await expect(send(MESSAGE, stop.signal)).rejects.toThrow('no response')
  expect(env.timers).toBe(0)
})
