import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { foldsOf } from '../../../src/client/offline/outbox/folding.ts'
import type { PendingWrite, RefusedWrite } from '../../../src/client/writes.ts'
import { runningNode } from '../../server/running.ts'
import { dataOf, tablet } from './tablet.ts'

const GLOB = 'expenses/*'
const schema = { type: 'object', properties: { cents: { type: 'integer', maximum: 100 } } }
const office = () => runningNode({ filters: { [GLOB]: { schema } } })

async function correctedOffline() {
  const device = tablet({ keep: [GLOB] })
  const client = await device.start()
  await client.set('expenses/fuel', { cents: 8000, note: 'x' })
  await client.patch('expenses/fuel', { cents: 80, note: null })
  await client.set('expenses/tea', { cents: 3 })
  return device
}

test('an offline correction arrives with its creation, and stays after a reload', async () => {
  const [node, device] = [await office(), await correctedOffline()]
  const right = { fuel: { cents: 80 }, tea: { cents: 3 } }
  expect((await device.visit(node)).sync.state).toMatchObject({ refused: [], overruled: [] })
  expect(dataOf(await node.state.list(GLOB))).toEqual(right)
  expect(dataOf(await (await device.start()).list(GLOB))).toEqual(right)
})

test('patches after the refusal count too, and a sum names the refused entry until then', async () => {
  const node = await office()
  const client = await tablet({ keep: [GLOB] }).visit(node)
  const invalid = { code: 'SKERRY_SCHEMA_VIOLATED', held: true }
  const total = () => client.count(GLOB, { sum: 'cents' })
  await expect(client.set('expenses/1', { cents: 8000 })).rejects.toMatchObject(invalid)
  await expect(client.patch('expenses/1', { cents: 800, a: 1 })).rejects.toMatchObject(invalid)
  expect(client.sync.state.refused.map(({ write }) => write.data)).toEqual([
    { cents: 8000 },
    { cents: 800, a: 1 },
  ])
  expect(await total()).toEqual({ count: 1, sum: 800, refused: 1, source: 'device' })
  expect(await client.patch('expenses/1', { cents: 80 })).toMatchObject({ outcome: 'written' })
  expect(client.sync.state).toMatchObject({ pending: 0, refused: [] })
  expect((await node.state.get('expenses/1'))?.data).toEqual({ cents: 80, a: 1 })
  expect(await total()).toStrictEqual({ count: 1, sum: 80, source: 'device' })
})

test('a patch corrects a creation whose unique value was taken', async () => {
  const node = await runningNode({ unique: { [GLOB]: ['receipt'] } })
  const device = tablet({ keep: [GLOB] })
  await (await device.start()).set('expenses/fuel', { receipt: 'A', cents: 80 })
  await node.state.set('expenses/tea', { receipt: 'A' })
  await node.state.set('expenses/cake', { receipt: 'B' })
  const client = await device.visit(node)
  await expect(client.patch('expenses/fuel', { receipt: 'B' })).rejects.toMatchObject({
    code: 'SKERRY_VALUE_TAKEN',
  })
  expect(await client.patch('expenses/fuel', { receipt: 'C' })).toMatchObject({
    outcome: 'written',
  })
  expect((await node.state.get('expenses/fuel'))?.data).toEqual({ receipt: 'C', cents: 80 })
  expect(client.sync.state).toMatchObject({ pending: 0, refused: [] })
})

test('the automatic retry of a creation takes no failed patch along', async () => {
  let limit = 100
  const write = (_: string, data: unknown) => {
    if ((data as { cents: number }).cents > limit) throw new Error('too much')
    return data
  }
  const node = await runningNode({ filters: { [GLOB]: { write } } })
  const device = tablet({ keep: [GLOB] })
  await (await device.start()).set('expenses/1', { cents: 8000 })
  await expect((await device.visit(node)).patch('expenses/1', { cents: 800 })).rejects.toThrow()
  await device.start()
  limit = 1000
  const { sync } = await device.visit(node)
  expect(await node.state.get('expenses/1')).toBeNull()
  await sync.retry()
  await sync.caughtUp()
  expect((await node.state.get('expenses/1'))?.data).toEqual({ cents: 800 })
})

test('a nested patch corrects a refused creation, but none discards its array', async () => {
  const node = await office()
  const client = await tablet({ keep: [GLOB] }).visit(node)
  await expect(client.set('expenses/1', { cents: 8000, tags: ['car'] })).rejects.toThrow()
  await expect(client.patch('expenses/1', { cents: 80, tags: { fuel: true } })).rejects.toThrow()
  await client.patch('expenses/1', { cents: 80, tax: { rate: 19 } })
  const { data } = (await node.state.get('expenses/1'))!
  expect(data).toEqual({ cents: 80, tags: ['car'], tax: { rate: 19 } })
})

test('a fold replaces no entry', async () => {
  const write = (_: string, data: unknown) => {
    if (Object.keys(data as object).length > 1) throw new Error('only one field')
    return data
  }
  const node = await runningNode({ filters: { [GLOB]: { write } } })
  await node.state.set('expenses/1', { other: 1 })
  const client = await tablet().visit(node)
  await expect(client.set('expenses/1', { a: 1, b: 1 })).rejects.toThrow()
  await expect(client.patch('expenses/1', { a: 2, b: null })).rejects.toThrow()
  expect((await node.state.get('expenses/1'))?.data).toEqual({ other: 1 })
  expect(client.sync.state.refused).toHaveLength(2)
})

test('a fold whose answer is lost ends with the right value, and nothing refused', async () => {
  const [node, device] = [await office(), await correctedOffline()]
  let folds = 0
  class Losing extends WebSocket {
    override send(text: string): void {
      super.send(text)
      if (!text.includes('ifAbsent') || ++folds > 1) return
      this.removeAllListeners('message')
      node.state.watch('expenses/fuel', (entry) => void (entry && this.terminate()))
    }
  }
  const { sync } = await device.visit(node, { WebSocket: Losing })
  await sync.retry()
  await sync.caughtUp()
  expect([folds, sync.state.refused]).toEqual([1, []])
  expect((await node.state.get('expenses/fuel'))?.data).toEqual({ cents: 80 })
})

test('only a creation and the answered, single patches of its author are folded', () => {
  const refusal = (
    stamp: bigint,
    code: string,
    more: Partial<PendingWrite> = {},
  ): RefusedWrite => ({
    write: {
      kind: stamp === 1n ? 'set' : 'patch',
      path: 'a/1',
      data: { n: `${stamp}` },
      stamp,
      ...more,
    },
    error: { code: `SKERRY_${code}`, status: 400, message: '' },
  })
  const creation = (more?: Partial<PendingWrite>) => refusal(1n, 'FILTER_REFUSED', more)
  const between = (more?: Partial<PendingWrite>) => refusal(5n, 'NOT_FOUND', more)
  const last = refusal(9n, 'FORBIDDEN')
  const settlement = { settled: [last.write], written: new Set([]), refused: [last], overruled: [] }
  const folded = (refused: RefusedWrite[], writes: PendingWrite[] = []) =>
    foldsOf(settlement, { writes, refused }, 'ada').map((fold) => fold.creation.data)
  expect(folded([creation({ author: 'ada' }), between()])).toEqual([{ n: '9' }])
  expect(folded([creation()], [between().write])).toEqual([])
  expect(folded([], [creation().write])).toEqual([])
  for (const refused of [
    [{ ...creation({ author: 'bob' }), held: true as const }],
    [creation({ author: 'bob' })],
    [creation({ base: ['["1",{"n":7}]'] })],
    [creation({ data: { v: 1, n: 1, sum: 0, update: '' } })],
    [creation({ kind: 'batch', data: [creation().write] })],
    [refusal(1n, 'FORBIDDEN')],
    [creation(), between({ kind: 'add' })],
    [creation({ data: { n: [1] } }), between({ data: { n: {} }, checked: true })],
    [creation(), between({ kind: 'delete', path: 'a/*' })],
    [creation(), between({ kind: 'batch', data: [between().write] })],
  ])
    expect(folded(refused)).toEqual([])
})

test.each(['expenses/fuel', GLOB])('a fold does not undo a later delete of %s', async (target) => {
  const [node, device] = [await office(), await correctedOffline()]
  await (await device.start()).delete(target)
  const client = await device.visit(node)
  await client.sync.retry()
  await client.sync.caughtUp()
  expect(dataOf(await node.state.list(GLOB))).not.toHaveProperty('fuel')
})

test('a delete after the refusal ends the folding too', async () => {
  const node = await office()
  const client = await tablet({ keep: [GLOB] }).visit(node)
  await expect(client.set('expenses/1', { cents: 8000 })).rejects.toThrow()
  await client.delete(GLOB)
  await expect(client.patch('expenses/1', { cents: 80 })).rejects.toThrow()
  expect(await node.state.list(GLOB)).toHaveLength(0)
})

test.each([true, false])(
  'the last patch wins if the connection ends at a later fold; the node got it: %s',
  async (arrives) => {
    const [node, device] = [await office(), tablet({ keep: [GLOB] })]
    let client = await device.visit(node)
    await expect(client.set('expenses/1', { cents: 8000 })).rejects.toThrow()
    await expect(client.patch('expenses/1', { note: 'old' })).rejects.toThrow()
    client = await device.start()
    await client.patch('expenses/1', { cents: 80, note: 'new' })
    await client.set('expenses/tea', { cents: 3 })
    let folds = 0
    class Losing extends WebSocket {
      override send(text: string): void {
        if (!/"new".*ifAbsent/.test(text) || ++folds > 1) return super.send(text)
        if (!arrives) return this.terminate()
        super.send(text)
        this.removeAllListeners('message')
        node.state.watch('expenses/1', (entry) => void (entry && this.terminate()))
      }
    }
    const { sync } = await device.visit(node, { WebSocket: Losing })
    await sync.retry()
    await sync.caughtUp()
    expect((await node.state.get('expenses/1'))?.data).toEqual({ cents: 80, note: 'new' })
    expect([folds, sync.state.refused]).toEqual([arrives ? 1 : 2, []])
  },
)
