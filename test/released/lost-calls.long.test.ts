import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { runAction } from '../../src/client.ts'
import { scratchDir } from '../cli/command.ts'
import { tablet } from '../client/offline/tablet.ts'
import { tokenOf } from '../features/files/scene.ts'
import { KEPT, openBilling, sell, sellOn } from '../server/devices/recovery/billing.ts'
import { LoneNode } from '../server/devices/recovery/scene.ts'
import { resume } from '../server/devices/recovery/seats.ts'
import { releasedBuild, releasedClient } from './builds.ts'
import { listening } from './stored.ts'

test('a call of a client of 0.9.0 that the node has lost returns whole, without --trust', async () => {
  const released = await releasedClient('c1dcbf44')
  const node = await openBilling()
  await node.state.set('totals/all', { sold: 0 })
  const restore = await node.backup()
  const options = { offline: 'app', directory: scratchDir(), keep: KEPT, token: tokenOf('ada') }
  async function visitOld() {
    const client = released.connect(node.url, { ...options, WebSocket })
    onTestFinished(async () => void (await client.close()))
    await client.sync.caughtUp()
    return client
  }
  const old = await visitOld()
  await released.runAction(old, 'sell/*', sell, { seat: 'a', ticket: 'a' })
  await old.sync.caughtUp()
  await old.close()
  const before = await node.state.keys()

  await restore()
  await visitOld()
  expect(await node.recover()).toMatchObject({ code: 0 })
  expect(await node.dataAt('seats/a')).toMatchObject({ number: 1 })
  expect(await node.state.keys()).toEqual(before)
  await expect.poll(() => resume(node)).toMatchObject({ code: 0 })
})

test('an upgrade from 0.9.0, a step back and a second upgrade pause nothing, and raise no doubt', async () => {
  const released = await releasedBuild('c1dcbf44')
  const options = { actions: { 'sell/*': sell } }
  const node = new LoneNode()
  const ada = tablet({ keep: KEPT })
  for (const [first, second] of ['ab', 'cd']) {
    const old = await listening(released.createServer({ port: 0, data: node.data, ...options }))
    if (first === 'a') await old.state.set('totals/all', { sold: 0 })
    const client = await ada.visit(old)
    await runAction(client, 'sell/*', sell, { seat: first!, ticket: first! })
    await client.sync.caughtUp()
    await old.close()
    await node.start(node.data, options)
    await sellOn(ada, node, second!)
    expect(await node.status()).toContain('All is well')
    expect(await node.dataAt(`seats/${first}`)).toMatchObject({ ticket: first })
    expect(await node.dataAt(`seats/${second}`)).toMatchObject({ ticket: second })
    await node.server.close()
  }
})
