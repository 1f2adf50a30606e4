import { expect, test } from 'vitest'
import { type ClientOptions, runAction } from '../../src/client.ts'
import { tokenOf } from '../../src/sim/tills/users.ts'
import { entry, pass, scriptedClient, snapshot } from './scripted.ts'
import { LastingEngine } from './offline/lasting.ts'

const FORBIDDEN = { error: { code: 'SKERRY_FORBIDDEN', status: 403, message: 'Forbidden.' } }

/** A page whose listener shows Ada's note. */
async function pageOfAda(options: ClientOptions = {}) {
  const { client, socket, page } = await scriptedClient({ token: tokenOf('ada'), ...options })
  await socket().greet({ principal: 'ada' })
  const screen = { notes: [] as unknown[], isSignedIn: false }
  client.watch('notes/*', (list) => (screen.notes = list.map(({ data }) => data)))
  await pass()
  const answerWatch = (body: unknown) => socket().say(socket().all('watch')[0]!.id, body)
  await answerWatch(snapshot([entry('notes/1', 'of ada')]))
  expect(screen.notes).toEqual(['of ada'])
  const signIn = async (name: string) => {
    const answer = { status: 200, json: () => Promise.resolve({ token: tokenOf(name) }) }
    page.fetch.mockResolvedValueOnce(answer)
    void client.signIn({ name, password: '' }).then(() => (screen.isSignedIn = true))
    await pass()
  }
  const errorOfSet = async () => {
    let code: string | undefined
    client.set('notes/1', 'new').catch((error: { code: string }) => (code = error.code))
    await pass()
    return code
  }
  return { client, socket, screen, answerWatch, signIn, errorOfSet }
}

function slowDisk() {
  let paused: Promise<unknown> | undefined
  class Slow extends LastingEngine {
    override change: LastingEngine['change'] = async (...given) => {
      await paused
      return super.change(...given)
    }
  }
  return {
    storage: () => Promise.resolve(new Slow()),
    pause: (ms: number) => void (paused = new Promise((resolve) => setTimeout(resolve, ms))),
  }
}

test("a sign-in just after the previous user has connected does not get that user's storage", async () => {
  const { storage, pause } = slowDisk()
  const { socket, screen, signIn } = await pageOfAda({ offline: true, storage })
  await socket().end()
  await pass(1000)
  pause(100)
  await socket().greet({ principal: 'ada' })
  await signIn('bob')
  await socket().end()
  await pass(100)
  await pass(5000)
  expect(screen).toEqual({ notes: [], isSignedIn: true })
})

test('signIn waits for the listeners, which keep the previous value for at most 5 s', async () => {
  const { socket, screen, signIn } = await pageOfAda()
  await signIn('bob')
  await socket().greet({ principal: 'bob' })
  await pass(4999)
  expect(screen).toEqual({ notes: ['of ada'], isSignedIn: false })
  await pass(1)
  expect(screen).toEqual({ notes: [], isSignedIn: true })
})

test('closing the client ends that wait', async () => {
  const { client, socket, screen, signIn } = await pageOfAda()
  await signIn('bob')
  await socket().greet({ principal: 'bob' })
  await client.close()
  await pass()
  expect(screen).toEqual({ notes: [], isSignedIn: true })
})

test('without a node, listeners lose the previous value after 1 s', async () => {
  const { socket, screen, signIn } = await pageOfAda({ offline: true })
  await signIn('bob')
  await pass(999)
  await socket().end()
  await pass(1)
  expect(screen).toEqual({ notes: [], isSignedIn: true })
})

test('a guess may not set an entry that has vanished with the previous user', async () => {
  const { client, socket, answerWatch, signIn } = await pageOfAda({ offline: true })
  await signIn('bob')
  await socket().greet({ principal: 'bob' })
  await answerWatch(FORBIDDEN)
  const run = () => [{ op: 'set', path: 'notes/1', data: 'default' } as const]
  const result = runAction(client, 'start/*', { run }, {}).catch((error: unknown) => error)
  await pass()
  expect(socket().all('deliver')).toEqual([])
  expect(await result).toMatchObject({ code: 'SKERRY_VALUE_WITHDRAWN' })
})

test('signIn waits for a slow storage even if the connection fails first', async () => {
  const { storage, pause } = slowDisk()
  const { socket, screen, signIn } = await pageOfAda({ offline: true, storage })
  pause(100)
  await signIn('bob')
  await socket().end()
  expect(screen).toEqual({ notes: ['of ada'], isSignedIn: false })
  await pass(100)
  await pass(5000)
  expect(screen).toEqual({ notes: [], isSignedIn: true })
})

test("the previous user's failure does not keep that user's data on the screen", async () => {
  const { client, screen, answerWatch, signIn } = await pageOfAda({ offline: true })
  await answerWatch(FORBIDDEN)
  await signIn('bob')
  void client.set('notes/2', 'of bob')
  await pass(5000)
  expect(screen.notes).toEqual(['of bob'])
})

test.each([
  ['bob', undefined],
  ['', 'SKERRY_VALUE_WITHDRAWN'],
])(
  "after a connection as '%s', a set of a vanished entry fails with %s",
  async (principal, code) => {
    const { socket, signIn, errorOfSet } = await pageOfAda()
    await signIn('bob')
    await socket().greet({ principal: 'bob' })
    await pass(5000)
    expect(await errorOfSet()).toBe('SKERRY_VALUE_WITHDRAWN')
    await socket().end()
    await pass(1000)
    await socket().greet({ principal })
    expect(await errorOfSet()).toBe(code)
  },
)

test('a task that awaits a read after the empty value overwrites nothing at the connection', async () => {
  const { client, socket, answerWatch, signIn, errorOfSet } = await pageOfAda()
  await signIn('bob')
  await socket().greet({ principal: 'bob' })
  await pass(5000)
  await socket().end()
  const template = client.get('templates/note')
  await pass(1000)
  await socket().greet({ principal: 'bob' })
  await answerWatch(snapshot([entry('notes/1', 'shared')]))
  await socket().say(socket().all('get')[0]!.id, { result: entry('templates/note', 'new') })
  await template
  expect(await errorOfSet()).toBe('SKERRY_VALUE_WITHDRAWN')
  await pass(5000)
  expect(await errorOfSet()).toBeUndefined()
})

test('a write that waits for a connection fails at a sign-out, and so does a later one', async () => {
  let token = tokenOf('ada')
  const { client, socket, signIn } = await pageOfAda({ token: () => token })
  await socket().end()
  const ofAda = client.set('sales/1', 1).catch((error: unknown) => error)
  token = ''
  await pass(1000)
  const ofNobody = client.set('sales/2', 2).catch((error: unknown) => error)
  await signIn('bob')
  await socket().greet({ principal: 'bob' })
  expect(socket().all('set')).toEqual([])
  expect(await ofAda).toMatchObject({ code: 'SKERRY_OFFLINE' })
  expect(await ofNobody).toMatchObject({ code: 'SKERRY_SIGNED_OUT' })
})

test('a watch that is refused to the next user blocks a set for only 5 s', async () => {
  const { socket, screen, answerWatch, signIn, errorOfSet } = await pageOfAda()
  await signIn('bob')
  await socket().greet({ principal: 'bob' })
  await answerWatch(FORBIDDEN)
  expect(screen).toEqual({ notes: [], isSignedIn: true })
  expect(await errorOfSet()).toBe('SKERRY_VALUE_WITHDRAWN')
  await pass(5000)
  expect(await errorOfSet()).toBeUndefined()
})

test("a read fails with a code if the next user's storage fails meanwhile", async () => {
  let isBroken = false
  class Breaking extends LastingEngine {
    override change: LastingEngine['change'] = (...given) =>
      isBroken ? Promise.reject(new Error('I/O error')) : super.change(...given)
  }
  const storage = () => Promise.resolve(new Breaking())
  const { client, socket, signIn } = await pageOfAda({ offline: true, storage })
  const read = client.list('sales/*').catch((error: unknown) => error)
  await pass()
  isBroken = true
  await signIn('bob')
  await socket().greet({ principal: 'bob' })
  await socket().say(socket().all('list')[0]!.id, { result: [] })
  expect(await read).toMatchObject({ code: 'SKERRY_STORAGE_FAILED' })
})
