import { act, createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { effectScope } from 'vue'
import type { ClientOptions } from '../../../src/client.ts'
import * as react from '../../../src/react.ts'
import * as vue from '../../../src/vue.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { lineTo } from './tablet.ts'
import { LastingEngine } from './lasting.ts'

const opensOnlyFirst: ClientOptions['storage'] = async (name) => {
  if (name.endsWith(' 2')) throw new Error('disk I/O error')
  return new LastingEngine()
}

test.each<[string, ClientOptions]>([
  ['offline', { offline: 'app' }],
  ['if the next storage fails to open', { offline: 'app', storage: opensOnlyFirst }],
  ['without offline', {}],
])('a sign-out empties every kind of watch, %s', async (_, options) => {
  const node = await runningNode({ tokenFile: await tokenFileOf({ ada: [{ verbs: ['read'] }] }) })
  await node.state.set('notes/1', 'private')
  const line = await lineTo(node)
  let token = 'ada-0123456789abcdef'
  const client = connected(line.url, { ...options, token: () => token })
  const screen: Record<string, unknown> = {}
  client.watch('notes/*', (notes) => (screen['list'] = notes))
  client.watch('notes/1', (note) => (screen['entry'] = note))
  client.watch('notes/*').subscribe((notes) => (screen['svelte'] = notes))
  const loop = client.watch('notes/*')[Symbol.asyncIterator]()
  const inVue = effectScope().run(() => vue.useWatch(client, 'notes/*'))!.value
  vi.stubGlobal('window', { HTMLIFrameElement: class {} })
  onTestFinished(() => void vi.unstubAllGlobals())
  const root = createRoot({
    nodeType: 1,
    tagName: 'DIV',
    ownerDocument: null,
    addEventListener() {},
  })
  root.render(createElement(() => void (screen['react'] = react.useWatch(client, 'notes/*').value)))
  const shown = () => ({ ...screen, vue: inVue.value })
  const list = [{ data: 'private' }]
  await expect
    .poll(shown)
    .toMatchObject({ list, entry: list[0], svelte: list, react: list, vue: list })
  expect((await loop.next()).value).toMatchObject(list)

  token = ''
  line.cut()
  await expect
    .poll(shown)
    .toEqual({ list: [], entry: null, svelte: [], react: undefined, vue: undefined })
  expect((await loop.next()).value).toEqual([])
  vi.stubGlobal('IS_REACT_ACT_ENVIRONMENT', true)
  await act(async () => root.unmount())
})
