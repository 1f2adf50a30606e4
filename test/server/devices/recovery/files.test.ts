import { expect, test } from 'vitest'
import { runAction } from '../../../../src/client.ts'
import { arrives, outcome, photo } from '../../../features/files/scene.ts'
import { said } from './scene.ts'
import { attach, openNode, deviceOf, sent, callWithPhoto } from './files-scene.ts'

test.for([
  ['read', 'seats/1'],
  ['not read', 'bills/1'],
] as const)(
  'the photo of a lost call returns to an entry that its caller may %s',
  async ([, path]) => {
    const node = await openNode()
    const ada = deviceOf('ada')
    const restore = await node.backup()
    const file = await callWithPhoto(await ada.visit(node), path)
    await restore()
    const client = await ada.visit(node)
    expect(await node.recover()).toMatchObject(said(0, /Done: 2 added\./))
    expect(await outcome(node, path, file, 'boss')).toBe('whole')
    await sent(client)
  },
)

test('a recovered call does not attach a file that its caller may not read', async () => {
  const node = await openNode()
  const eve = deviceOf('eve')
  const file = await node.server.putFile(photo().blob)
  await node.state.set('bills/secret', { file })
  const restore = await node.backup()
  const client = await eve.visit(node)
  await runAction(client, 'sell/*', attach, { path: 'seats/1', file })
  await client.sync.caughtUp()
  await restore()
  await eve.visit(node)
  const recovering = node.recover()
  await expect.poll(() => node.dataAt('seats/1')).toEqual({ file })
  await eve.start()
  await recovering
  expect(await outcome(node, 'seats/1', file, 'eve')).toBe('FILE_NOT_HERE')
})

test('a recovered call does not attach a file that another user has named in its entry', async () => {
  const node = await openNode()
  const boss = deviceOf('boss')
  const file = await node.server.putFile(photo().blob)
  await node.state.set('bills/secret', { file })
  const eve = await deviceOf('eve').visit(node)
  await runAction(eve, 'sell/*', attach, { path: 'seats/1', file })
  await eve.sync.caughtUp()
  await eve.close()
  const restore = await node.backup()
  const client = await boss.visit(node)
  await runAction(client, 'sell/*', attach, { path: 'seats/1' })
  await client.sync.caughtUp()
  await restore()
  await boss.visit(node)
  const recovering = node.recover()
  await expect.poll(() => node.dataAt('seats/1')).toEqual({ file, isPaid: true })
  await boss.start()
  await recovering
  expect(await outcome(node, 'seats/1', file, 'eve')).toBe('FILE_NOT_HERE')
})

test('a device sends a photo again that reached the node after the backup of its entry', async () => {
  const node = await openNode()
  const ada = deviceOf('ada')
  const { blob, file } = photo()
  const client = await ada.visit(node)
  await client.set('notes/1', { file })
  const restore = await node.backup()
  await client.files.put(blob)
  await arrives(node, 'notes/1', file, 'boss')
  await sent(client)
  await restore()
  expect(await outcome(node, 'notes/1', file, 'boss')).toBe('FILE_NOT_HERE')
  await ada.visit(node)
  await expect.poll(() => outcome(node, 'notes/1', file, 'boss')).toBe('whole')
})
