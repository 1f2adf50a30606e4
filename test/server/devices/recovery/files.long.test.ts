import { expect, test, vi } from 'vitest'
import { runAction } from '../../../../src/client.ts'
import { arrives, photo } from '../../../features/files/scene.ts'
import { said } from './scene.ts'
import { attach, openNode, deviceOf, callWithPhoto } from './files-scene.ts'

test('the photo of a lost call returns after a colleague’s later call has returned its entry', async () => {
  const node = await openNode()
  const ada = deviceOf('ada')
  const bob = deviceOf('bob')
  const restore = await node.backup()
  const file = await callWithPhoto(await ada.visit(node), 'bills/1')
  const client = await bob.visit(node)
  await runAction(client, 'sell/*', attach, { path: 'bills/1' })
  await client.sync.caughtUp()
  await restore()
  await bob.visit(node)
  const recovering = node.recover()
  await expect.poll(() => node.dataAt('bills/1')).toMatchObject({ isPaid: true })
  // The command waits for the file while the device is connected.
  await bob.start()
  expect(await recovering).toMatchObject(said(1, /no file\tbills\/1/))
  await ada.visit(node)
  await node.recover()
  await arrives(node, 'bills/1', file, 'boss')
})

test('a device’s connection costs one read of an entry, however many of its files are awaited', async () => {
  const node = await openNode()
  const ada = deviceOf('ada')
  const client = await ada.visit(node)
  await client.set('notes/album', { files: Array.from({ length: 20 }, () => photo(1).file) })
  await client.close()
  const restore = await node.backup()
  await restore()
  const read = vi.spyOn(node.server.store, 'read')
  await deviceOf('ada').visit(node)
  expect(read.mock.calls.filter(([path]) => path === 'notes/album')).toHaveLength(1)
})
