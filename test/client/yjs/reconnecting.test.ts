import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { connected } from '../connected.ts'
import { lineTo, NOWHERE, tablet } from '../offline/tablet.ts'
import { GLOB, open, textAt } from './editor.ts'

class FastEnv extends ManualEnv {
  override now(): bigint {
    return BigInt(Date.now() + 600_000) * 1_000_000n
  }
}

test.each(['before', 'after'])(
  'an edit stays if its editor closes %s a failover from a node with a fast clock',
  async (when) => {
    const [fast, other] = [await runningNode({}, new FastEnv()), await runningNode()]
    const line = await lineTo(fast)
    const client = await tablet().visit({ url: [line.url, other.url] })
    const { save, type, provider } = await open(client)
    await save('a')
    line.cut()
    if (when === 'after') await expect.poll(() => client.node).toBe(other.store.nodeId)
    type('b')
    await provider.destroy()
    await expect.poll(() => client.sync.state.pending).toBe(0)
    for (const { path } of await other.state.list(GLOB))
      await fast.store.merge([(await other.store.read(path))!], { peer: other.store.nodeId })
    expect(await textAt(fast)).toBe('ab')
  },
)

test.each([true, false])(
  'a lost connection leaves no unsealed entry, with offline: %s',
  async (offline) => {
    const node = await runningNode()
    const line = await lineTo(node)
    const { save, provider } = await open(connected(line.url, { offline }))
    await save('a')
    line.cut()
    await expect.poll(() => provider.synced).toBe(false)
    line.heal()
    await expect.poll(() => provider.synced).toBe(true)
    await save('b')
    await provider.destroy()
    expect(await node.state.list(GLOB, { where: { sealed: false } })).toEqual([])
    expect(await textAt(node)).toBe('ab')
  },
)

test('edits saved on a dead connection to a fast node stay after a crash and a failover', async () => {
  let isDead = false
  class Dying extends WebSocket {
    override send(text: string): void {
      if (!isDead) super.send(text)
    }
  }
  const [fast, other] = [await runningNode({}, new FastEnv()), await runningNode()]
  const [line, device] = [await lineTo(fast), tablet()]
  const client = await device.visit(line, { WebSocket: Dying })
  const { save } = await open(client)
  await save('a')
  isDead = true
  const saves = [save('b'), save('c')]
  await expect.poll(() => client.sync.state.pending).toBe(2)
  line.cut()
  await Promise.all(saves)
  // This closes the client under its provider, which saves nothing more.
  await device.visit(other)
  const entries = await other.state.list(GLOB)
  for (const { path } of entries)
    await fast.store.merge([(await other.store.read(path))!], { peer: other.store.nodeId })
  expect(await textAt(fast)).toBe('abc')
  expect(entries).toHaveLength(2)
})

test('offline edits stay if a fast node gets the first of them, and another node the rest', async () => {
  let deliveries = 0
  class DyingAfterOneDelivery extends WebSocket {
    override send(text: string): void {
      if (!text.includes('"op":"deliver"') || ++deliveries === 1) super.send(text)
    }
  }
  const [fast, other] = [await runningNode({}, new FastEnv()), await runningNode()]
  const [line, device] = [await lineTo(fast), tablet()]
  const client = await device.visit({ url: [line.url, NOWHERE] })
  const { save } = await open(client)
  line.cut()
  await expect.poll(() => client.node).toBeUndefined()
  await save('a')
  // These fill the first delivery.
  await Promise.all(Array.from({ length: 100 }, (_, at) => client.set(`sales/${at}`, at)))
  await save('b')
  const next = await lineTo(fast)
  await device.start({ url: [next.url, NOWHERE] }, { WebSocket: DyingAfterOneDelivery })
  await expect.poll(() => deliveries).toBe(2)
  next.cut()
  await device.visit({ url: [NOWHERE, other.url] })
  expect(await textAt(fast)).toBe('a')
  for (const { path } of await other.state.list(GLOB))
    await fast.store.merge([(await other.store.read(path))!], { peer: other.store.nodeId })
  expect(await textAt(fast)).toBe('ab')
})

test('offline saves of a client with one address share an entry', async () => {
  const [node, device] = [await runningNode(), tablet()]
  const line = await lineTo(node)
  const client = await device.visit({ url: line.url })
  const { save } = await open(client)
  line.cut()
  await expect.poll(() => client.node).toBeUndefined()
  for (const letter of 'abc') await save(letter)
  await device.visit({ url: node.url })
  expect(await node.state.list(GLOB)).toHaveLength(1)
  expect(await textAt(node)).toBe('abc')
})
