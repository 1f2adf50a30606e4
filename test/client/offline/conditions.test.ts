import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { type Client, connect, type KeptList } from '../../../src/client.ts'
import type { Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { dataOf, NOWHERE, tablet } from './tablet.ts'

const token = 'ada-0123456789abcdef'
const TODAY = { where: { day: 1 } }
const keep: KeptList[] = [{ glob: 'visits/*', ...TODAY }]

const idsOf = async (client: Client, options = {}) =>
  Object.keys(dataOf(await client.list('visits/*', options))).sort()

/** A node at which Ada's permission has a condition. `limit` replaces that. */
async function office(first: object = { carer: '{sub}' }) {
  const tokenFile = `${scratchDir()}/tokens.json`
  const limit = (where: object | undefined) => {
    const permissions = [{ verbs: ['read', 'write', 'delete'], paths: ['visits/*'], where }]
    return writeFile(
      tokenFile,
      JSON.stringify({ tokens: [{ name: 'ada', token, rights: permissions }] }),
    )
  }
  await limit(first)
  const node = await runningNode({ tokenFile, index: { 'visits/*': ['carer'] } })
  return { node, state: node.state, limit }
}

test.each([2, 150])(
  '%i entries that stop matching leave the device, and can return',
  async (count) => {
    const node = await runningNode({ index: { 'visits/*': ['day'] } })
    const paths = Array.from({ length: count }, (_, n) => `visits/${n}`)
    const moveTo = (day: number) =>
      node.state.batch(paths.map((path) => ({ op: 'set', path, data: { day } })))
    await node.state.set('visits/stays', { day: 1 })
    await moveTo(1)
    const device = tablet({ keep })
    const client = await device.visit(node)
    expect((await client.list('visits/*')).source).not.toBe('device')
    const watch = client.watch('visits/*', TODAY)
    await moveTo(2)
    await expect.poll(() => watch.value?.length).toBe(1)
    const offline = await device.start()
    expect(
      (await offline.list('visits/*', { where: { day: 1, x: { exists: false } } })).complete,
    ).toBe(true)
    const all = await offline.list('visits/*')
    expect([all.length, all.complete]).toEqual([1, false])
    await moveTo(1)
    await device.visit(node)
    expect(await idsOf(await device.start(), TODAY)).toHaveLength(count + 1)
  },
)

test('an entry stays on the device while a watch or another synced list includes it', async () => {
  const node = await runningNode()
  for (const id of ['watched', 'moved']) await node.state.set(`visits/${id}`, { day: 1 })
  const client = await tablet({ keep: [...keep, { glob: 'visits/*', where: { day: 2 } }] }).visit(
    node,
  )
  const watch = client.watch('visits/watched')
  await expect.poll(() => watch.live).toBe(true)
  await node.state.patch('visits/watched', { day: 3 })
  await node.state.patch('visits/moved', { day: 2 })
  await client.sync.caughtUp()
  await expect.poll(() => watch.value?.data).toEqual({ day: 3 })
  expect([await idsOf(client, TODAY), await idsOf(client, { where: { day: 2 } })]).toEqual([
    [],
    ['moved'],
  ])
})

test('an own write that moves an entry out of its list evicts it', async () => {
  const node = await runningNode()
  await node.state.set('visits/a', { day: 1 })
  const device = tablet({ keep })
  await device.visit(node)
  await (await device.start()).patch('visits/a', { day: 2 })
  await device.visit(node)
  await expect((await device.start()).get('visits/a')).rejects.toMatchObject({
    code: 'SKERRY_OFFLINE',
  })
})

test('an invalid keep option is reported', async () => {
  for (const list of [{ glob: 'visits/*', limit: 1 }, { glob: 'visits/a', ...TODAY }, TODAY, null])
    expect(() =>
      connect('127.0.0.1:1', { offline: true, keep: [list as never], WebSocket: Object as never }),
    ).toThrow(/keep|glob/)
  const where = { day: { equals: 1 } } as never
  const client = await tablet({ keep: [{ glob: 'visits/*', where }] }).start(await runningNode())
  await expect(client.sync.caughtUp()).rejects.toThrow(/where\.day/)
  expect(client.sync.state.complete).toBe(false)
})

test('a revoked entry that is cached but not synced is removed at the next connection', async () => {
  const { node, state } = await office()
  for (const id of ['a', 'b']) await state.set(`visits/${id}`, { carer: 'ada' })
  const device = tablet({ token })
  expect(await idsOf(await device.visit(node))).toEqual(['a', 'b'])
  await device.start()
  await state.patch('visits/b', { carer: 'bob' })
  await device.visit(node)
  expect(await idsOf(await device.start())).toEqual(['a'])
})

test('an entry leaves the device when its user joins an array that the permission excludes', async () => {
  const { node, state } = await office({ blocked: { ne: '{sub}' } })
  for (const id of ['a', 'b']) await state.set(`visits/${id}`, { blocked: ['bob'] })
  const device = tablet({ token, keep: ['visits/*'] })
  expect(await idsOf(await device.visit(node))).toEqual(['a', 'b'])
  await state.patch('visits/b', { blocked: ['bob', 'ada'] })
  await device.visit(node)
  expect(await idsOf(await device.start())).toEqual(['a'])
})

test('entries that a changed permission hides return unchanged when it is changed back', async () => {
  const { node, state, limit } = await office()
  await state.batch(
    Array.from({ length: 150 }, (_, n) => ({
      op: 'set',
      path: `visits/${n}`,
      data: { carer: 'ada' },
    })),
  )
  const client = await tablet({ token, keep: ['visits/*'] }).visit(node)
  const watch = client.watch('visits/*')
  for (const [where, count] of [
    [{ carer: 'bob' }, 0],
    [undefined, 150],
  ] as const) {
    await limit(where)
    await expect.poll(() => watch.value?.length).toBe(count)
  }
})

test("a revoked entry's fetched file is removed with it, but the file of a refused write is kept", async () => {
  const { node, state, limit } = await office()
  const plan = await node.putFile(new Blob(['plan']))
  await state.set('visits/a', { carer: 'ada', plan })
  const device = tablet({ token, keep: ['visits/*'] })
  const morning = await device.visit(node)
  await expect.poll(() => morning.sync.state.files.missing).toBe(0)
  const away = await device.start()
  expect(await (await away.files.get('visits/a', plan)).text()).toBe('plan')
  const photo = await away.files.put(new Blob(['photo']))
  await away.patch('visits/a', { photo })
  await state.patch('visits/a', { carer: 'bob' })
  const back = await device.visit(node)
  expect(back.sync.state.refused).toMatchObject([{ error: { status: 403 } }])
  await expect
    .poll(() =>
      back.files.get('visits/a', plan).then(
        () => 'kept',
        () => 'gone',
      ),
    )
    .toBe('gone')
  const evening = await device.start()
  expect(await idsOf(evening)).toEqual([])
  await limit({ carer: { exists: true } })
  const allowed = await device.start(node)
  await expect
    .poll(
      () =>
        allowed.sync.state.online &&
        allowed.sync.state.refused.length + allowed.sync.state.files.unsent,
    )
    .toBe(0)
  const headers = { authorization: `Bearer ${token}` }
  const download = async () =>
    (await fetch(`${node.url}/_skerry/files/visits/a?file=${photo.$file}`, { headers })).text()
  await expect.poll(download).toBe('photo')
})

test('a device that changes nodes has what each one allows, and loses no report', async () => {
  const [{ node: central }, { node: depot }] = [await office(), await office()]
  const carry = async (from: Server, to: Server) => {
    for (const path of await from.state.keys('visits/*'))
      await to.store.merge([(await from.store.newest(path))!], { peer: from.store.nodeId })
  }
  for (const [id, carer] of Object.entries({ stays: 'ada', lost: 'ada', won: 'bob' }))
    await central.state.set(`visits/${id}`, { carer })
  await carry(central, depot)
  await central.state.patch('visits/lost', { carer: 'bob' })
  await central.state.patch('visits/won', { carer: 'ada' })
  const device = tablet({ token, keep: ['visits/*'] })
  const at = ({ url }: Server) => device.visit({ url: [url, NOWHERE] })
  expect(await idsOf(await at(central))).toEqual(['stays', 'won'])
  const away = await device.start({ url: [NOWHERE, NOWHERE] })
  for (const id of ['stays', 'won']) await away.patch(`visits/${id}`, { report: id })

  const behind = await at(depot)
  expect(await idsOf(behind)).toEqual(['lost', 'stays'])
  expect(behind.sync.state.refused).toMatchObject([{ write: { path: 'visits/won' } }])

  // The central node lacks the report that the depot has taken.
  await central.state.patch('visits/stays', { day: 2 })
  const reported = {
    stays: { carer: 'ada', report: 'stays', day: 2 },
    won: { carer: 'ada', report: 'won' },
  }
  const back = await at(central)
  await expect.poll(async () => dataOf(await back.list('visits/*'))).toEqual(reported)
  expect(back.sync.state.refused).toEqual([])

  const waiting = await at(depot)
  await carry(central, depot)
  await expect.poll(async () => dataOf(await waiting.list('visits/*'))).toEqual(reported)
  expect(dataOf(await (await device.start()).list('visits/*'))).toEqual(reported)
})

test('a report that a lagging node refused is retried on the same connection', async () => {
  const { node, state } = await office()
  await state.set('visits/1', { carer: 'bob' })
  const device = tablet({ token })
  await (await device.start()).patch('visits/1', { report: 'ok' })
  const { sync } = await device.visit(node)
  await expect.poll(() => sync.state.refused).toMatchObject([{ error: { status: 403 } }])
  await state.patch('visits/1', { carer: 'ada' })
  await expect
    .poll(async () => (await state.get('visits/1'))?.data, { timeout: 20_000 })
    .toEqual({ carer: 'ada', report: 'ok' })
})

test.each(['deleted', 'reassigned'])(
  'the delete of a %s entry blocks neither its batch nor erase()',
  async (fate) => {
    const { node, state, limit } = await office()
    await state.set('visits/a', { carer: 'ada' })
    const device = tablet({ token, keep: ['visits/*'] })
    await device.visit(node)
    const away = await device.start()
    await (fate === 'deleted'
      ? state.delete('visits/a')
      : state.patch('visits/a', { carer: 'bob' }))
    await away.batch([
      { op: 'delete', path: 'visits/a' },
      { op: 'set', path: 'visits/b', data: { carer: 'ada' } },
    ])
    const back = await device.visit(node)
    expect(back.sync.state).toMatchObject({ refused: [], overruled: [{ partly: true }] })
    expect(await idsOf(back)).toEqual(['b'])
    await limit({ carer: { exists: true } })
    await expect.poll(() => idsOf(back)).toEqual(fate === 'deleted' ? ['b'] : ['a', 'b'])
    await back.erase()
  },
)

test('an entry that was deleted while its creation was refused does not come back', async () => {
  const { node, state, limit } = await office()
  const device = tablet({ token })
  await device.visit(node)
  const away = await device.start()
  await away.set('visits/a', { carer: 'bob' })
  await away.delete('visits/a')
  await device.visit(node)
  await limit({ carer: { exists: true } })
  await expect.poll(async () => (await device.visit(node)).sync.state.refused).toEqual([])
  expect(await state.keys('visits/*')).toEqual([])
})
