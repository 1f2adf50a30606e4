import { expect, test } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { Visitor } from '../dashboard/page.ts'
import { builtNode } from '../server/built-node.ts'

test('in Chromium: the view of events has their figures, their rate, the consumers, and the first hundred that lack copies', async (context) => {
  const visitor = await Visitor.open(context)
  const node = await builtNode({ id: 'a', events: { replicationFactor: 3 } })
  const events = Array.from({ length: 101 }, () => ({ key: generateKey(), event: 1 }))
  await node.events.putMany(events, 'ONE')
  await node.events.settled()
  await node.events.consume('billing', () => undefined).close()
  node.events.consumeBatches('totals', () => undefined, { from: '' })
  const puts = { acknowledged: 50, failed: 1, timeout: 2, unavailable: 4 }
  const figures = { puts, inFlight: 8, hints: 9, repair: { sweeps: 1, copied: 11 } }
  await visitor.context.route(/_skerry\/status/, async (route) => {
    const status = (await (await route.fetch()).json()) as { events: object }
    await route.fulfill({ json: { ...status, events: { ...status.events, ...figures } } })
  })
  const startMs = Date.now()
  await visitor.context.clock.setFixedTime(startMs)
  const dashboard = await visitor.visit(node.url, 'events')
  const { page } = dashboard
  await dashboard.shows('101 events have too few copies')
  const facts = () => page.locator('.facts dd').allTextContents()
  expect(await facts()).toEqual(['counting…', '50', '7', '8', '9', '11', expect.any(String)])

  const cellsOf = (name: RegExp) => page.getByRole('row', { name }).locator('td').allTextContents()
  // A node that knows too few members can't read, so its running consumer lags too.
  const behind: unknown = expect.stringMatching(/ behind$/)
  await expect.poll(() => cellsOf(/totals/)).toEqual(['a', 'running', behind])
  await expect.poll(() => cellsOf(/billing/)).toEqual(['a', 'not running', behind])

  node.events.consume('alarms', () => undefined, { worker: node.cluster.worker('a') })
  await expect.poll(() => cellsOf(/alarms/)).toEqual(['a', 'blocked', '0%', behind])

  await dashboard.shows('The first 100 of 101.')
  const rows = page.getByRole('row').filter({ has: page.locator('code') })
  await expect.poll(() => rows.count()).toBe(100)
  const cells = await rows.first().locator('th, td').allTextContents()
  expect(cells.slice(0, 4)).toEqual([events[0]!.key, 'a', '2', 'too few nodes'])

  await visitor.context.clock.setFixedTime(startMs + 30_000)
  puts.acknowledged = 60
  await expect.poll(async () => (await facts())[0]).toBe('20')
  // The node has started again.
  puts.acknowledged = 0
  await expect.poll(async () => (await facts())[0]).toBe('counting…')
  await visitor.context.unrouteAll({ behavior: 'ignoreErrors' })
  expect(visitor.complaints).toEqual([])
})
