import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { ManualEnv } from '../../state/manual-env.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`

/** A node with a token of ada that ends in 5 s, another one of hers that does not, and those of others. */
async function office(env: ManualEnv) {
  const dir = await directory()
  const expires = new Date(Number(env.now() / 1_000_000n) + 5000).toISOString()
  const permissions = [{ verbs: ['read', 'write', 'delete', 'admin'] }]
  const tokens = [
    { name: 'ada', token: tokenOf('old'), rights: permissions, expires },
    { name: 'ada', token: tokenOf('new'), rights: permissions },
    { name: 'eve', token: tokenOf('eve'), rights: permissions },
    { name: 'ada', token: tokenOf('less'), rights: [{ verbs: ['read'] }] },
    ...Object.entries({
      own: { where: { owner: '{sub}' }, fields: ['done'] },
      same: { where: { owner: { eq: 'ada' } }, fields: ['done'] },
      where: { where: { owner: '{sub}', open: true }, fields: ['done'] },
      fields: { where: { owner: '{sub}' }, fields: ['note'] },
    }).map(([name, limits]) => ({
      name: 'ada',
      token: tokenOf(name),
      rights: [{ verbs: ['read', 'write'], ...limits }],
    })),
  ]
  await writeFile(`${dir}/tokens.json`, JSON.stringify({ tokens }))
  const server = await runningNode({ tokenFile: `${dir}/tokens.json`, tokenGraceMs: 3000 }, env)
  return { dir, server }
}

const PAST_GRACE_MS = 9000

test.each(['', 'users/*', '_skerry/live?protocol=2'])(
  'a socket on /%s stays open when its token is renewed, and closes with any other token',
  async (path) => {
    const env = new ManualEnv()
    const { server } = await office(env)
    const open = async () => {
      const headers = { authorization: `Bearer ${tokenOf('old')}` }
      const socket = new WebSocket(`${server.url.replace('http', 'ws')}/${path}`, { headers })
      await once(socket, 'open')
      return socket
    }
    for (const name of ['eve', 'less', 'unknown']) {
      const socket = await open()
      socket.send(`bearer ${tokenOf(name)}`)
      expect((await once(socket, 'close'))[0]).toBe(1008)
    }
    const [renewed, left] = [await open(), await open()]
    renewed.send(`bearer ${tokenOf('new')}`)
    renewed.ping()
    await once(renewed, 'pong')
    env.advance(PAST_GRACE_MS)
    expect((await once(left, 'close'))[0]).toBe(1008)
    renewed.ping()
    await once(renewed, 'pong')
    renewed.terminate()
  },
)

test.each([
  ['own', 'same', 'answer'],
  ['own', 'new', 'answer'],
  ['own', 'where', 'close'],
  ['own', 'fields', 'close'],
  ['less', 'own', 'close'],
])('a renewal keeps each conditional permission: %s to %s', async (first, next, event) => {
  const { server } = await office(new ManualEnv())
  const headers = { authorization: `Bearer ${tokenOf(first)}` }
  const socket = new WebSocket(`${server.url.replace('http', 'ws')}/_skerry/live?protocol=2`, {
    headers,
  })
  await once(socket, 'message')
  socket.send(`bearer ${tokenOf(next)}`)
  // The answer to a request comes after the verdict on the token.
  socket.send('{"id":1,"op":"list","path":"tasks/*"}')
  const events = [
    once(socket, 'message').then(() => 'answer'),
    once(socket, 'close').then(() => 'close'),
  ]
  expect(await Promise.race(events)).toBe(event)
  socket.terminate()
})

test('a link outlives the token that opened it once its node has a new one', async () => {
  const [env, shopEnv] = [new ManualEnv(1), new ManualEnv(2)]
  const { dir, server } = await office(env)
  const peerTokenFile = `${dir}/shop`
  await writeFile(peerTokenFile, tokenOf('old'))
  const shop = await runningNode({ leader: server.url, peerTokenFile }, shopEnv)
  await expect.poll(() => server.status().sync.links.map(({ open }) => open)).toEqual([true])
  await writeFile(peerTokenFile, tokenOf('new'))
  shopEnv.advance(10_000)
  await shop.state.set('sales/1', 1)
  await expect.poll(() => server.state.get('sales/1')).toMatchObject({ data: 1 })
  env.advance(PAST_GRACE_MS)
  await server.state.set('prices/1', 2)
  await expect.poll(() => shop.state.get('prices/1')).toMatchObject({ data: 2 })
})
