import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { type Client, connect, defineAction, runAction } from '../../src/client.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { connected } from '../client/connected.ts'
import { NOWHERE } from '../client/offline/tablet.ts'
import { scratchDir } from '../cli/command.ts'
import { photo, tokenOf } from '../features/files/scene.ts'
import { releasedClient } from '../released/builds.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { DATA, PATH, WAYS } from './writing.ts'

// No way to write adds to a full folder, and each still makes room there.

const FULL = 'SKERRY_FOLDER_FULL'
const USER = {
  verbs: ['read', 'write', 'delete', 'admin'],
  paths: ['stock/*', 'firms/**', 'calls/**'],
}
const PATIENT = { timeout: 60_000 }

const apply = defineAction()({ run: (_read, writes) => writes as never })

async function optionsWith(stored: NonNullable<ServerOptions['quota']>['stored']) {
  const tokenFile = await tokenFileOf({
    olga: [USER],
    operator: [{ verbs: ['read', 'write', 'admin'] }],
  })
  const actions = { 'calls/apply/*': apply, 'firms/*/apply/*': apply }
  return { tokenFile, quota: { stored }, actions }
}

async function untilMeasured(node: Server): Promise<void> {
  await expect.poll(() => node.state.text.parts.quota!.folders!.isMeasuring, PATIENT).toBe(false)
}

function codeOf(writing: Promise<unknown>): Promise<string> {
  return writing.then(
    () => 'written',
    (error: { code: string }) => error.code,
  )
}

/** Starts a node at which the firm `x` has two entries. */
async function firm(limit: object, more: ServerOptions = {}) {
  const options = { ...(await optionsWith({ 'firms/*': limit })), ...more }
  const node = await runningNode(options)
  const olga = connected(node.url, { token: tokenOf('olga') })
  for (const name of ['a', 'b']) await olga.set(`firms/x/sites/${name}`, { name })
  await untilMeasured(node)
  return { node, olga, options }
}

async function listSites(node: Server): Promise<string[]> {
  return (await node.state.list('firms/x/sites/*')).map(({ index }) => index).sort()
}

test('each way to write is refused if it adds to a full folder, and passes if it does not', async () => {
  const node = await runningNode({
    ...(await optionsWith({ stock: { bytes: 10 } })),
    history: { '**': 1 },
  })
  const caller = new Caller(node, 'olga')
  const { socket } = await caller.open('/_skerry/live?protocol=2')
  socket.setMaxListeners(0)
  await caller.ask('POST', `/${PATH}`, DATA)
  await untilMeasured(node)
  for (const [name, write] of Object.entries(WAYS)) {
    for (const [data, isLarger] of [
      ['{"count":777}', true],
      ['{"count":-7}', false],
    ] as const) {
      // A restore and an undo return to the first of these versions.
      for (const version of [data, '{"count":10}'])
        await node.store.write([{ path: PATH, decide: () => version }])
      const { seq } = node.store
      const answer = await write({ node, caller, socket, data })
      const isRefused = name.includes('push') || (isLarger && !name.endsWith('delete'))
      expect
        .soft([/SKERRY_\w+/.exec(answer)?.[0], node.store.seq === seq], `${name} ${data}`)
        .toEqual([isRefused ? FULL : undefined, isRefused])
    }
  }
})

test('a full firm holds up nobody else, and the status names it until it has room', async () => {
  const { node, olga } = await firm({ entries: 2 })
  await expect(olga.set('firms/x/assets/deep/1', 1)).rejects.toMatchObject({
    code: FULL,
    status: 403,
    message: expect.stringContaining("'firms/x' has reached its limit of 2 entries") as string,
  })
  await olga.set('firms/x/sites/a', { name: 'a longer name' })
  await olga.set('firms/xy/sites/a', 1)
  await connected(node.url, { token: tokenOf('operator') }).set('firms/x/sites/c', 1)
  await node.state.set('firms/x/sites/d', 1)
  expect(node.status().fleet[0]!.findings).toMatchObject([
    {
      kind: 'folder-full',
      says: expect.stringContaining(': firms/x (entries).') as string,
      paths: ['firms/x'],
    },
  ])
  await olga.delete('firms/x/sites/*')
  expect(node.status().fleet[0]!.findings).toEqual([])
  await olga.set('firms/x/sites/e', 1)
})

test('a batch is judged whole, so entries can be moved within a full folder', async () => {
  const { node, olga } = await firm({ entries: 2, bytes: 10 + 2 * 15 })
  const set = (path: string) => ({ op: 'set', path: `firms/${path}`, data: { name: 'a' } }) as const
  const remove = (path: string) => ({ op: 'delete', path: `firms/${path}` }) as const
  await olga.batch([remove('x/sites/a'), set('x/sites/c')])
  await olga.batch([set('x/sites/d'), remove('x/sites/c')])
  await olga.batch([remove('x/sites/*'), set('x/sites/e'), set('x/sites/f')])
  await olga.set('firms/xy/sites/a', { name: 'a' })
  for (const writes of [
    [remove('x/sites/e'), remove('x/sites/e'), set('x/sites/g'), set('x/sites/h')],
    [remove('x/sites/e'), set('x/sites/g'), set('x/sites/e')],
    [remove('x/sites/e'), set('x/sites/longer')],
    [remove('x/sites/none'), set('x/sites/g')],
    [remove('xy/sites/a'), set('x/sites/g')],
  ])
    expect(await codeOf(olga.batch(writes)), JSON.stringify(writes)).toBe(FULL)
  expect(await listSites(node)).toEqual(['e', 'f'])
})

test('a delete that a later write has overruled makes no room for its batch', async () => {
  const { node } = await firm({ entries: 2 })
  const writes = `[{"kind":"delete","path":"firms/x/sites/a","stamp":1},{"kind":"set","path":"firms/x/sites/c","stamp":2,"data":1}]`
  const batch = `[{"kind":"batch","outbox":"${'c'.repeat(32)}","after":0,"stamp":2,"data":${writes}}]`
  expect(await new Caller(node, 'olga').tell('deliver', '', batch)).toContain(FULL)
})

test('an action adds nothing to a full folder, not even its call, unless it makes room', async () => {
  const { node, olga } = await firm({ entries: 2 })
  const create = [{ op: 'set', path: 'firms/x/sites/c', data: 1 }]
  expect(await codeOf(runAction(olga, 'calls/apply/*', apply, create))).toBe(FULL)
  expect(await codeOf(runAction(olga, 'firms/x/apply/*', apply, []))).toBe(FULL)
  expect(node.status().fleet[0]!.findings).toMatchObject([{ kind: 'folder-full' }])
  await runAction(olga, 'firms/x/apply/*', apply, [{ op: 'delete', path: 'firms/x/sites/a' }])
  await runAction(olga, 'firms/x/apply/*', apply, [{ op: 'set', path: 'firms/x/sites/b', data: 1 }])
  expect(await node.state.list('firms/x/apply/*')).toHaveLength(2)
})

test('a file counts with its real size, also if it arrives after its reference', async () => {
  const { node, olga } = await firm({ bytes: 10_000 })
  const large = await olga.files.put(photo(20_000).blob)
  await olga.set('firms/x/sites/a', { photo: { ...large, size: 1 } })
  expect(await codeOf(olga.set('firms/x/sites/c', 1))).toBe(FULL)
  await expect.poll(() => codeOf(node.readFile('firms/x/sites/a', large))).toBe('written')

  await olga.batch([
    { op: 'delete', path: 'firms/x/sites/a' },
    { op: 'set', path: 'firms/x/sites/c', data: { photo: { ...large, size: 1 } } },
  ])
  const replace = async (bytes: number) =>
    olga.set('firms/x/sites/c', {
      photo: { ...(await olga.files.put(photo(bytes).blob)), size: 1 },
    })
  expect(await codeOf(replace(20_001))).toBe(FULL)
  await replace(100)

  const late = photo(20_000)
  await olga.set('firms/x/sites/d', { photo: late.file })
  await olga.set('firms/x/sites/e', 1)
  await olga.files.put(late.blob)
  expect(await codeOf(olga.set('firms/x/sites/f', 1))).toBe(FULL)
  await olga.set('firms/x/sites/d', { note: 'longer than the reference'.repeat(10) })
  await olga.set('firms/x/sites/f', 1)
})

test.each([
  ['this release', async () => ({ connect, runAction })],
  ['0.9.0', () => releasedClient('c1dcbf44')],
])('a device of %s keeps its writes and calls, and its deletes pass them', async (_name, load) => {
  const release = await load()
  const { node } = await firm({ entries: 2 })
  await node.state.set('firms/x/sites/c', 1)
  const options = { WebSocket, offline: 'app', directory: scratchDir(), token: tokenOf('olga') }
  const session = async (url: string, use: (client: Client) => Promise<unknown>) => {
    const client = release.connect(url, { ...options, keep: ['firms/x/sites/*'] })
    await use(client).finally(() => client.close())
  }
  await session(node.url, (client) => client.sync.caughtUp())
  await session(NOWHERE, async (client) => {
    await client.set('firms/x/sites/set', { n: 1 })
    await client.patch('firms/x/sites/set', { m: 2 })
    await release.runAction(client, 'calls/apply/*', apply, [
      { op: 'set', path: 'firms/x/sites/call', data: 1 },
    ])
    await client.delete('firms/x/sites/a')
  })
  await session(node.url, async ({ sync }) => {
    await expect.poll(() => listSites(node), PATIENT).toEqual(['b', 'c'])
    await expect
      .poll(() => sync.state.refused.filter(({ error }) => error.code === FULL), PATIENT)
      .toHaveLength(2)
  })
  for (const name of ['b', 'c']) await node.state.delete(`firms/x/sites/${name}`)
  await session(node.url, async ({ sync }) => {
    await expect.poll(() => listSites(node), PATIENT).toEqual(['call', 'set'])
    await expect.poll(() => sync.state, PATIENT).toMatchObject({ pending: 0, refused: [] })
  })
  expect((await node.state.get('firms/x/sites/set'))!.data).toEqual({ n: 1, m: 2 })
})

test('a restarted node measures a folder again, with its files', async () => {
  const disk = { memory: false, data: await directory() }
  const { node, olga, options } = await firm({ bytes: 10_000 }, disk)
  const file = await olga.files.put(photo(20_000).blob)
  await olga.set('firms/x/sites/a', { file })
  await expect.poll(() => codeOf(node.readFile('firms/x/sites/a', file))).toBe('written')
  await node.close()
  const again = await runningNode(options)
  const caller = new Caller(again, 'olga')
  await caller.ask('POST', '/firms/x/sites/b', '1')
  await untilMeasured(again)
  expect(await caller.ask('POST', '/firms/x/sites/c', '1')).toContain(FULL)
})

test.each([
  [{ 'firms/**': { entries: 1 } }, "such as 'firms/*'"],
  [{ 'firms/{team}': { entries: 1 } }, '{team}'],
  [{ 'firms/*': { entries: 0 } }, 'at least 1'],
  [{ 'firms/*': { files: 1 } }, 'files'],
  [{ 'firms/*': 1000 }, 'entries, bytes'],
  [['firms/*=1'], 'limits by glob'],
])('the limits %j are refused', async (stored, advice) => {
  const options = await optionsWith(stored as never)
  await expect(createServer({ memory: true, ...options })).rejects.toThrow(advice)
})
