// Each test plays a row of "What one user can take" in SECURITY.md, at one node with a small heap.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../src/client.ts'
import { joinRequest } from '../../src/core/protocol/presence.ts'
import { refusalsRequest } from '../../src/core/protocol/reports.ts'
import { requestJson, watchRequest } from '../../src/core/protocol/requests.ts'
import { OPERATOR, PASSWORD, SECRET, tokenFileWith, Visitor } from '../features/accounts/scene.ts'
import { freePort } from '../support/free-port.ts'
import { bundledProgram } from '../support/programs.ts'
import type { Mail } from './processes/public-app.ts'

const HEAP = ['--max-old-space-size=96', '--max-semi-space-size=4']
const LONG_TEXT = 'x'.repeat(15_000)

const app = { url: '', links: new Map<string, string>() }
const mails: string[] = []
let child: ChildProcess
let folder: string
let bob: Visitor
let users = 0
let visits = 0

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'skerry-'))
  const port = await freePort()
  app.url = `http://127.0.0.1:${port}`
  const tokenFile = tokenFileWith({}, join(folder, 'roles.json'))
  const program = await bundledProgram('test/budget/processes/public-app.ts')
  child = fork(program, [`${port}`, tokenFile, join(folder, 'data'), SECRET], { execArgv: HEAP })
  child.on('message', ([email, url]: Mail) => {
    mails.push(email)
    app.links.set(email, url)
  })
  await Promise.race([once(child, 'message'), once(child, 'exit')])
  expect(mails).toEqual(['ready'])
  bob = await newUser()
})

afterAll(async () => {
  if (child.kill('SIGKILL')) await once(child, 'exit')
  rmSync(folder, { recursive: true })
})

const range = (length: number) => Array.from({ length }, (_, n) => n)
const count = <T>(all: readonly T[], one: T) => all.filter((each) => each === one).length

async function newUser(): Promise<Visitor> {
  const user = new Visitor(app, `user${++users}`)
  await user.register()
  while (!app.links.has(user.email)) await once(child, 'message')
  await user.openLink()
  return user.signIn()
}

/** Sends requests ten at a time, and resolves to their statuses. */
async function repeat(times: number, send: (n: number) => Promise<number>): Promise<number[]> {
  const statuses: number[] = []
  while (statuses.length < times)
    statuses.push(...(await Promise.all(range(10).map((n) => send(statuses.length + n)))))
  return statuses
}

async function ask({ token }: Pick<Visitor, 'token'>, path: string, init: RequestInit = {}) {
  const headers = { authorization: `Bearer ${token}`, ...init.headers }
  const response = await fetch(`${app.url}/${path}`, { method: 'POST', ...init, headers })
  return { status: response.status, text: await response.text() }
}

const post = async (user: Visitor, path: string, data: unknown) =>
  (await ask(user, path, { body: JSON.stringify(data) })).status

/** Opens a client's socket, which keeps all that it receives. */
async function openSocket({ token }: Visitor) {
  const socket = new WebSocket(`${app.url}/_skerry/live?protocol=2`, ['bearer', token])
  onTestFinished(() => socket.terminate())
  socket.on('error', () => undefined)
  const upgraded = once(socket, 'upgrade') as Promise<[IncomingMessage]>
  const [[{ socket: stream }]] = await Promise.all([upgraded, once(socket, 'message')])
  let received = ''
  let id = 0
  socket.on('message', (data: Buffer) => (received += data.toString()))
  return {
    socket,
    stream,
    send: (request: string) => socket.send(requestJson(++id, request)),
    count: (text: string) => received.split(text).length - 1,
  }
}

const countOpen = (sockets: readonly { socket: WebSocket }[]) =>
  sockets.filter(({ socket }) => socket.readyState === socket.OPEN).length

/** Bob signs in, makes a team, writes, and sees that in a new live query. */
async function expectBobIsServed(): Promise<void> {
  await bob.signIn()
  const visit = ++visits
  await bob.newTrip(`trip-${visit}`)
  const client = connect(app.url, { WebSocket, token: bob.token })
  const lists: unknown[][] = []
  client.watch(`users/${bob.id}/notes/*`, { where: { visit } }, (list) => lists.push([...list]))
  await expect.poll(() => lists).toEqual([[]])
  expect(await post(bob, `users/${bob.id}/notes/*`, { visit })).toBe(200)
  await expect.poll(() => lists.at(-1)).toHaveLength(1)
  await client.close()
}

function testGreed(title: string, play: (eve: Visitor, home: string) => Promise<void>): void {
  test(`${title}, and another user is served`, async () => {
    const eve = await newUser()
    await play(eve, `users/${eve.id}`)
    await expectBobIsServed()
  })
}

testGreed('sessions replace each other', async (eve) => {
  const body = { email: eve.email, password: PASSWORD }
  const signIn = () =>
    new Visitor(app, 'eve').statusOf('sign-in/email', body, { 'user-agent': LONG_TEXT })
  expect(count(await repeat(220, signIn), 200)).toBe(220)
  expect(await eve.write()).toBe(401)
})

testGreed('teams end at a share', async (eve) => {
  const create = (n: number) =>
    eve.statusOf('organization/create', { name: LONG_TEXT, slug: `eve-${n}` })
  const statuses = await repeat(30, create)
  expect([count(statuses, 200), count(statuses, 403)]).toEqual([17, 13])
})

testGreed('invitations end at a share', async (eve) => {
  const organizationId = await eve.newTrip('invitations')
  const role = range(1000).map(() => 'member')
  const invite = (n: number) =>
    eve.statusOf('organization/invite-member', { email: `${n}@example.com`, role, organizationId })
  const statuses = await repeat(50, invite)
  expect([count(statuses, 200), count(statuses, 403)]).toEqual([35, 15])
})

testGreed('mails to one address wait', async (eve) => {
  const victim = new Visitor(app, 'victim')
  const body = { name: '', email: victim.email, password: PASSWORD }
  await victim.register()
  const startMs = performance.now()
  await repeat(20, (n) => eve.statusOf(n % 2 ? 'sign-up/email' : 'request-password-reset', body))
  // A slow machine may have reached the next turns.
  const turns = Math.ceil((performance.now() - startMs) / 12_000)
  expect(count(mails, victim.email)).toBeLessThanOrEqual(5 + turns)
})

testGreed('hashes of passwords take turns', async (eve) => {
  const body = { currentPassword: 'a wrong password', newPassword: PASSWORD }
  const guesses = range(60).map(() => eve.statusOf('change-password', body))
  // A hash that does not end frees its slot after a while.
  await expect.poll(() => count(mails, 'hash')).toBeGreaterThan(2)
  await bob.signIn()
  expect(count(mails, 'hash')).toBeLessThan(30)
  child.send('end the hashes')
  expect(count(await Promise.all(guesses), 400)).toBe(60)
})

testGreed('entries end at the quota', async (eve, home) => {
  const statuses = await repeat(30, (n) => post(eve, `${home}/${n}`, LONG_TEXT.repeat(10)))
  expect([count(statuses, 200), count(statuses, 429)]).toEqual([14, 16])
})

testGreed('copies by JSON Patch end at the quota', async (eve, home) => {
  await post(eve, `${home}/text`, { text: LONG_TEXT.repeat(30) })
  const headers = { 'content-type': 'application/json-patch+json' }
  const copy = async (n: number) => {
    const body = JSON.stringify([{ op: 'copy', from: '/text', path: `/${n}` }])
    return (await ask(eve, `${home}/text`, { method: 'PATCH', headers, body })).status
  }
  const statuses = await repeat(20, copy)
  expect([count(statuses, 200), count(statuses, 429)]).toEqual([4, 16])
})

testGreed('the effects of calls end at the quota', async (eve, home) => {
  const statuses = await repeat(10, () => post(eve, `${home}/fill/*`, {}))
  expect([count(statuses, 200), count(statuses, 429)]).toEqual([1, 9])
})

testGreed('a file ends at the quota', async (eve) => {
  expect((await ask(eve, '_skerry/files', { body: new Uint8Array(20e6) })).status).toBe(429)
  expect((await ask(bob, '_skerry/files', { body: new Uint8Array(1e6) })).status).toBe(200)
})

testGreed('records without an entry end at the quota', async (eve, home) => {
  const { text } = await ask(eve, '_skerry/files', { body: 'a' })
  const { $file } = JSON.parse(text) as { $file: string }
  const attach = async (round: number) => {
    const paths = range(150).map((n) => `path=${home}/${round}-${n}`)
    return (await ask(eve, `_skerry/files?file=${$file}&size=1&${paths.join('&')}`)).status
  }
  const statuses = await repeat(20, attach)
  expect([count(statuses, 200), count(statuses, 429)]).toEqual([14, 6])
})

testGreed('reports of devices are stored up to a limit', async (eve, home) => {
  const socket = await openSocket(eve)
  for (const n of range(300)) {
    const deviceIds = [`${n}`.padStart(32, '0')]
    socket.send(
      refusalsRequest({ count: 1, path: `${home}/a`, code: 'SKERRY_FORBIDDEN', deviceIds }),
    )
  }
  socket.send(watchRequest(`${home}/last`))
  await expect.poll(() => socket.count('"snapshot":true')).toBe(1)
  const readStatus = async () =>
    (await ask({ token: OPERATOR }, '_skerry/status', { method: 'GET' })).text
  await expect.poll(readStatus).toContain('"refusedWrites":{"count":101,')
})

testGreed('rooms and subscriptions end at a share', async (eve, home) => {
  const state = JSON.stringify('x'.repeat(2000))
  const sockets = await Promise.all(range(4).map(() => openSocket(eve)))
  for (const [at, socket] of sockets.entries()) {
    for (const n of range(500)) {
      socket.send(joinRequest(`${home}/room${at}-${n}`, '0'.repeat(32), state))
      socket.send(watchRequest(`${home}/${'x'.repeat(900)}${at}-${n}`))
    }
  }
  await expect.poll(() => sockets.some((one) => one.count('WATCH_TOO_LARGE') > 0)).toBe(true)
})

testGreed('watched entries end at a share', async (eve, home) => {
  await post(eve, `${home}/large/1`, { n: 1, text: LONG_TEXT.repeat(30) })
  const socket = await openSocket(eve)
  for (const limit of range(30))
    socket.send(watchRequest(`${home}/large/*\n{"limit":${limit + 1}}`))
  await expect.poll(() => socket.count('WATCH_TOO_LARGE')).toBeGreaterThan(0)
})

testGreed('sockets end at a limit', async (eve) => {
  for (let left = 200; left > 0; left--) await openSocket(eve)
  await expect(openSocket(eve)).rejects.toThrow('429')
})

testGreed('unfinished messages end at a share', async (eve) => {
  const sockets = await Promise.all(range(16).map(() => openSocket(eve)))
  const part = 'x'.repeat(15e6)
  for (const { socket } of sockets) socket.send(part, { fin: false })
  // Eight of them fit into 128 MiB.
  await expect.poll(() => countOpen(sockets)).toBeLessThanOrEqual(8)
  expect(countOpen(sockets)).toBeGreaterThan(0)
})

testGreed('snapshots that are not read end at a share', async (eve, home) => {
  // The list is longer than what the buffers of the operating system take.
  const body = JSON.stringify(LONG_TEXT.repeat(30))
  for (const n of range(15))
    expect((await ask({ token: OPERATOR }, `${home}/long/${n}`, { body })).status).toBe(200)
  const sockets = await Promise.all(range(40).map(() => openSocket(eve)))
  for (const [n, { socket, stream, send }] of sockets.entries()) {
    // Each socket gets another version, and reads only its beginning.
    await post(eve, `${home}/long/last`, n)
    send(watchRequest(`${home}/long/*`))
    await new Promise<void>((resolve) => {
      const pauseIfBegun = (): void => {
        if (stream.bytesRead < 10_000) return
        socket.pause()
        stream.off('data', pauseIfBegun)
        resolve()
      }
      stream.on('data', pauseIfBegun).once('close', () => resolve())
    })
  }
  await expectBobIsServed()
  for (const { socket } of sockets) socket.resume()
  await expect.poll(() => countOpen(sockets)).toBeLessThan(30)
})

testGreed('many subscriptions of one list delay only their own user', async (eve, home) => {
  const sockets = await Promise.all(range(8).map(() => openSocket(eve)))
  const countAll = (text: string) => sockets.reduce((sum, one) => sum + one.count(text), 0)
  for (const socket of sockets)
    for (let n = 0; n < 1000; n++) socket.send(watchRequest(`${home}/crowd/*`))
  await expect.poll(() => countAll('"snapshot"')).toBe(8000)
  const posts = repeat(20, (n) => post(eve, `${home}/crowd/${n}`, `news ${n}.`))
  await expectBobIsServed()
  expect(count(await posts, 200)).toBe(20)
  await expect.poll(() => countAll('news 19.')).toBeGreaterThanOrEqual(8000)
})

testGreed('live queries delay only their own user', async (eve, home) => {
  const client = connect(app.url, { WebSocket, token: eve.token })
  onTestFinished(async () => void (await client.close()))
  const glob = `${home}/messages/*`
  const search = (text: string) => ({ search: { text, fields: ['text'], typos: true }, limit: 20 })
  await Promise.all(
    range(900).map(
      (n) => new Promise((loaded) => client.watch(glob, search(`zebra${n}crossing`), loaded)),
    ),
  )
  let isShown = false
  await new Promise((loaded) =>
    client.watch(glob, search('hello'), (list) => loaded((isShown = list.length > 0))),
  )
  const text = `hello ${range(550)
    .map((n) => (1e8 + n * 104_729).toString(36))
    .join(' ')}`
  const batch = range(250).map(() => ({ op: 'push', path: glob, data: { text } }))
  const his = await openSocket(bob)
  his.send(watchRequest(`users/${bob.id}/chat/*\n{"limit":20}`))
  await expect.poll(() => his.count('"snapshot"')).toBe(1)
  expect(await post(eve, '_skerry/batch', batch)).toBe(200)
  expect(await post(bob, `users/${bob.id}/chat/*`, 'Hello')).toBe(200)
  await expect.poll(() => his.count('Hello')).toBe(1)
  expect(isShown).toBe(false)
})
