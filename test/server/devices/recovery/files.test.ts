import { expect, test, vi } from 'vitest'
import { type Client, defineAction, runAction } from '../../../../src/client.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { arrives, outcome, photo, tokenOf } from '../../../features/files/scene.ts'
import { KEPT, openBilling } from './billing.ts'
import { said } from './scene.ts'

/** Puts a photo into an entry that its caller can't write, or without a photo marks that entry. */
const attach = defineAction()({
  run: (_, { path, file }: { path: string; file?: unknown }) => [
    file ? { op: 'set', path, data: { file } } : { op: 'patch', path, data: { isPaid: true } },
  ],
})

const openNode = () => openBilling({ actions: { 'sell/*': attach } })

const deviceOf = (user: string) => tablet({ keep: KEPT, token: tokenOf(user) })

async function sent({ sync }: Client): Promise<void> {
  await sync.caughtUp()
  await expect.poll(() => sync.state.files.unsent).toBe(0)
}

async function callWithPhoto(client: Client, path: string) {
  const file = await client.files.put(photo().blob)
  await runAction(client, 'sell/*', attach, { path, file })
  await sent(client)
  await client.close()
  return file
}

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
