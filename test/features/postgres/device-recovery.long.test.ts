import { expect, onTestFinished, test } from 'vitest'
import { run } from '../../cli/in-process.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { answerOf, dataOf, serverOn } from './nodes.ts'
import { copyStore, newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

test('a device that stays connected through a restore of the database brings its entries back', async () => {
  const [name, backup] = [newName(), newName()]
  const node = await serverOn(postgres.url, { name })
  const client = await tablet({ keep: ['notes/*'] }).visit(node)
  await client.set('notes/1', 'in the backup')
  await copyStore(postgres.url, name, backup)
  await client.set('notes/2', 'lost')
  await copyStore(postgres.url, backup, name)
  await expect.poll(() => answerOf(node, 'other/1', '1')).toBe('200')
  await expect.poll(() => client.sync.state).toMatchObject({ setAside: 1, online: true })
  // The store begins a new epoch shortly after the loss, which disconnects the device once more.
  const recovery = await run(['recover', '--devices', '--wait', '--url', node.url])
  expect(recovery).toMatchObject({ code: 0 })
  expect(await dataOf(node, 'notes/*')).toEqual({ 'notes/1': 'in the backup', 'notes/2': 'lost' })
})

test('a second server and a lossless failover set nothing aside', async () => {
  const [name, replica] = [newName(), await postgres.server.replica()]
  onTestFinished(() => replica.stop())
  const url = postgres.server.url.replace('@', `@127.0.0.1:${replica.port},`)
  const [first, second] = [await serverOn(url, { name }), await serverOn(url, { name })]
  const device = tablet({ keep: ['notes/*'] })
  await (await device.visit(first)).set('notes/1', 1)
  expect((await device.visit(second)).sync.state.setAside).toBe(0)
  await postgres.server.handOverTo(replica)
  await expect.poll(() => answerOf(first, 'notes/2', '2')).toBe('200')
  expect((await device.visit(first)).sync.state.setAside).toBe(0)
})
