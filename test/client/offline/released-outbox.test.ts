import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { z } from 'zod'
import * as current from '../../../src/client.ts'
import type { ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { arrives, photo } from '../../features/files/scene.ts'
import { releasedBuild, releasedClient } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { dataOf, NOWHERE } from './tablet.ts'

const released = await releasedClient('abd2df5e')
const previous = await releasedClient('c1dcbf44')
const { createServer } = await releasedBuild('abd2df5e')

const book = { run: () => [{ op: 'set', path: 'notes/booked', data: 1 }] as const }

function rulesOf(shop: { isOpen: boolean }): ServerOptions {
  const order = (_path: string, data: unknown) => {
    if (!shop.isOpen) throw new Error('the shop is closed')
    return data
  }
  const shift = z.object({ from: z.number(), to: z.number() }).refine(({ from, to }) => from < to)
  return {
    actions: { 'book/*': book },
    filters: {
      'orders/*': { write: order },
      'locked/*': { write: () => false },
      'people/*': { schema: z.object({ name: z.string() }) },
      'shifts/*': { schema: shift },
    },
  }
}

function deviceWith(directory: string) {
  return ({ connect }: typeof current, url: string) => {
    const client = connect(url, { WebSocket, offline: 'app', directory })
    onTestFinished(async () => void (await client.close()))
    return client
  }
}

test.each([
  ['0.9.0', previous],
  ['this version', current],
])(
  'the unsent writes of 0.8.0 arrive, or stay with a reason, if a client of %s sends them',
  async (_, sender) => {
    const shop = { isOpen: false }
    const start = deviceWith(scratchDir())
    const oldNode = await createServer({ port: 0, memory: true, ...rulesOf(shop) })
    onTestFinished(() => oldNode.close())
    await oldNode.listen()
    const node = await runningNode(rulesOf(shop))
    await node.state.set('notes/list', { tags: ['a'] })
    await node.state.set('notes/count', { n: 1 })
    await node.state.set('notes/gone', 1)
    await node.state.set('shifts/1', { from: 8, to: 16 })

    // That release has promised to retry this call.
    let client = start(released, oldNode.url)
    await client.sync.caughtUp()
    await expect(client.set('orders/1', 'lamp')).rejects.toMatchObject({ kept: true })
    await client.close()

    client = start(released, NOWHERE)
    const file = await client.files.put(photo().blob)
    await client.set('locked/1', 1)
    await client.set('people/ada', { name: 'Ada', role: 'admin' })
    await client.patch('shifts/1', { from: 14 })
    await client.patch('notes/list', { $set: { done: true } })
    await client.set('notes/photo', { file })
    await client.batch([
      { op: 'add', path: 'notes/count', data: { n: 2 } },
      { op: 'delete', path: 'notes/gone' },
    ])
    await released.runAction(client, 'book/*', book, {})
    expect(await client.close()).toBe(8)

    shop.isOpen = true
    await node.state.patch('shifts/1', { to: 12 })
    client = start(sender, node.url)
    await client.sync.caughtUp()
    await arrives(node, 'notes/photo', file)
    expect(await node.state.keys('*/*')).toEqual(
      expect.not.arrayContaining(['locked/1', 'people/ada']),
    )
    expect((await node.state.get('orders/1'))?.data).toBe('lamp')
    expect((await node.state.get('shifts/1'))?.data).toEqual({ from: 8, to: 12 })
    expect(dataOf(await node.state.list('notes/*'))).toEqual({
      list: { tags: ['a'] },
      count: { n: 3 },
      photo: { file },
      booked: 1,
    })
    await client.sync.caughtUp()
    await client.close()

    client = start(sender, NOWHERE)
    await expect.poll(() => client.sync.state.ready).toBe(true)
    const { pending, refused, overruled } = client.sync.state
    expect([pending, overruled]).toEqual([0, []])
    expect(refused.map(({ write, error }) => [write.path, write.data, error.code])).toEqual([
      ['locked/1', 1, 'SKERRY_FILTER_REFUSED'],
      ['people/ada', { name: 'Ada', role: 'admin' }, 'SKERRY_SCHEMA_VIOLATED'],
      ['shifts/1', { from: 14 }, 'SKERRY_SCHEMA_VIOLATED'],
      ['notes/list', { $set: { done: true } }, 'SKERRY_CALL_MISTAKEN'],
    ])
  },
)

test('a client of 0.9.0 leaves a failed call held', async () => {
  const shop = { isOpen: false }
  const node = await runningNode(rulesOf(shop))
  const start = deviceWith(scratchDir())
  const client = start(current, node.url)
  await client.sync.caughtUp()
  await expect(client.set('orders/1', 'lamp')).rejects.toMatchObject({ held: true })
  await client.close()
  shop.isOpen = true
  const { sync } = start(previous, node.url)
  await sync.caughtUp()
  expect([await node.state.get('orders/1'), sync.state.refused]).toMatchObject([
    null,
    [{ held: true }],
  ])
})
