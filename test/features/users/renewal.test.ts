import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { connect, type SignedIn } from '../../../src/client.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import {
  bearer,
  linkToken,
  officeWith,
  passwordOf,
  account,
  signedIn,
  statusWith,
  tokenFileWith,
  tokenOf,
} from './fleet.ts'
import { Device, HOUR_MS } from './renewal-scene.ts'

const users = [await account('ada'), await account('bob')]
const as = (name: string) => ({ name, password: passwordOf(name) })

async function refresh({ url }: Server, token?: string, body = '') {
  const headers = token === undefined ? {} : bearer(token)
  const answer = await fetch(`${url}/_skerry/refresh`, { method: 'POST', headers, body })
  const cache = answer.headers.get('cache-control')
  return { status: answer.status, cache, ...((await answer.json()) as SignedIn) }
}

async function scene(options: ServerOptions = {}, file = {}) {
  const env = new ManualEnv()
  const now = env.now.bind(env)
  let aheadMs = 0
  env.now = () => now() + BigInt(aheadMs) * 1_000_000n
  const { office, change } = await officeWith({ people: users, ...file }, options, env)
  /** Moves the clock, and has the node check the tokens of its sockets. */
  const pass = (hours: number): void => {
    aheadMs += hours * HOUR_MS - 5000
    env.advance(5000)
  }
  return { env, office, change, pass, token: await signedIn(office, 'ada') }
}

describe('the node', () => {
  test.each([
    [{}, 12, 168],
    [{ sessionMs: 2 * HOUR_MS, sessionMaxMs: 5 * HOUR_MS }, 2, 5],
    [{ sessionMaxMs: 8 * HOUR_MS }, 8, 8],
    [{ sessionMs: 720 * HOUR_MS }, 720, 720],
  ])('with %j gives tokens for %i hours, and renews up to hour %i', async (options, each, most) => {
    const { env, office, pass, token: first } = await scene(options)
    const startMs = Number(env.now() / 1_000_000n)
    let token = first
    for (let hour = 0; hour < most; hour += each / 2) {
      const next = await refresh(office, token)
      expect(next).toMatchObject({ status: 200, cache: 'no-store', name: 'ada' })
      expect((Date.parse(next.expires) - startMs) / HOUR_MS).toBe(Math.min(hour + each, most))
      expect(await statusWith(office, first)).toBe(hour < each ? 200 : 401)
      token = next.token
      pass(each / 2)
    }
    expect([await statusWith(office, token), (await refresh(office, token)).status]).toEqual([
      401, 401,
    ])
  })

  test.each([{}, { anonymous: [{ verbs: ['read'], paths: ['news/*'] }] }])(
    'with %j renews only valid tokens of its own sign-ins',
    async (file) => {
      const { office, pass, token } = await scene({}, { ...file, tokens: [linkToken('depot')] })
      for (const refused of [undefined, `${token}x`, (await scene()).token])
        expect((await refresh(office, refused)).status).toBe(401)
      expect((await refresh(office, tokenOf('depot'))).status).toBe(400)
      expect((await refresh(office, token, ' '.repeat(8193))).status).toBe(413)
      expect((await refresh(await runningNode(), token)).status).toBe(404)
      pass(12)
      expect((await refresh(office, token)).status).toBe(401)
    },
  )

  test.each(['removal', 'new password'])('ends a renewed session at a %s', async (what) => {
    const { office, change } = await officeWith({ people: users })
    const { token } = await refresh(office, await signedIn(office, 'ada'))
    expect(await statusWith(office, token)).toBe(200)
    await change({ people: what === 'removal' ? [] : [await account('ada')] })
    await expect.poll(() => statusWith(office, token)).toBe(401)
    expect((await refresh(office, token)).status).toBe(401)
  })

  test('keeps its tokens when sessionMs is lowered, and applies a lowered sessionMaxMs to them', async () => {
    const { path: tokenFile } = await tokenFileWith({ people: users })
    const options = { memory: false, data: await directory(), tokenFile }
    const { env, office, pass, token } = await scene(options)
    await office.close()
    const again = await runningNode({ ...options, sessionMs: 60_000, sessionMaxMs: HOUR_MS }, env)
    expect(await statusWith(again, token)).toBe(200)
    pass(1)
    expect(await statusWith(again, token)).toBe(401)
  })
})

describe('the client', () => {
  test('renews at half-life, and keeps its socket and uploads working until the maximum', async () => {
    const { office, pass, token } = await scene({ sessionMaxMs: 24 * HOUR_MS })
    const device = await Device.online(office.url, { token })
    const { client } = device
    let drops = 0
    client.sync.subscribe(({ online }) => (drops += Number(!online)))
    for (const [hours, asked, saved] of [
      [5, 1, 0],
      [1, 2, 1],
      [7, 3, 2],
      [7, 4, 2],
    ] as const) {
      pass(hours)
      await device.wake(hours)
      expect([device.asked, device.saved.length]).toEqual([asked, saved])
      await client.set('sales/1', { photo: await client.files.put(new Blob([`${asked}`])) })
    }
    expect(drops).toBe(0)
    pass(5)
    await expect
      .poll(() => device.run(500).then(() => client.sync.state.lastError?.status))
      .toBe(401)
  })

  test('renews an old token at its start, in each of two tabs', async () => {
    const { office, pass, token } = await scene()
    pass(11)
    let stored = token
    const options = { token: () => stored, onToken: (next: SignedIn) => (stored = next.token) }
    const tabs = [new Device(office.url, options), new Device(office.url, options)]
    for (const tab of tabs) await tab.wake()
    for (const { client } of tabs) await client.files.put(new Blob(['dent']))
    pass(2)
    expect([await statusWith(office, token), await statusWith(office, stored)]).toEqual([401, 200])
    for (const { client } of tabs) await client.set('sales/1', 1)
  })

  test('does not loop with a token function that signs in at each call', async () => {
    const { office, pass } = await scene()
    let calls = 0
    const device = new Device(office.url, { token: () => (calls++, signedIn(office, 'ada')) })
    for (let round = 0; round < 3; round++) {
      await device.wake()
      pass(0.25)
    }
    expect([calls, device.asked]).toEqual([1, 1])
  })

  test('tries again after a lost answer', async () => {
    const { office, pass, token } = await scene()
    pass(7)
    const device = new Device(office.url, { token })
    device.inTransit = () => device.asked === 1 && Promise.reject(new Error('lost'))
    await device.wake()
    await device.wake()
    expect([device.answers, device.saved.length]).toEqual([[0, 200], 1])
  })

  test.each(['close', 'erase', 'another tab', 'another user'] as const)(
    'drops a renewal that is overtaken by %s',
    async (what) => {
      const { office, pass, token } = await scene()
      pass(7)
      let stored = token
      const device = new Device(office.url, { token: () => stored })
      const expected: string[] = []
      device.inTransit = {
        close: () => device.client.close(),
        erase: () => device.client.erase(),
        'another tab': () => (stored = ''),
        'another user': async () => expected.push((await device.client.signIn(as('bob'))).token),
      }[what]
      await device.wake()
      expect([device.answers, device.saved.map((each) => each.token)]).toEqual([[200], expected])
    },
  )

  describe.each(['renewal', 'storage', 'pageshow'])(
    'that has signed in, at the next %s',
    (event) => {
      test.each([
        ['a sign-out', undefined, { online: false, lastError: { status: 401 } }],
        ["another user's sign-in", 'bob', { online: true, principal: 'bob' }],
      ])('follows %s in another tab', async (_, user, state) => {
        const { office, pass } = await scene()
        let stored = ''
        const onToken = async ({ token }: SignedIn) =>
          (stored = await new Promise<string>((resolve) => setImmediate(resolve, token)))
        const device = new Device(office.url, { token: () => stored, onToken })
        await device.client.signIn(as('ada'))
        await device.wake()
        pass(7)
        const next = (stored = user ? await signedIn(office, user) : '')
        if (event === 'renewal') await device.wake(7)
        else device.window.dispatchEvent(new Event(event))
        await expect
          .poll(() => device.run(1).then(() => device.client.sync.state))
          .toMatchObject(state)
        expect(stored).toBe(next)
      })
    },
  )

  test('follows a sign-out although onToken saves late and returns no promise', async () => {
    const { office, pass } = await scene()
    let stored = ''
    const device = new Device(office.url, { token: () => stored })
    const { token } = await device.client.signIn(as('ada'))
    await device.run(1000)
    stored = token
    await device.wake()
    stored = ''
    pass(7)
    await device.wake(7)
    expect([device.saved.length, device.client.sync.state.online]).toEqual([1, false])
  })

  test.each([
    ['is still there', 2],
    ['was removed again', 1],
  ])('after a save that took minutes and %s, has called onToken %i times', async (what, calls) => {
    const { office, pass } = await scene()
    let stored = ''
    const device = new Device(office.url, { token: () => stored })
    const { token } = await device.client.signIn(as('ada'))
    for (let round = 0; round < 8; round++) await device.wake()
    if (what === 'is still there') stored = token
    pass(7)
    await device.wake(7)
    expect(device.saved).toHaveLength(calls)
  })

  test('drops the values of its watches at a sign-out in another tab', async () => {
    const { office, token } = await scene()
    let stored = token
    const device = await Device.online(office.url, { token: () => stored })
    const { client, window } = device
    await client.set('sales/1', 1)
    const watch = client.watch('sales/*')
    await expect.poll(() => watch.value).toHaveLength(1)
    stored = ''
    window.dispatchEvent(new Event('storage'))
    await expect.poll(() => device.run(1).then(() => watch.failure?.status)).toBe(401)
    expect([watch.value, client.sync.state.principal]).toEqual([undefined, undefined])
  })

  test('stays signed in if its token function never returns what onToken got', async () => {
    const { office, pass, token } = await scene()
    const device = new Device(office.url, { token: () => token })
    await device.client.signIn(as('bob'))
    pass(7)
    await device.wake(7)
    await device.client.set('notes/bob', 1)
    expect([device.answers.at(-1), device.saved.length]).toEqual([200, 1])
  })

  test('fails over after a sign-in although the app saves only one token', async () => {
    const scenes = [await scene({ id: 'one' }), await scene({ id: 'two' })]
    const urls = scenes.map(({ office }) => office.url)
    const saved = new Map<string, string>()
    const device = new Device(urls, {
      token: () => saved.get(urls[0]!) ?? '',
      onToken: ({ token }, node) => saved.set(node, token),
    })
    await device.client.signIn(as('ada'))
    await expect.poll(() => saved.size).toBe(2)
    await scenes[0]!.office.close()
    await expect.poll(() => device.run(100).then(() => device.client.node)).toBe('two')
  })

  test('renews at each of its nodes, so that it can fail over after the first expiry', async () => {
    const scenes = [await scene({ id: 'one' }), await scene({ id: 'two' })]
    const urls = scenes.map(({ office }) => office.url)
    const device = new Device(urls)
    await device.client.signIn(as('ada'))
    await expect.poll(() => device.saved).toHaveLength(2)
    for (const { pass } of scenes) pass(7)
    await device.wake(7)
    expect(device.saved.map(({ node }) => node).sort()).toEqual([...urls, ...urls].sort())
    scenes[1]!.pass(7)
    await scenes[0]!.office.close()
    await expect.poll(() => device.run(100).then(() => device.client.node)).toBe('two')
  })

  test('finds the node of a single token among several', async () => {
    const [other, { office, pass, token }] = [await scene({ id: 'other' }), await scene()]
    pass(7)
    const device = await Device.online([other.office.url, office.url], { token })
    expect(device.saved).toMatchObject([{ node: office.url }])
  })

  test.each([tokenOf('till'), `${btoa('{"alg":"RS256"}')}.${btoa('{"exp":1e10}')}.signature`])(
    'leaves the token %s alone',
    async (token) => {
      expect((await Device.online((await runningNode()).url, { token })).asked).toBe(0)
    },
  )

  test('opens few sockets while its token is refused, and connects once it has a valid one', async () => {
    const { office, token } = await scene()
    let [stored, attempts, sockets] = ['withdrawn', 0, 0]
    class Counted extends WebSocket {
      readonly number = ++sockets
    }
    const device = new Device(office.url, { token: () => (attempts++, stored), WebSocket: Counted })
    const { sync } = device.client
    await expect.poll(() => sync.state.lastError?.status).toBe(401)
    await expect.poll(() => device.run(30_000).then(() => attempts)).toBeGreaterThan(12)
    expect([sockets, sync.state.lastError?.status]).toEqual([2, 401])
    stored = token
    await expect.poll(() => device.run(2000).then(() => sync.state.online)).toBe(true)
    expect(attempts).toBeLessThan(20)
  })

  test.each([true, false])(
    'says why an empty token does not connect (node with tokens: %s)',
    async (hasTokens) => {
      const { url } = hasTokens ? (await scene()).office : await runningNode()
      const device = new Device(url, { token: () => '' })
      await expect
        .poll(() => device.run(1).then(() => device.client.sync.state.lastError?.message))
        .toContain('the token is empty')
    },
  )

  test('warns of an onToken that rejects, and stays signed in', async () => {
    const { office } = await scene()
    const warn = vi.spyOn(console, 'warn').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    const onToken = () => Promise.reject(new Error('the keychain is locked'))
    const client = connect(office.url, { WebSocket, token: '', onToken })
    onTestFinished(async () => void (await client.close()))
    await client.signIn(as('ada'))
    await client.set('sales/1', 1)
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('the keychain is locked'))
  })

  test('refuses an onToken that is not a function', () => {
    expect(() => connect('127.0.0.1:1', { onToken: 'save' as never })).toThrow('onToken')
  })
})
