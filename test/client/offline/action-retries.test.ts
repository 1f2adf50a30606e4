import { expect, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { type Action, runAction } from '../../../src/client.ts'
import { runningNode } from '../../server/running.ts'
import { tablet } from './tablet.ts'

const SEAT = 'seats/a'
const keep = ['seats/*']

function patching(data: object): Action<unknown> {
  return { run: () => [{ op: 'patch', path: SEAT, data }] }
}

/** An action that fails on the node until `fix` is called. */
function broken(action: Action<unknown>) {
  const run = vi.fn(action.run).mockRejectedValue(new Error('a bug'))
  return { action: { run }, fix: () => run.mockImplementation(action.run) }
}

test('a write that builds on a failed and on a refused call is not sent with the retry', async () => {
  const pay = patching({ isPaid: true })
  const failing = broken(pay)
  const refusing: Action<unknown> = { run: (_read, _args, { refuse }) => refuse('no') }
  const node = await runningNode({ actions: { 'pay/*': failing.action, 'move/*': refusing } })
  await node.state.set(SEAT, { row: 1 })
  const device = tablet({ keep })
  await device.visit(node)
  const client = await device.start()
  await runAction(client, 'pay/*', pay, {})
  await runAction(client, 'move/*', patching({ row: 2 }), {})
  await client.delete(SEAT)
  await (await device.visit(node)).close()
  failing.fix()
  const { sync } = await device.visit(node)
  expect((await node.state.get(SEAT))?.data).toEqual({ row: 1, isPaid: true })
  expect(sync.state.refused.map(({ error }) => error.message)).toEqual(['no', 'no'])
})

test('a write that was made after a refusal does not share that of the retry', async () => {
  const refusing: Action<unknown> = { run: (_read, _args, { refuse }) => refuse('no') }
  const node = await runningNode({ actions: { 'move/*': refusing } })
  await node.state.set(SEAT, { row: 1 })
  const device = tablet({ keep })
  await device.visit(node)
  await runAction(await device.start(), 'move/*', patching({ row: 2 }), {})
  await device.visit(node)
  const client = await device.start()
  await client.patch(SEAT, { row: 3 })
  await client.sync.retry()
  const { sync } = await device.visit(node)
  expect((await node.state.get(SEAT))?.data).toEqual({ row: 3 })
  expect(sync.state.refused.map(({ write }) => write.path)).toEqual([
    expect.stringMatching(/^move/),
  ])
})

test('a later write stands above the effects of a call that was retried', async () => {
  const book: Action<unknown> = { run: () => [{ op: 'set', path: SEAT, data: { note: 'new' } }] }
  const pay = patching({ note: 'paid' })
  const booking = broken(book)
  const paying = broken(pay)
  const node = await runningNode({ actions: { 'book/*': booking.action, 'pay/*': paying.action } })
  const device = tablet({ keep })
  const client = await device.start()
  await runAction(client, 'book/*', book, {})
  await runAction(client, 'pay/*', pay, {})
  await client.patch(SEAT, { note: 'later' })
  // Each call succeeds in another retry, and so under another client id.
  for (const { fix } of [booking, paying]) {
    await (await device.visit(node)).close()
    fix()
  }
  await device.visit(node)
  expect((await node.state.get(SEAT))!.data).toEqual({ note: 'later' })
})

test('a later write stands above one that was retried with its call', async () => {
  const book: Action<unknown> = { run: () => [{ op: 'set', path: SEAT, data: { note: 'new' } }] }
  const booking = broken(book)
  const node = await runningNode({ actions: { 'book/*': booking.action } })
  const device = tablet({ keep })
  const client = await device.start()
  await runAction(client, 'book/*', book, {})
  await client.patch(SEAT, { note: 'first' })
  await device.visit(node)
  await (await device.start()).patch(SEAT, { note: 'second' })
  booking.fix()
  await device.visit(node)
  expect((await node.state.get(SEAT))!.data).toEqual({ note: 'second' })
})

test('a call that has run amid a backlog is not sent again', async () => {
  const pay = patching({ isPaid: true })
  const node = await runningNode({ actions: { 'pay/*': pay } })
  await node.state.set(SEAT, {})
  const deliveries: string[] = []
  class Recording extends WebSocket {
    override send(text: string): void {
      if (text.includes('"deliver"')) deliveries.push(text)
      super.send(text)
    }
  }
  const device = tablet({ keep, WebSocket: Recording })
  const client = await device.start()
  const { path } = await runAction(client, 'pay/*', pay, {})
  // This is too long to share a message.
  await client.set('notes/1', 'x'.repeat(200_000))
  await (await device.visit(node)).close()
  await device.visit(node)
  expect(deliveries.map((text) => text.includes(path))).toEqual([true, false])
})
