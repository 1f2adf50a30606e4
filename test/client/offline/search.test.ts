import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { names } from '../../core/query/shop.ts'
import { releasedClient } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { untilOnline } from '../connected.ts'
import { NOWHERE, tablet } from './tablet.ts'

const search = { text: 'tea', fields: ['name'] }

test("a search's result never passes for the whole glob, and is not saved as a complete list", async () => {
  const node = await runningNode()
  for (const name of ['tea', 'coffee', 'cocoa']) await node.state.set(`a/${name}`, { name })
  const { visit, start, directory } = tablet()
  const client = await visit(node)
  await client.get('a/coffee')
  expect((await client.list('a/*', { search })).complete).toBe(true)
  await node.close()
  await untilOnline(client, false)
  const all = await client.list('a/*')
  expect([names(all), all.complete]).toEqual(['coffee tea', false])
  expect((await client.list('a/*', { search: { ...search, text: 'co' } })).complete).toBe(false)

  const restarted = await start()
  const again = await restarted.list('a/*', { search })
  expect([names(again), again.complete]).toEqual(['tea', false])
  await restarted.close()
  const old = (await releasedClient('f2f22282')).connect(NOWHERE, {
    offline: 'app',
    directory,
    WebSocket,
  })
  onTestFinished(async () => void (await old.close()))
  const seen = await old.list('a/*')
  expect([names(seen), seen.complete]).toEqual(['coffee tea', false])
})
