import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../../src/client.ts'
import { system } from '../../../src/client/system.ts'
import { WebSocket } from 'ws'
import { Quota } from './quota.ts'
import { NOWHERE } from './tablet.ts'

test("after a change of user, the client no longer listens to the last user's other tabs", async () => {
  const open = new Set<{ name: string }>()
  class BroadcastChannel {
    readonly name: string
    constructor(name: string) {
      this.name = name
      open.add(this)
    }
    postMessage = () => undefined
    addEventListener = () => undefined
    close = () => void open.delete(this)
  }
  const names = () => [...open].map(({ name }) => name).sort()
  let token = 'ada'
  const options = {
    WebSocket,
    offline: 'app',
    storage: new Quota(Infinity).storage,
    token: () => token,
  }
  const client = new Client(NOWHERE, options, { ...system, globals: { BroadcastChannel } })
  onTestFinished(async () => void (await client.close()))
  await client.set('sales/1', 1)
  expect(names()).toEqual(['skerry app', 'skerry app\nentries'])
  token = 'bob'
  await expect.poll(() => client.sync.state.pending).toBe(0)
  expect(names()).toEqual(['skerry app 2', 'skerry app 2\nentries'])
  await client.close()
  expect(names()).toEqual([])
})
