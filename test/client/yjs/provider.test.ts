import { expect, test } from 'vitest'
import * as Y from 'yjs'
import { encodeCopy } from '../../../src/client/yjs/format.ts'
import { deleteDocument, SkerryProvider } from '../../../src/yjs.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { NOWHERE, tablet } from '../offline/tablet.ts'
import { append, attach, GLOB, open, PATH, textAt } from './editor.ts'
import { initial } from './provider-scene.ts'

test('compaction keeps unsealed and unreadable entries', async () => {
  const node = await runningNode()
  const client = connected(node.url)
  await (await open(client)).save('a')
  await node.state.set(`${PATH}/unsealed`, { v: 2 })
  await node.state.set(`${PATH}/sum`, {
    ...encodeCopy(Y.encodeStateAsUpdateV2(new Y.Doc())),
    sum: 1,
  })
  await node.state.set(`${PATH}/bytes`, encodeCopy(new Uint8Array([0, 200])))
  const kept = await node.state.keys(GLOB)
  await append(client, 'b', 'c')
  const { provider, errors } = await open(connected(node.url))
  expect([await provider.compact(), provider.complete]).toEqual([true, false])
  expect(errors).toEqual(Array(3).fill('SKERRY_DOCUMENT_DAMAGED'))
  expect(await node.state.keys(GLOB)).toEqual(expect.arrayContaining(kept))
  expect(await node.state.keys(GLOB)).toHaveLength(5)
  expect([...(await textAt(node))].sort().join('')).toBe('abc')
})

test('a gap makes the text incomplete, and compaction keeps the updates behind it', async () => {
  const node = await runningNode()
  await append(connected(node.url, { offline: true }), 'a', 'b', 'c')
  const first = (await node.state.list(GLOB)).at(-1)!
  await node.state.delete(first.path)
  const { provider, read } = await open(connected(node.url))
  expect([read(), provider.complete, await provider.compact()]).toEqual(['', false, true])
  await node.state.set(first.path, first.data)
  await expect.poll(() => provider.complete).toBe(true)
  expect(await textAt(node)).toBe('abc')
})

test('offline edits stay readable when the node loses the text under them', async () => {
  const [node, device] = [await runningNode(), tablet()]
  await append(await device.visit(node), 'a')
  await append(await device.start(), 'b', 'c')
  await node.state.delete(GLOB)
  await device.visit(node)
  expect(await textAt(node)).toBe('abc')
  expect(await node.state.list(GLOB, { where: { copy: true } })).toHaveLength(1)
})

test('an open editor resends an entry that the node has rolled back', async () => {
  const node = await runningNode()
  const { save } = await open(connected(node.url, { offline: true }))
  await save('a')
  const [old] = await node.state.list(GLOB)
  await save('b')
  await node.state.set(old!.path, old!.data)
  await expect.poll(() => textAt(node)).toBe('ab')
})

test.each([true, false])(
  'a refused edit is reported, and kept for a retry, with offline: %s',
  async (offline) => {
    let isLocked = false
    const write = (_: string, data: unknown) => {
      if (isLocked) throw new Error('locked')
      return data
    }
    const node = await runningNode({ filters: { [GLOB]: { write } } })
    const client = connected(node.url, { offline })
    const { save, errors, provider } = await open(client)
    await save('a')
    isLocked = true
    await expect(save('b')).rejects.toMatchObject({ code: 'SKERRY_FILTER_REFUSED' })
    expect([errors, provider.unsaved]).toEqual([['SKERRY_FILTER_REFUSED'], !offline])
    expect((await open(client)).read()).toBe(offline ? 'ab' : 'a')
    isLocked = false
    await client.sync.retry()
    await expect.poll(() => textAt(node)).toBe('ab')
  },
)

test('the edits after an oversized one arrive once that is removed and dismissed', async () => {
  const node = await runningNode({ bodyLimitBytes: 10_000 })
  const client = connected(node.url, { offline: true })
  const { save, text } = await open(client)
  await expect(save('x'.repeat(10_000))).rejects.toMatchObject({ code: 'SKERRY_DATA_TOO_LARGE' })
  await save('a')
  text.delete(0, 10_000)
  await client.sync.dismiss(GLOB, 'refused')
  await expect.poll(() => textAt(node)).toBe('a')
})

test('an encrypted device reports a wrong key, and loads with the right one', async () => {
  let byte = 1
  const device = tablet({ encryption: { key: () => new Uint8Array(32).fill(byte) } })
  await append(await device.start(), 'a')
  byte = 2
  const client = await device.start()
  const { errors, provider, read } = attach(client)
  await expect.poll(() => errors).toContain('SKERRY_ENCRYPTION_KEY_WRONG')
  byte = 1
  await client.set('other/1', 1)
  await provider.whenLoaded
  expect(read()).toBe('a')
})

test('a deletion closes open editors and later ones', async () => {
  const node = await runningNode()
  const { save, closed } = await open(connected(node.url))
  await save('a')
  const client = connected(node.url, { offline: true })
  await deleteDocument(client, PATH)
  await expect.poll(() => closed).toEqual(['SKERRY_DOCUMENT_DELETED'])
  await expect(open(client, { initial })).rejects.toMatchObject({ code: closed[0] })
  await deleteDocument(client, PATH)
  expect(await node.state.keys(GLOB)).toEqual([`${PATH}/deleted`])
})

test('a deletion refuses a path with ordinary entries, and needs no connection', async () => {
  const node = await runningNode()
  const offline = connected(NOWHERE, { offline: true })
  for (const client of [connected(node.url), offline]) {
    for (const data of [{ title: 'Paint' }, { v: 1, update: 'Painted' }, 7]) {
      await client.set('tasks/1', data)
      await expect(deleteDocument(client, 'tasks')).rejects.toThrow("it holds 'tasks/1'")
      expect(await client.list('tasks/*')).toMatchObject([{ data }])
    }
    await deleteDocument(client, PATH)
    expect(await client.list(GLOB)).toMatchObject([{ index: 'deleted' }])
  }
})

test('closing the client first makes destroy() report the unsaved edits', async () => {
  const client = connected(NOWHERE, { offline: true })
  const { type, provider, closed } = await open(client)
  type('a')
  await client.close()
  expect(closed).toEqual(['SKERRY_CLIENT_CLOSED'])
  await expect(provider.destroy()).rejects.toMatchObject({ code: closed[0] })
})

test('compaction does not publish a refused edit', async () => {
  let isLocked = false
  const write = (_: string, data: unknown) => {
    if (isLocked) throw new Error('locked')
    return data
  }
  const node = await runningNode({ filters: { [GLOB]: { write } } })
  const client = connected(node.url, { offline: true })
  await append(client, 'a', 'b')
  isLocked = true
  await expect(append(client, 'c')).rejects.toMatchObject({ code: 'SKERRY_FILTER_REFUSED' })
  isLocked = false
  expect(await (await open(client)).provider.compact()).toBe(true)
  expect(await textAt(node)).toBe('ab')
  await client.sync.retry()
  await expect.poll(() => textAt(node)).toBe('abc')
})

test('a Y.Doc is refused at a second path, but a copy of it is not', async () => {
  const node = await runningNode()
  const client = connected(node.url)
  const { doc, type, provider } = await open(client)
  type('secret')
  await provider.destroy()
  expect(() => new SkerryProvider(client, 'texts/2', doc)).toThrow(`it holds '${PATH}'`)
  const copy = new Y.Doc()
  Y.applyUpdate(copy, Y.encodeStateAsUpdate(doc))
  await new SkerryProvider(client, 'texts/2', copy).destroy()
  expect(await node.state.keys('texts/2/*')).toHaveLength(1)
})
