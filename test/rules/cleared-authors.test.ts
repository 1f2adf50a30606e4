import { expect, test } from 'vitest'
import { scratchDir } from '../cli/command.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'

test("the dashboard's lists stop naming who added to a counter once its history is cleared", async () => {
  const tokenFile = await tokenFileOf({
    watcher: [{ verbs: ['read', 'history', 'monitor'] }],
    voter: [{ verbs: ['write'] }],
  })
  const office = await runningNode({ id: 'office', memory: false, data: scratchDir() })
  const node = await runningNode({ tokenFile, leader: office.url, history: { 'votes/*': 5 } })
  await node.state.set('votes/1', { yes: 0 })
  await expect.poll(() => office.state.get('votes/1')).not.toBeNull()
  await office.close()
  await new Caller(node, 'voter').ask('PATCH', '/votes/1', '{"yes":1}', 'application/add+json')

  const pages = () =>
    Promise.all(
      ['overview', 'differences&node=office'].map((page) =>
        new Caller(node, 'watcher').ask('GET', `/?api=${page}`),
      ),
    )
  for (const page of await pages()) expect(page).toContain('voter')
  await node.state.clearHistory('votes/*')
  for (const page of await pages()) {
    expect(page).toContain('votes/1')
    expect(page).not.toContain('voter')
  }
})
