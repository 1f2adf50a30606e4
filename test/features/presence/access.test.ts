import { expect, test } from 'vitest'
import { presence } from '../../../src/client.ts'
import { connected } from '../../client/connected.ts'
import { runningNode } from '../../server/running.ts'
import { tokenOf } from '../files/scene.ts'
import { members, nodeWithUsers, ROOM } from './scene.ts'

test('seeing needs read on the room, and being seen needs write on the own path in it', async () => {
  const reads = { verbs: ['read'], paths: [`${ROOM}/*`] }
  const own = { where: { by: 'me' } }
  const users = {
    member: [reads, { verbs: ['write'], paths: [`${ROOM}/member`] }],
    guest: [reads, { verbs: ['write'], paths: [`${ROOM}/member`] }],
    rowWriter: [reads, { verbs: ['write'], ...own }],
    rowReader: [{ verbs: ['read'], ...own }, { verbs: ['write'] }],
    stranger: [{ verbs: ['read', 'write'], paths: ['trips/8/**', ROOM] }],
  }
  const { as } = await nodeWithUsers({}, users)
  const [member, guest, rowWriter, ...outside] = Object.keys(users).map((name) =>
    presence(as(name), ROOM, { by: 'me' }),
  )
  for (const room of outside) await expect.poll(() => room.failure?.code).toBe('SKERRY_FORBIDDEN')
  for (const room of [guest!, rowWriter!]) {
    await members(room).toEqual([['member', { by: 'me' }]])
    expect(room.refused?.code).toBe('SKERRY_FORBIDDEN')
  }
  await members(presence(as('ada'), ROOM)).toEqual([['member', { by: 'me' }]])
  expect([member!, ...outside].map(({ value }) => value)).toEqual([[], [], []])
})

test('a filter or schema closes the rooms whose entries it would check', async () => {
  const pass = () => undefined
  const filters = {
    'read/bob': { read: pass },
    'readList/*': { readList: () => [] },
    'beforeRead/**': { beforeRead: pass },
    'write/ada': { write: pass },
    'schema/*': { schema: { type: 'object' } },
    'other/*': { onChange: pass, delete: pass },
  }
  const { as } = await nodeWithUsers({ filters })
  const anonymous = connected((await runningNode({ filters })).url)
  for (const client of [as('ada'), anonymous]) {
    const rooms = Object.keys(filters).map((glob) => presence(client, glob.split('/')[0]!, {}))
    const closed = [false, 'SKERRY_PRESENCE_FILTERED', undefined]
    const unseen = [true, undefined, 'SKERRY_PRESENCE_FILTERED']
    await expect
      .poll(() => rooms.map(({ live, failure, refused }) => [live, failure?.code, refused?.code]))
      .toEqual([closed, closed, closed, unseen, unseen, [true, undefined, undefined]])
  }
  presence(as('bob'), 'write', 1)
  await members(presence(as('cai'), 'write')).toEqual([['bob', 1]])
})

test('`presenceOnly` lets a user be seen in a room, but store nothing there', async () => {
  const { node, as } = await nodeWithUsers({ filters: { [`${ROOM}/*`]: { presenceOnly: true } } })
  const ada = as('ada')
  presence(ada, ROOM, 1)
  await members(presence(as('bob'), ROOM)).toEqual([['ada', 1]])
  const refusal = { code: 'SKERRY_FILTER_REFUSED' }
  await expect(ada.set(`${ROOM}/ada`, 1)).rejects.toMatchObject(refusal)
  const device = connected(node.url, { token: tokenOf('ada'), offline: 'app' })
  await device.sync.caughtUp()
  await expect(device.set(`${ROOM}/ada`, 1)).rejects.toMatchObject(refusal)
  expect(await node.state.list(`${ROOM}/*`)).toEqual([])
})

test('a static node has rooms only at open paths, and no node has them at reserved ones', async () => {
  const { url } = await runningNode({ static: true, filters: { 'lobby/*': { open: true } } })
  const client = connected(url)
  const closed = [presence(client, ROOM, 1), presence(client, '_skerry/here', 1)]
  presence(client, 'lobby', 1)
  await members(presence(client, 'lobby')).toEqual([['', 1]])
  expect(closed.map(({ failure }) => failure?.code)).toEqual([
    'SKERRY_ROUTE_CLOSED',
    'SKERRY_PATH_RESERVED',
  ])
})

test('`presenceOnly` exempts a room from wider filters, and `open` does not', async () => {
  const pass = () => undefined
  const { url } = await runningNode({
    static: true,
    open: ['**', 'opened/*'],
    filters: {
      '**': { readList: () => [], write: pass, beforeRead: pass, schema: { type: 'object' } },
      '*/ada': { presenceOnly: true },
      'lobby/*': { presenceOnly: true },
      'narrower/*': { presenceOnly: true },
      'narrower/ada': { read: pass },
      'typed/*': { presenceOnly: true, schema: { type: 'object' } },
    },
  })
  const client = connected(url)
  const closed = ['part', 'narrower', 'opened'].map((path) => presence(client, path, 1))
  const unseen = presence(client, 'typed', 1)
  presence(client, 'lobby', 1)
  await members(presence(client, 'lobby')).toEqual([['', 1]])
  for (const { failure } of closed) expect(failure?.code).toBe('SKERRY_PRESENCE_FILTERED')
  await expect.poll(() => unseen.refused?.code).toBe('SKERRY_PRESENCE_FILTERED')
})

test('a refused token is a failure', async () => {
  const { as } = await nodeWithUsers()
  const room = presence(as('nobody'), ROOM, 1)
  await expect.poll(() => room.failure?.status).toBe(401)
})

test.each([{}, { offline: 'app' }])(
  "a user's data never appears under the next user's name, with %o",
  async (options) => {
    const { node, as } = await nodeWithUsers()
    const watcher = presence(as('bob'), ROOM, 'bob')
    const seen = new Set<string>()
    watcher.subscribe((all) => all.forEach((one) => seen.add(`${one.principal}:${one.data}`)))
    let name = 'ada'
    const client = connected(node.url, { ...options, token: () => tokenOf(name) })
    const room = presence(client, ROOM, 'ada')
    let shown: unknown
    room.subscribe((others) => (shown = others))
    await members(room).toEqual([['bob', 'bob']])
    await members(watcher).toEqual([['ada', 'ada']])

    name = 'cai'
    const switched = client.refreshUser()
    room.set('late')
    presence(client, ROOM, 'cai')
    await switched
    await members(watcher).toEqual([['cai', 'cai']])
    expect([...seen]).toEqual(['ada:ada', 'cai:cai'])
    expect([shown, room.failure?.code]).toEqual([[], 'SKERRY_USER_CHANGED'])
  },
)
