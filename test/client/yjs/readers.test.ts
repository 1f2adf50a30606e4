import { expect, test } from 'vitest'
import type * as Y from 'yjs'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { append, attach, GLOB, open, textAt } from './editor.ts'

const initial = (doc: Y.Doc) => doc.getText('body').insert(0, 'Menu:')

test("a reader writes nothing when its Y.Doc is attached again, as under React's StrictMode", async () => {
  const node = await runningNode()
  const client = connected(node.url)
  // With a watch that has its value already, a provider loads while it is being destroyed.
  await open(client)
  const { doc, provider } = attach(client, { initial })
  void provider.destroy()
  await (await open(client, { initial }, doc)).provider.destroy()
  void attach(client, { initial }, doc).provider.destroy()
  const last = await open(client, { initial }, doc)
  await last.provider.flush()
  expect(await node.state.keys(GLOB)).toEqual([])
  await last.save('soup')
  expect(await textAt(node)).toBe('Menu:soup')
})

test("a reader's Y.Doc is stored if it has changed since, or goes to another client", async () => {
  const [node, other] = [await runningNode(), await runningNode()]
  const client = connected(node.url)
  await append(client, 'ab')
  const [changed, moved] = [await open(client), await open(client)]
  await Promise.all([changed.provider.destroy(), moved.provider.destroy()])
  changed.text.delete(0, 1)
  await attach(client, {}, changed.doc).provider.destroy()
  await attach(connected(other.url), {}, moved.doc).provider.destroy()
  expect([await textAt(node), await textAt(other)]).toEqual(['b', 'ab'])
})

test("the removal of duplicate formatting by Yjs is no edit, but an observer's change is", async () => {
  const node = await runningNode()
  const client = connected(node.url)
  await append(client, 'abc')
  const [ada, bob] = [await open(client), await open(client)]
  for (const { text } of [ada, bob]) text.format(0, 2, { bold: true })
  await Promise.all([ada.provider.destroy(), bob.provider.destroy()])
  const before = await node.state.keys(GLOB)
  const { provider, text, read } = await open(connected(node.url))
  await provider.flush()
  expect(await node.state.keys(GLOB)).toEqual(before)

  text.observe(() => text.length > 3 && text.delete(0, 1))
  await append(client, 'd')
  await expect.poll(read).toBe('bcd')
  await provider.flush()
  expect(await textAt(node)).toBe('bcd')
})
