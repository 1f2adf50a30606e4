import { expect, test, vi } from 'vitest'
import { type Client, type ClientOptions, SAME_USER } from '../../../src/client.ts'
import { scratchDir } from '../../cli/command.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { NOWHERE } from './tablet.ts'

const ADA = 'ada-0123456789abcdef'
const BOB = 'bob-0123456789abcdef'
const FAILED = { code: 'SKERRY_TOKEN_FAILED', cause: { message: 'login required' } }
const SIGNED_OUT = { code: 'SKERRY_SIGNED_OUT' }
const OFFLINE = { code: 'SKERRY_OFFLINE' }

type Answer = string | typeof SAME_USER | undefined | Error

/** A device on which Ada has used the app. Each start closes the client before. */
async function startWithAda() {
  const all = [{ verbs: ['read', 'write'] }]
  const node = await runningNode({ tokenFile: await tokenFileOf({ ada: all, bob: all }) })
  const directory = scratchDir()
  const app: { answer: Answer; client?: Client } = { answer: ADA }
  async function token() {
    if (app.answer instanceof Error) throw app.answer
    return app.answer!
  }
  async function start(url: string, answer: Answer, options?: ClientOptions) {
    await app.client?.close()
    app.answer = answer
    app.client = connected(url, { offline: 'app', directory, token, ...options })
    return app.client
  }
  const ada = await start(node.url, ADA, { keep: ['notes/*'] })
  await ada.set('notes/diary', 'private')
  await ada.sync.caughtUp()
  return { node, app, ada, start }
}

const loginRequired = () => new Error('login required')

test.each(['app', false] as const)(
  'while the token function throws, nothing opens, and calls fail; offline is %s',
  async (offline) => {
    const { node, app, start } = await startWithAda()
    const client = await start(node.url, loginRequired(), { offline })
    const watch = client.watch('notes/diary')
    // The first round waits for the token, and the second meets the known failure.
    for (let round = 0; round < 2; round++) {
      const calls = [
        client.get('notes/diary'),
        client.set('notes/diary', 'by a stranger'),
        client.files.put(new Blob(['a photo'])),
        client.sync.caughtUp(),
        client.erase(),
      ]
      await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject(FAILED)))
    }
    await expect(client.erase({ unsent: true })).rejects.toMatchObject(FAILED)
    for (const each of [watch, client.watch('notes/*')])
      expect([each.value, each.failure]).toMatchObject([undefined, FAILED])

    app.answer = ADA
    await expect.poll(() => watch.value?.data).toBe('private')
    await client.sync.caughtUp()
    expect([watch.failure, client.sync.state.lastError]).toEqual([undefined, undefined])
    expect((await node.state.get('notes/diary'))?.data).toBe('private')
  },
)

test('a watch recovers without a network once the token function answers', async () => {
  const { app, start } = await startWithAda()
  const client = await start(NOWHERE, loginRequired())
  const listener = vi.fn()
  const watch = client.watch('notes/diary', listener)
  await expect.poll(() => watch.failure).toMatchObject(FAILED)
  app.answer = SAME_USER
  await client.refreshUser()
  await expect.poll(() => listener.mock.lastCall).toMatchObject([{ data: 'private' }])
})

test('all users can be erased while the token function throws', async () => {
  const { start } = await startWithAda()
  const client = await start(NOWHERE, loginRequired())
  await expect(client.get('notes/diary')).rejects.toMatchObject(FAILED)
  await client.erase({ unsent: true, allUsers: true })
  await expect((await start(NOWHERE, ADA)).get('notes/diary')).rejects.toMatchObject(OFFLINE)
})

test('a running client and a device continue when the token function throws', async () => {
  const { app, ada, start } = await startWithAda()
  app.answer = loginRequired()
  await expect(ada.refreshUser()).rejects.toThrow('login required')
  expect((await ada.get('notes/diary'))?.data).toBe('private')
  const device = await start(NOWHERE, loginRequired(), { device: true })
  expect((await device.get('notes/diary'))?.data).toBe('private')
})

test("SAME_USER opens the last user's data, whose writes wait for that user", async () => {
  const { node, app, start } = await startWithAda()
  const client = await start(node.url, SAME_USER)
  expect((await client.get('notes/diary'))?.data).toBe('private')
  await client.set('notes/diary', 'offline')
  app.answer = BOB
  await client.refreshUser()
  await untilOnline(client)
  expect((await client.get('notes/diary'))?.data).toBe('private')
  await (await start(node.url, ADA)).sync.caughtUp()
  expect((await node.state.get('notes/diary'))?.data).toBe('offline')
})

test.each(['erase', 'an empty token'])(
  'after a sign-out by %s, SAME_USER opens nothing, and no write goes to the next user',
  async (way) => {
    const { node, app, ada, start } = await startWithAda()
    if (way === 'erase') await ada.erase()
    else {
      app.answer = ''
      const refreshed = ada.refreshUser()
      await expect(ada.set('notes/late', 1)).rejects.toMatchObject(SIGNED_OUT)
      await refreshed
    }
    for (const answer of [SAME_USER, '', undefined] as const) {
      const client = await start(NOWHERE, answer)
      await expect(client.get('notes/diary')).rejects.toMatchObject(OFFLINE)
      await expect(client.set('notes/late', 1)).rejects.toMatchObject(SIGNED_OUT)
      await expect(client.files.put(new Blob(['late']))).rejects.toMatchObject(SIGNED_OUT)
    }
    const bob = await start(node.url, BOB)
    await bob.set('notes/bob', 1)
    await bob.sync.caughtUp()
    expect(await node.state.keys()).toEqual(['notes/bob', 'notes/diary'])
  },
)

test('without offline, a write after a sign-out does not wait for the next user', async () => {
  const { app, start } = await startWithAda()
  const client = await start(NOWHERE, ADA, { offline: false })
  await client.refreshUser()
  app.answer = ''
  const refreshed = client.refreshUser()
  await expect(client.set('notes/late', 1)).rejects.toMatchObject(SIGNED_OUT)
  await refreshed
  await expect(client.set('notes/late', 1)).rejects.toMatchObject(SIGNED_OUT)
})

test('once a node has accepted an anonymous visitor, they write offline too', async () => {
  const { ada, start } = await startWithAda()
  await ada.erase()
  const open = await runningNode()
  await (await start(open.url, undefined)).set('notes/first', 1)
  await (await start(NOWHERE, undefined)).set('notes/second', 2)
  await (await start(open.url, undefined)).sync.caughtUp()
  expect(await open.state.keys()).toEqual(['notes/first', 'notes/second'])
})
