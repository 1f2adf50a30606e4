import { once } from 'node:events'
import { expect, test } from 'vitest'
import { shareChromium } from '../browser/chromium.ts'
import { builtNode } from '../server/built-node.ts'
import { Visitor } from './page.ts'

shareChromium()

test('in Chromium: who works is shown, and members are drained and join again by a button', async (context) => {
  const visitor = await Visitor.open(context)
  const heartbeat = { heartbeatIntervalMs: 200 }
  const north = await builtNode({
    id: 'north',
    cluster: { name: 'isles', ...heartbeat },
    events: {},
  })
  const registry = north.url
  await builtNode({ id: 'south', cluster: { name: 'isles', registry, zone: 'b', ...heartbeat } })
  const dashboard = await visitor.visit(north.url, 'work')
  const { page } = dashboard
  await dashboard.shows('2 members share the work')
  const south = page.getByRole('row').filter({ hasText: 'south' })
  await south.getByRole('button', { name: 'Drain…' }).click()
  await south.getByRole('button', { name: 'Drain', exact: true }).click()
  await dashboard.shows('1 of 2 members does the work, without south')
  await page.getByRole('textbox', { name: 'Job key' }).fill('orders/42')
  await page.keyboard.press('Enter')
  await page.getByText('north works on orders/42.').waitFor()
  await south.getByRole('button', { name: 'Join again' }).click()
  await dashboard.shows('2 members share the work')
  await fetch(`${north.url}/_skerry/events`, { method: 'POST', body: '{"fridge":4.5}' })
  await dashboard.tab('Events').click()
  await dashboard.shows('Every event is on as many nodes as it should be')
  await page.getByRole('row', { name: 'not set b south' }).waitFor()
  await dashboard.shows('fridge 4.5')
  await dashboard.shows('at most 1 event in 10 min')
  await north.cluster.worker('north').start()
  await dashboard.tab('Work').click()
  await dashboard.shows('1 of 2 members does the work, without south')
  await south.getByText('has no worker').waitFor()
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: a failing job is shown with its key and error', async (context) => {
  const visitor = await Visitor.open(context)
  const node = await builtNode({ id: 'north', cluster: { leaseMs: 2000 } })
  await node.cluster.distribute(['feed-fine', 'feed-locked'])
  await node.cluster.worker('north').run(async (key, { signal }) => {
    if (key === 'feed-locked') throw new Error('the supplier answers <b>401</b>')
    await once(signal, 'abort')
  })
  const dashboard = await visitor.visit(node.url, 'work')
  await dashboard.shows('1 running, 1 failing, 0 overdue.')
  const row = dashboard.page.getByRole('row').filter({ hasText: 'feed-locked' })
  await row.getByText('the supplier answers <b>401</b>').waitFor()
  expect(visitor.complaints).toEqual([])
})
