// In `eq`, `ne`, `in` and `notIn`, `null` also stands for a missing field. Each use of conditions is tried here.
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Client } from '../../src/client.ts'
import type { Where } from '../../src/core/query/options.ts'
import type { Server, ServerOptions } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { lineTo, tablet } from '../client/offline/tablet.ts'
import { releasedBuild, releasedClient } from '../released/builds.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'

const GLOB = 'tasks/*'
const TASKS = { binned: { deletedAt: 7 }, blank: { deletedAt: null }, live: {} }
const ALL = Object.keys(TASKS)
const LIVE = { deletedAt: null }
const BINNED = { deletedAt: { ne: null } }

/** A condition in a program and in a URL, and the tasks that meet it. */
const CONDITIONS: [Where, string, string[]][] = [
  [LIVE, 'deletedAt:null', ['blank', 'live']],
  [BINNED, 'deletedAt:ne:null', ['binned']],
  [{ deletedAt: { in: [null, 7] } }, 'deletedAt:in:null,7', ALL],
  [{ deletedAt: { notIn: [null, 8] } }, 'deletedAt:notIn:null,8', ['binned']],
  [{ deletedAt: { eq: null, exists: true } }, '{"deletedAt":{"eq":null,"exists":true}}', ['blank']],
  [{ deletedAt: { ne: 7 } }, 'deletedAt:ne:7', ['blank', 'live']],
]

async function fill(node: Server): Promise<Server> {
  for (const [id, data] of Object.entries(TASKS)) await node.state.set(`tasks/${id}`, data)
  return node
}

async function releasedNode(options: ServerOptions = {}): Promise<Server> {
  const { createServer } = await releasedBuild('c1dcbf44')
  const node = await createServer({ port: 0, memory: true, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return fill(node)
}

const idsOf = (entries: readonly { index: string }[] = []) =>
  entries.map(({ index }) => index).sort()
const idsIn = (text: string) => ALL.filter((id) => text.includes(`tasks/${id}`))
const left = async ({ state }: Server) => idsOf(await state.list(GLOB))

test.each([{}, { index: { [GLOB]: ['deletedAt'] } }])(
  'all reads agree, with %j',
  async (options) => {
    const node = await fill(await runningNode(options))
    const [client, caller] = [connected(node.url), new Caller(node, '')]
    const device = tablet({ keep: [GLOB] })
    await device.visit(node)
    const offline = await device.start()
    for (const [where, words, expected] of CONDITIONS) {
      const target = `/${GLOB}?where=${encodeURIComponent(words)}`
      for (const api of [node.state, client, offline]) {
        const found = await api.list(GLOB, { where })
        expect([idsOf(found), found.hints], words).toEqual([expected, []])
        expect((await api.count(GLOB, { where })).count, words).toBe(expected.length)
        const watch = (api as Client).watch(GLOB, { where })
        await expect.poll(() => idsOf(watch.value)).toEqual(expected)
        watch.close()
      }
      const listed = await run(['list', GLOB, '--where', words, '--json', '--url', node.url])
      const texts = [
        await caller.ask('GET', target),
        (await caller.open(target)).first,
        listed.stdout,
      ]
      expect(texts.map(idsIn), words).toEqual([expected, expected, expected])
    }
  },
)

const DELETES: Record<string, (node: Server, where: Where, words: string) => Promise<unknown>> = {
  state: ({ state }, where) => state.delete(GLOB, { where }),
  transaction: ({ state }, where) => state.transaction(() => [{ op: 'delete', path: GLOB, where }]),
  client: ({ url }, where) => connected(url).delete(GLOB, { where }),
  'offline client': ({ url }, where) => connected(url, { offline: true }).delete(GLOB, { where }),
  async REST(node, _, words) {
    const text = await new Caller(node, '').ask(
      'DELETE',
      `/${GLOB}?where=${encodeURIComponent(words)}`,
    )
    if (text.includes('SKERRY_')) throw new Error(text)
  },
  async command({ url }, _, words) {
    const { code, stderr } = await run(['delete', GLOB, '--where', words, '--url', url])
    if (code !== 0) throw new Error(stderr)
  },
}

test.each(Object.entries(DELETES))('a delete by %s takes what a list finds', async (_, remove) => {
  const node = await runningNode()
  for (const [where, words, expected] of CONDITIONS) {
    await remove(await fill(node), where, words)
    expect(await left(node), words).toEqual(ALL.filter((id) => !expected.includes(id)))
  }
  await fill(node)
  for (const [where, words] of [
    [{ deletedat: null }, 'deletedat:null'],
    [{ deletedat: { in: [1, null] } }, 'deletedat:in:1,null'],
    [{ $or: [{ deletedat: null }, BINNED] }, '{"$or":[{"deletedat":null},{"deletedAt":7}]}'],
  ] as [Where, string][])
    await expect(remove(node, where, words)).rejects.toThrow("has 'deletedat'")
  // The type of an optional field takes `null` too.
  expect(await node.state.list<{ deletedAt?: number }>(GLOB, { where: LIVE })).toHaveLength(2)
  // An empty bin is no mistake.
  await remove(node, { purgedAt: { ne: null } }, 'purgedAt:ne:null')
  expect(await left(node)).toEqual(ALL)
})

test('a permission by ne: null hides entries without the field, and one by null shows them', async () => {
  const may = (where: Where) => [{ verbs: ['read', 'write'], paths: [GLOB], where }]
  const tokenFile = await tokenFileOf({ bin: may(BINNED), live: may(LIVE) })
  const node = await fill(await runningNode({ tokenFile }))
  const [bin, live] = [new Caller(node, 'bin'), new Caller(node, 'live')]
  expect(idsIn(await bin.ask('GET', `/${GLOB}`))).toEqual(['binned'])
  expect(idsIn(await live.ask('GET', `/${GLOB}`))).toEqual(['blank', 'live'])
  expect(await bin.ask('GET', '/tasks/live')).toContain('SKERRY_NOT_FOUND')
  expect(await bin.ask('PATCH', '/tasks/live', '{"a":1}')).toContain('SKERRY_FORBIDDEN')
  expect(await live.ask('PATCH', '/tasks/live', '{"a":1}')).not.toContain('SKERRY_')
})

test.each([false, true])(
  'a client with offline: %s sends a node of 0.9.0 no delete with null, also one that has waited',
  async (offline) => {
    const node = await releasedNode()
    const line = await lineTo(node)
    const client = connected(line.url, { offline })
    const refusal = { code: 'SKERRY_NULL_UNSUPPORTED' }
    await expect(client.delete(GLOB, { where: BINNED })).rejects.toMatchObject(refusal)
    const where = { $or: [{ deletedAt: { notIn: [null] } }] }
    const batch = client.batch([
      { op: 'set', path: 'tasks/more', data: {} },
      { op: 'delete', path: GLOB, where },
    ])
    await expect(batch).rejects.toMatchObject(refusal)
    expect(await left(node)).toEqual(ALL)
    await client.delete(GLOB, { where: { deletedAt: 7 } })
    expect(await left(node)).toEqual(['blank', 'live'])
  },
)

test('a delete with null that waits for a connection does not fail over to a node of 0.9.0', async () => {
  const [newer, older] = [await fill(await runningNode()), await releasedNode()]
  const [first, second] = [await lineTo(newer), await lineTo(older)]
  const client = connected([first.url, second.url])
  const device = connected([first.url, second.url], { offline: true })
  for (const each of [client, device]) await untilOnline(each)
  for (const line of [first, second]) line.cut()
  for (const each of [client, device]) await untilOnline(each, false)
  const waiting = client.delete(GLOB, { where: BINNED })
  // An offline client queues no conditional write.
  await expect(device.delete(GLOB, { where: BINNED })).rejects.toMatchObject({
    code: 'SKERRY_CONDITION_UNCHECKED',
  })
  second.heal()
  await expect(waiting).rejects.toMatchObject({ code: 'SKERRY_NULL_UNSUPPORTED' })
  await device.sync.caughtUp()
  expect(await left(older)).toEqual(ALL)
})

test.each([
  ['keep', LIVE, ['blank'], ['blank', 'live']],
  ['keep', BINNED, ['binned', 'live'], ['binned']],
  ['a permission', LIVE, ['blank'], ['blank', 'live']],
  ['a permission', BINNED, ['binned', 'live'], ['binned']],
])(
  'a list that %s has limited by %j under 0.9.0 follows the upgrade',
  async (by, where, before, after) => {
    const isKept = by === 'keep'
    const rights = [{ verbs: ['read'], paths: [GLOB], ...(!isKept && { where }) }]
    const options = {
      tokenFile: await tokenFileOf({ ada: rights }),
      memory: false,
      data: tablet().directory,
    }
    const settings = {
      token: 'ada-0123456789abcdef',
      keep: [isKept ? { glob: GLOB, where } : GLOB],
    }
    const query = isKept ? { where } : {}
    const device = tablet(settings)
    const older = await releasedNode(options)
    const { connect } = await releasedClient('c1dcbf44')
    const visitAsReleased = async ({ url }: Server) => {
      const client = connect(url, {
        ...settings,
        offline: 'app',
        directory: device.directory,
        WebSocket,
      })
      onTestFinished(async () => void (await client.close()))
      await client.sync.caughtUp()
      const ids = idsOf(await client.list(GLOB, query))
      await client.close()
      return ids
    }
    expect(await visitAsReleased(older)).toEqual(before)
    // Either side may be upgraded first.
    await (await device.visit(older)).close()
    await older.close()
    const newer = await runningNode(options)
    await visitAsReleased(newer)
    await device.visit(newer)
    const found = await (await device.start()).list(GLOB, query)
    expect([idsOf(found), found.complete]).toEqual([after, true])
  },
)

test('the refusal of an undefined value in a condition names its field', async () => {
  const node = await runningNode()
  const apis = [node.state, connected(node.url), connected(node.url, { offline: true })]
  for (const where of [{ who: undefined }, { $or: [{ who: { in: [undefined] } }] }] as Where[])
    for (const api of apis) {
      await expect(api.list(GLOB, { where })).rejects.toThrow('who')
      await expect(api.count(GLOB, { where })).rejects.toThrow('who')
      await expect(async () => api.delete(GLOB, { where })).rejects.toThrow('who')
      expect(() => (api as Client).watch(GLOB, { where })).toThrow('who')
    }
  const keep = [{ glob: GLOB, where: { who: undefined } }]
  expect(() => connected(node.url, { offline: true, keep })).toThrow('who')
})
