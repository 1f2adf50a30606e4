import { expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import type { Permission } from '../../../src/server/tokens/permissions.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { bearer, linkToken, officeWith, shopOf, tokenOf } from '../../features/users/fleet.ts'
import { runningNode } from '../running.ts'

const history = { 'posts/*': 10 }

/** Corrects one post and deletes another. Tells of each whether the caller gets its earlier text. */
async function readEarlier(node: Server, headers = {}): Promise<boolean[]> {
  for (const path of ['posts/1', 'posts/2']) await node.state.set(path, { text: 'private' })
  await node.state.set('posts/1', { text: 'public' })
  await node.state.delete('posts/2')
  const read = async (id: number) =>
    (await fetch(`${node.url}/_skerry/history/posts/${id}`, { headers })).text()
  return [await read(1), await read(2)].map((text) => text.includes('private'))
}

const may = (verbs: string, paths = ['posts/*']) =>
  ({ verbs: verbs.split(' '), paths }) as Permission

test.each<[Permission[], boolean]>([
  [[may('read')], false],
  [[may('read delete monitor', ['**'])], false],
  [[may('history')], false],
  [[may('read'), may('history write', ['notes/*'])], false],
  [[may('read'), { ...may('write'), fields: ['likes'] }], false],
  [[may('read write')], true],
  [[may('read history')], true],
  [[may('read admin', ['**'])], true],
])('%j gets earlier versions: %s', async (rights, isShown) => {
  const tokens = [{ name: 'ada', token: tokenOf('ada'), rights }]
  const { office } = await officeWith({ tokens }, { history })
  expect(await readEarlier(office, bearer(tokenOf('ada')))).toEqual([isShown, isShown])
})

test('a reader is told that earlier versions are hidden, and the command fails', async () => {
  const { office } = await officeWith({ anonymous: [may('read', ['**'])] }, { history })
  const read = async (path: string) => (await fetch(`${office.url}/_skerry/history/${path}`)).json()
  await readEarlier(office)
  for (const path of ['posts/1', 'posts/2', 'posts/never'])
    expect(await read(path)).toHaveProperty('pastHidden', true)
  expect(await read('notes/1')).not.toHaveProperty('pastHidden')
  const { code, stdout, stderr } = await run(['history', 'posts/1', '--url', office.url])
  expect([code, stdout, stderr]).toEqual([1, '', expect.stringContaining("permission 'history'")])
})

test('a visitor without a token gets only the current version', async () => {
  const { office } = await officeWith({ anonymous: [may('read')] }, { history })
  expect(await readEarlier(office)).toEqual([false, false])
  expect(await (await fetch(`${office.url}/_skerry/history/posts/1`)).text()).toContain('public')
})

test.each<[ServerOptions, boolean]>([
  [{ openRead: ['posts/*'] }, false],
  [{ open: ['posts/*'] }, true],
])('a visitor of a static node with %j gets earlier versions: %s', async (options, isShown) => {
  const data = scratchDir()
  const writer = await runningNode({ memory: false, data, history })
  await readEarlier(writer)
  await writer.close()
  const { url } = await runningNode({ memory: false, data, history, static: true, ...options })
  const text = await (await fetch(`${url}/_skerry/history/posts/1`)).text()
  expect([text.includes('public'), text.includes('private')]).toEqual([true, isShown])
})

test('the verb counts at a follower too', async () => {
  const auditor = { name: 'ada', token: tokenOf('ada'), at: ['**'], rights: [may('read history')] }
  const { office } = await officeWith({ tokens: [auditor, linkToken('shop', 'north')] })
  const { shop } = await shopOf(office, 'shop', { history })
  expect(await readEarlier(shop, bearer(tokenOf('ada')))).toEqual([true, true])
})
