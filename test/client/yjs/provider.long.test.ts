import { expect, test, vi } from 'vitest'
import * as Y from 'yjs'
import { presence } from '../../../src/client.ts'
import { deleteDocument, SkerryProvider } from '../../../src/yjs.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { NOWHERE } from '../offline/tablet.ts'
import { attach, GLOB, open, PATH, textAt } from './editor.ts'
import { initial } from './provider-scene.ts'

test.each([true, false])(
  'an edit is saved by itself and reaches a reader, with offline: %s',
  async (offline) => {
    const node = await runningNode()
    const ada = attach(connected(node.url, { offline }), { saveMs: 0 })
    const [saved, synced, status, removed] = [vi.fn(), vi.fn(), vi.fn(), vi.fn()]
    ada.provider.on('saved', saved)
    ada.provider.once('synced', synced)
    ada.provider.on('status', status)
    ada.provider.on('saved', removed)
    ada.provider.off('saved', removed)
    await ada.provider.whenSynced
    const bob = await open(connected(node.url, { offline }))
    ada.type('soup')
    expect(ada.provider.unsaved).toBe(true)
    await expect.poll(() => [bob.read(), saved.mock.calls.length]).toEqual(['soup', 1])
    expect(ada.provider).toMatchObject({ unsaved: false, synced: true, complete: true })
    await Promise.all([ada.provider.destroy(), bob.provider.destroy()])
    expect(await node.state.list(GLOB)).toMatchObject([{ data: { sealed: true } }])
    expect([synced.mock.calls, removed.mock.calls]).toEqual([[[true]], []])
    expect(status).toHaveBeenLastCalledWith({ status: 'connected' })
    await expect(ada.save('late')).rejects.toMatchObject({ code: 'SKERRY_DOCUMENT_CLOSED' })
  },
)

test('a provider takes an offline client in a proxy that binds its methods', async () => {
  const node = await runningNode()
  const traced = new Proxy(connected(node.url, { offline: true }), {
    get(client, key): unknown {
      const value: unknown = Reflect.get(client, key)
      return typeof value === 'function' ? value.bind(client) : value
    },
  })
  await (await open(traced)).save('soup')
  expect((await open(connected(node.url))).read()).toBe('soup')
  const room = presence(traced, PATH, { typing: true })
  expect(room.failure).toBeUndefined()
  room.close()
})

test('a converted template is refused as initial content, and fixed bytes appear once', async () => {
  const node = await runningNode()
  const template = new Y.Doc()
  initial(template)
  const apply = (doc: Y.Doc) => Y.applyUpdate(doc, Y.encodeStateAsUpdate(template))
  expect(() => attach(connected(node.url), { initial: apply })).toThrow("another Y.Doc's client id")
  for (const dish of [' fish', ' soup']) {
    const doc = new Y.Doc()
    apply(doc)
    const { provider } = await open(connected(node.url), {}, doc)
    doc.getText('body').insert(5, dish)
    await provider.destroy()
  }
  const { doc } = await open(connected(node.url))
  expect(doc.getText('body').toJSON()).toBe('Menu: soup fish')
})

test('initial content appears once, and a reader does not store it', async () => {
  const node = await runningNode()
  const start = () => open(connected(node.url), { initial })
  const [ada, bob, reader] = await Promise.all([start(), start(), start()])
  await reader.provider.destroy()
  expect([reader.read(), await node.state.keys(GLOB)]).toEqual(['Menu:', []])
  await Promise.all([ada.save('a'), bob.save('b')])
  expect(await textAt(node)).toMatch(/^Menu:(ab|ba)$/)
})

test('the content of an attached Y.Doc is stored once', async () => {
  const [node, doc] = [await runningNode(), new Y.Doc()]
  initial(doc)
  await attach(connected(node.url), {}, doc).provider.destroy()
  await (await open(connected(node.url), {}, doc)).provider.destroy()
  expect([await textAt(node), (await node.state.keys(GLOB)).length]).toEqual(['Menu:', 1])
})

test('an editor compacts by itself at 50 entries', async () => {
  const node = await runningNode()
  const { save, provider } = await open(connected(node.url))
  for (let n = 0; n < 55; n++) await save('x'.repeat(1024))
  await provider.destroy()
  expect((await node.state.keys(GLOB)).length).toBeLessThan(10)
  expect(await textAt(node)).toHaveLength(55 * 1024)
})

test('an editor compacts again after a quota has delayed a compaction', async () => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read', 'write', 'delete'] }] })
  const node = await runningNode({ tokenFile, quota: { bytesPerDay: 1e6 } })
  const by = { name: 'ada', authenticated: true, may: () => false }
  const allowance = node.state.text.parts.quota!.allowanceOf(by)!
  const { save, provider } = await open(connected(node.url, { token: tokenOf('ada') }))
  for (let n = 0; n < 5; n++) await save('x'.repeat(1024))
  allowance.charge({ bytes: 2e6 })
  await expect(provider.compact()).rejects.toMatchObject({ code: 'SKERRY_QUOTA_EXCEEDED' })
  allowance.refund({ bytes: 2e6 })
  for (let n = 0; n < 50; n++) await save('x'.repeat(1024))
  await provider.destroy()
  expect((await node.state.keys(GLOB)).length).toBeLessThan(10)
})

test('invalid arguments are refused', async () => {
  const client = connected(NOWHERE)
  let count = 0
  const varying = (doc: Y.Doc) => doc.getText().insert(0, `${count++}`)
  for (const options of [
    { saveMs: NaN },
    { saveMs: -1 },
    { delay: 1 },
    { initial: 'a' },
    { initial: varying },
    { initial: () => 'Menu:' },
    { initial: (doc: Y.Doc) => Promise.resolve(doc).then(initial) },
  ])
    expect(() => attach(client, options as object)).toThrow(`'${Object.keys(options)[0]}'`)
  const outer = new Y.Doc()
  expect(() => attach(client, { initial: () => initial(outer) }, outer)).toThrow('its argument')
  expect(() => attach(client, initial as object)).toThrow("'options'")
  expect(() => new SkerryProvider(client, PATH, {} as Y.Doc)).toThrow('two copies of Yjs')
  for (const path of ['texts/*', '', 'texts/', undefined as never]) {
    expect(() => new SkerryProvider(client, path, new Y.Doc())).toThrow("'path'")
    await expect(deleteDocument(client, path)).rejects.toThrow("'path'")
  }
})
