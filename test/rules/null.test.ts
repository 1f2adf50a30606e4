// In `eq`, `ne`, `in` and `notIn`, `null` also stands for a missing field. Each use of conditions is tried here.
import { expect, test } from 'vitest'
import type { Where } from '../../src/core/query/options.ts'
import type { Server } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { lineTo } from '../client/offline/tablet.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'
import {
  GLOB,
  ALL,
  LIVE,
  BINNED,
  CONDITIONS,
  fill,
  releasedNode,
  idsOf,
  idsIn,
} from './null-scene.ts'

const left = async ({ state }: Server) => idsOf(await state.list(GLOB))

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
