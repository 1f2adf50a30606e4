import { expect, onTestFinished, test, vi } from 'vitest'
import { type Client, type ClientOptions, connect, runAction } from '../../../src/client.ts'
import { tokenOf } from '../../../src/sim/tills/users.ts'
import { pass, scriptedClient, type ScriptedSocket } from '../scripted.ts'
import { LastingEngine } from './lasting.ts'

const [ADA, BOB] = [tokenOf('ada'), tokenOf('bob')]

/** A page whose storage is still opening, and stands still until `resume`. */
async function slowPage(token: string, options: ClientOptions = {}) {
  let paused: Promise<void> | undefined
  let release!: () => void
  const pause = () => void (paused = new Promise((resolve) => (release = resolve)))
  class Slow extends LastingEngine {
    override change: LastingEngine['change'] = async (...given) => {
      await paused
      return super.change(...given)
    }
  }
  pause()
  const storage = () => Promise.resolve(new Slow())
  const { client, socket, page } = await scriptedClient({
    offline: true,
    storage,
    token,
    ...options,
  })
  const signIn = async (next: string) => {
    const answer = { status: 200, json: () => Promise.resolve({ token: next }) }
    page.fetch.mockResolvedValueOnce(answer)
    void client.signIn({ name: 'name', password: '' })
    await pass()
  }
  const resume = async () => {
    release()
    await pass()
  }
  /** Connects, and returns the data of the writes that the client then sends. */
  const deliveredAs = async (principal: string) => {
    await socket().greet({ principal })
    const writes = socket().all('deliver')[0]?.data as { data: unknown }[] | undefined
    return writes?.map(({ data }) => data) ?? []
  }
  return { client, socket, signIn, pause, resume, deliveredAs }
}

test.each<[string, (client: Client) => Promise<unknown>]>([
  ['write', (client) => client.set('sales/1', 1)],
  ['call of an action', (client) => runAction(client, 'sell/*', { run: () => [] }, 1)],
  ['file', (client) => client.files.put(new Uint8Array(1))],
  ['dismissal', (client) => client.sync.dismiss('sales/*', 'refused')],
])('a waiting %s does not pass to the next user', async (_, call) => {
  const { client, signIn, resume, deliveredAs } = await slowPage(ADA)
  const result = call(client).catch((error: unknown) => error)
  await signIn(BOB)
  await resume()
  expect(await deliveredAs('bob')).toEqual([])
  expect(await result).toMatchObject({ code: 'SKERRY_USER_CHANGED' })
  expect(client.sync.state.files.unsent).toBe(0)
})

test.each([
  ['nobody', '', ADA],
  ['the same user', ADA, `${ADA}2`],
  ['a token that no node has seen', 'first', 'second'],
])('a waiting write of %s is delivered with the next token', async (_, first, next) => {
  const { client, signIn, resume, deliveredAs } = await slowPage(first)
  void client.set('sales/1', 1)
  await signIn(next)
  await resume()
  expect(await deliveredAs('ada')).toEqual([1])
})

test("a waiting write stays its user's while only a node can tell whose the next token is", async () => {
  const { client, socket, signIn, pause, resume, deliveredAs } = await slowPage('of-ada')
  await resume()
  pause()
  await socket().greet({ principal: 'ada' })
  const result = client.set('sales/1', 1)
  await signIn('of-bob')
  await resume()
  expect(await result).toMatchObject({ outcome: 'pending' })
  expect(await deliveredAs('bob')).toEqual([])
  await signIn('also-of-ada')
  expect(await deliveredAs('ada')).toEqual([1])
})

test('a call fails if its user changes during its guess, also on a shared device', async () => {
  const { client, socket, signIn, resume, deliveredAs } = await slowPage(ADA, { device: true })
  await resume()
  await socket().greet({ principal: 'ada' })
  let finish!: (writes: []) => void
  const run = () => new Promise<[]>((resolve) => (finish = resolve))
  const result = runAction(client, 'sell/*', { run }, 1).catch((error: unknown) => error)
  await pass()
  await signIn(BOB)
  finish([])
  await pass()
  expect(await deliveredAs('bob')).toEqual([])
  expect(await result).toMatchObject({ code: 'SKERRY_USER_CHANGED' })
})

test('waiting writes keep their order if the client connects between them', async () => {
  const { client, socket, resume } = await slowPage(ADA)
  void client.set('sales/1', 1)
  await socket().greet({ principal: 'ada' })
  void client.set('sales/1', 2)
  await pass()
  await resume()
  await socket().end()
  expect(await client.get('sales/1')).toMatchObject({ data: 2 })
})

test('a write with a condition that waits behind another does not pass to the next user', async () => {
  const { client, socket, signIn, resume } = await slowPage(ADA)
  const writes = [client.set('sales/1', 1), client.set('sales/2', 2, { ifNoneMatch: '*' })]
  const results = Promise.allSettled(writes)
  await signIn(BOB)
  await socket().greet({ principal: 'bob' })
  await resume()
  expect(socket().all('batch')).toEqual([])
  expect((await results)[1]).toMatchObject({ reason: { code: 'SKERRY_USER_CHANGED' } })
})

test('a write with a condition fails in time while the token function does not answer', async () => {
  const { client } = await scriptedClient({
    offline: true,
    token: () => new Promise(() => undefined),
  })
  let failure: unknown
  client.set('sales/1', 1, { ifNoneMatch: '*' }).catch((error: unknown) => (failure = error))
  await pass(5000)
  expect(failure).toMatchObject({ code: 'SKERRY_CONDITION_UNCHECKED' })
})

test('with `device`, a waiting write and file pass to the next user, as stored ones do', async () => {
  const { client, signIn, resume, deliveredAs } = await slowPage(ADA, { device: true })
  const calls = Promise.all([client.set('sales/1', 1), client.files.put(new Uint8Array(1))])
  await signIn(BOB)
  await resume()
  await calls
  expect(await deliveredAs('bob')).toEqual([1])
})

test('close() counts a write that is stored only after its wait for delivery has ended', async () => {
  const { client, resume } = await slowPage(ADA)
  const writing = client.set('sales/1', 1)
  const closing = client.close()
  await pass(5000)
  await resume()
  expect(await writing).toMatchObject({ outcome: 'pending' })
  expect(await closing).toBe(1)
})

test('a token that is replaced right after its greeting leaves no write behind', async () => {
  let token = 'first'
  const storage = () => Promise.resolve(new LastingEngine())
  const { client, socket } = await scriptedClient({ offline: true, storage, token: () => token })
  const rotate = async (next: string) => {
    token = next
    await socket().end()
    await pass(1000)
  }
  await socket().greet({ principal: 'ada' })
  await rotate('second')
  await client.set('sales/1', 1)
  await socket().sayHello({ principal: 'ada' })
  await rotate('third')
  await client.set('sales/2', 2)
  await socket().greet({ principal: 'ada' })
  expect(socket().all('deliver')).toMatchObject([{ data: [{ data: 1 }, { data: 2 }] }])
  expect(client.sync.state).toMatchObject({ pending: 2, stranded: [] })
})

test('a write at the start is kept if the token is rotated while the storage opens', async () => {
  const engines = new Map<string, LastingEngine>()
  let opening = Promise.resolve()
  const storage = async (name: string) => {
    await opening
    if (!engines.has(name)) engines.set(name, new LastingEngine())
    return engines.get(name)!
  }
  let token = 'first'
  const options = { offline: true, storage, token: () => token }
  const { client: earlier, socket } = await scriptedClient(options)
  await socket().greet({ principal: 'ada' })
  await earlier.close()
  opening = new Promise((resolve) => setTimeout(resolve, 1000))
  const WebSocket = socket().constructor as typeof ScriptedSocket
  const client = connect('127.0.0.1:1', { ...options, WebSocket })
  onTestFinished(async () => void (await Promise.all([client.close(), pass(5000)])))
  const result = client.set('sales/1', 1).catch((error: unknown) => error)
  await vi.dynamicImportSettled()
  await pass()
  token = 'second'
  await socket().end()
  await pass(1000)
  expect(await result).toMatchObject({ outcome: 'pending' })
  await socket().greet({ principal: 'ada' })
  expect(socket().all('deliver')).toMatchObject([{ data: [{ data: 1 }] }])
})
