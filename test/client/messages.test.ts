import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { applySetting } from '../../src/client.ts'
import { resolveClientOptions } from '../../src/client/options.ts'
import { assertSendable } from '../../src/client/writes.ts'
import { entry, pass, ScriptedSocket, scriptedClient, snapshot } from './scripted.ts'
import { system } from '../../src/client/system.ts'

const FORBIDDEN = { code: 'SKERRY_FORBIDDEN', status: 403, message: 'no' }

async function greeted(hello: object = {}) {
  const scene = await scriptedClient()
  await scene.socket().greet(hello)
  return scene
}

describe('a client', () => {
  test("is ready at once, and tracks its node's connection to the leader", async () => {
    const { client, socket } = await scriptedClient()
    const states = vi.fn()
    const stop = client.sync.subscribe(states)
    expect(client.sync.state).toMatchObject({ ready: true, online: false, pending: 0 })
    await socket().greet({ leader: { id: 'l', inStep: true } })
    expect([client.node, client.sync.state.leader?.id]).toEqual(['n', 'l'])
    stop()
    states.mockClear()
    await socket().say(0, { leader: null })
    expect([client.sync.state.leader, states.mock.calls]).toEqual([undefined, []])
  })

  test('joins the requests of one turn for a node that supports it, also at its close', async () => {
    const { client, socket } = await greeted({ joins: true })
    const send = vi.spyOn(socket(), 'send').mockReturnValue()
    for (const path of ['a', 'b']) client.watch(path)
    await pass()
    client.watch('c')
    void client.close()
    expect(send.mock.calls.map(([text]) => text.match(/(?<="path":")\w/g))).toEqual([
      ['a', 'b'],
      ['c'],
    ])
  })

  test('holds a request back from a socket that is closing, and sends it on the next one', async () => {
    const { client, sockets, socket } = await greeted()
    socket().readyState = 2
    const written = client.set('a/1', 1, { commit: 'ALL', commitTimeoutMs: 7 })
    await socket().end()
    await pass(250)
    await socket().greet()
    expect(sockets.map(({ sent }) => sent)).toEqual([
      [],
      [{ id: 1, op: 'set', path: 'a/1', data: 1, commit: 'ALL', timeoutMs: 7 }],
    ])
    await socket().say(1, {})
    expect(await written).toEqual({ path: 'a/1', index: '1', outcome: 'written' })
  })

  test('sends a request only once if it is made in the listener that reports the connection', async () => {
    const { client, socket } = await scriptedClient()
    const stop = client.sync.subscribe(() => {
      stop()
      client.delete('a').catch(String)
    })
    await socket().greet()
    expect(socket().all('delete')).toHaveLength(1)
  })

  test('reports the source of a list, and includes all details of a refusal in its error', async () => {
    const { client, socket } = await greeted()
    const asked = [client.list('a/*'), client.list('a/*', { limit: 1 })]
    const refused = client.count('a/*').catch((error: unknown) => error)
    const error = { ...FORBIDDEN, missing: ['b'] }
    await socket().say(1, { result: [] })
    await socket().say(2, { result: { entries: [], source: 'index' } })
    await socket().say(3, { error })
    expect((await Promise.all(asked)).map(({ source }) => source)).toEqual(['scan', 'index'])
    expect(await refused).toMatchObject({ ...FORBIDDEN, refusal: error })
    await expect(client.list('a', { limit: 1 })).rejects.toThrow('options need a glob')
    await expect(client.list('a/*', { where: { n: NaN } })).rejects.toThrow(/'where'/)
  })

  test('fails a watch that the node refuses, until a snapshot comes', async () => {
    const { client, socket } = await greeted()
    const watch = client.watch('a/*', { limit: 1 })
    await socket().say(1, { error: FORBIDDEN })
    expect(watch.failure?.code).toBe(FORBIDDEN.code)
    await socket().say(1, snapshot([]))
    expect([watch.failure, watch.live]).toEqual([undefined, true])
  })

  test('asks with its token why it is refused, and ignores a late answer', async () => {
    const { client, socket, page } = await scriptedClient({ token: 'old' })
    let answer = (_: { status: number }) => {}
    page.fetch.mockReturnValueOnce(new Promise((resolve) => (answer = resolve)))
    await socket().end()
    expect(page.fetch.mock.calls).toMatchObject([
      ['http://127.0.0.1:1/_skerry/live?protocol=2', { headers: { authorization: 'Bearer old' } }],
    ])
    await pass(250)
    await socket().greet()
    answer({ status: 401 })
    await pass()
    expect(client.sync.state.lastError).toBeUndefined()
  })

  test('reports that its token is refused at each try, until the node answers otherwise', async () => {
    const { client, socket, page } = await scriptedClient()
    page.fetch.mockResolvedValueOnce({ status: 401 }).mockRejectedValueOnce(new Error('away'))
    const codes = []
    for (const waitMs of [250, 500, 1000, 2000]) {
      await socket().end()
      codes.push(client.sync.state.lastError?.status)
      await pass(waitMs)
    }
    expect(codes).toEqual([401, 401, 401, 503])
  })

  test('dials at once when the network returns, and not twice', async () => {
    const { sockets, socket, page } = await greeted()
    await socket().end()
    for (let n = 0; n < 2; n++) {
      page.window.dispatchEvent(new Event('online'))
      await pass()
      expect(sockets).toHaveLength(2)
    }
  })
})

describe('a setting', () => {
  /** A client whose node has these entries, and answers at once. */
  async function following(entries: Record<string, object>, apply: (data: unknown) => unknown) {
    const { client, socket } = await greeted()
    const failed = vi.fn()
    onTestFinished(applySetting(client, 'a', apply, failed))
    const answered = new WeakSet<object>()
    const answer = async () => {
      await pass()
      for (const request of socket().sent) {
        if (answered.has(request) || request.op === 'unwatch') continue
        answered.add(request)
        const found = entries[request.path!] ?? null
        const value = request.op === 'watch' ? snapshot(found) : { result: found }
        await socket().say(request.id, found === FORBIDDEN ? { error: found } : value)
      }
    }
    await answer()
    const reports = () =>
      socket()
        .all('applied')
        .map(({ path, data }) => ({ path, data }))
    return { socket, failed, answer, reports }
  }

  test.each([new Error('jammed'), 'jammed'])('that fails with %o is reported so', async (error) => {
    const apply = vi.fn().mockRejectedValue(error)
    const { reports, failed } = await following({ a: entry('a', 1, 7) }, apply)
    expect(reports().at(-1)).toEqual({ path: 'a', data: { version: '7', error: 'jammed' } })
    expect([apply.mock.calls, failed.mock.calls]).toEqual([[[1]], []])
  })

  test('comes from the trial of the node that the client is connected to', async () => {
    const apply = vi.fn()
    const entries = { a: entry('a', 'all', 1), 'a@m': entry('a@m', 'trial', 2) }
    const { socket, answer, reports } = await following(entries, apply)
    await socket().end()
    await pass(250)
    await socket().greet({ node: 'm' })
    await answer()
    expect([apply.mock.calls.flat(), reports().at(-1)?.path]).toEqual([['all', 'trial'], 'a@m'])
    expect(socket().all('unwatch')).toHaveLength(1)
  })

  test('is applied for a token that may not read trials', async () => {
    const apply = vi.fn()
    const { socket } = await following({ a: entry('a', 1), 'a@n': FORBIDDEN }, apply)
    expect([apply.mock.calls, socket().all('unwatch').length]).toEqual([[[1]], 1])
  })

  test('that does not exist is neither applied nor a failure', async () => {
    const apply = vi.fn()
    const { failed, reports } = await following({}, apply)
    expect([apply.mock.calls, failed.mock.calls, reports()]).toEqual([[], [], []])
  })

  test('is not read again once it was stopped while a change waited', async () => {
    const { client, socket } = await greeted()
    const stop = applySetting(client, 'a', vi.fn(), vi.fn())
    const told = socket().say(2, snapshot(entry('a', 1)))
    stop()
    await told
    expect(socket().all('get')).toEqual([])
  })

  test('that may not be read is a failure', async () => {
    const apply = vi.fn()
    const { failed } = await following({ a: FORBIDDEN }, apply)
    expect(failed.mock.calls).toMatchObject([[FORBIDDEN], [FORBIDDEN]])
    expect(apply).not.toHaveBeenCalled()
  })
})

test('options have the defaults of the manual, and the storage keeps its name', () => {
  const resolved = (options: object) =>
    resolveClientOptions('host:1', { WebSocket: ScriptedSocket, ...options }, system)
  expect(resolved({})).toMatchObject({ directory: 'skerry-client', device: false })
  expect([false, true, 'till'].map((offline) => resolved({ offline }).name)).toEqual([
    ...[undefined, 'skerry ws://host:1/_skerry/live', 'skerry till'],
  ])
  onTestFinished(() => void vi.unstubAllGlobals())
  vi.stubGlobal('WebSocket', undefined)
  expect(() => resolved({ WebSocket: undefined })).toThrow(/package 'ws'/)
})

test('a write may have 16 MiB less 1 KiB, counted in bytes', () => {
  const most = '€'.repeat((16 * 1024 * 1024 - 1024) / 3)
  assertSendable(most)
  expect(() => assertSendable(`${most}a`)).toThrow('16776192')
})

test('random ids have all their digits', () => {
  for (let n = 0; n < 20; n++) expect(system.randomHex(31)).toMatch(/^[0-9a-f]{31}$/)
})
