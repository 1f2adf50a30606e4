import { expect, test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { markersIn } from '../../support/markers.ts'
import { tablet } from './tablet.ts'

test.each([false, true])('close() lets a running erase finish (unsent: %s)', async (unsent) => {
  const device = tablet({ keep: ['notes/*'] })
  const client = await device.visit(await runningNode())
  await client.set('notes/1', 'confidential')
  await Promise.all([client.erase({ unsent }), client.close()])
  expect(markersIn(device.directory, ['confidential'])).toEqual([])
})

test('erase() first delivers a write that was not awaited', async () => {
  const node = await runningNode()
  const client = await tablet().visit(node)
  await Promise.all([client.set('notes/1', 'last'), client.erase()])
  expect((await node.state.get('notes/1'))?.data).toBe('last')
})

test.each([false, true])('a listener that erases ends (closed: %s)', async (isClosed) => {
  const client = await tablet().start()
  await client.set('notes/1', 'unsent')
  await expect.poll(() => client.sync.state.lastError).toBeDefined()
  if (isClosed) await client.erase({ unsent: true })
  // An app may erase whenever the state shows a revoked token.
  const calls: Promise<unknown>[] = []
  const erase = () => calls.length < 100 && calls.push(client.erase().catch(() => undefined))
  client.sync.subscribe(erase)
  erase()
  for (const call of calls) await call
  expect(calls.length).toBeLessThan(100)
})
