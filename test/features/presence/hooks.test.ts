import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { expect, test } from 'vitest'
import { effectScope, reactive, ref } from 'vue'
import { presence } from '../../../src/client.ts'
import * as react from '../../../src/react.ts'
import * as vue from '../../../src/vue.ts'
import { connected } from '../../client/connected.ts'
import { tokenOf } from '../files/scene.ts'
import { members, nodeWithUsers, ROOM } from './scene.ts'

test("Vue's usePresence follows its data, its path and the user, and leaves with its scope", async () => {
  const { node, as } = await nodeWithUsers()
  const [here, there] = [ROOM, 'there'].map((path) => presence(as('bob'), path, path))
  let name = 'ada'
  const client = connected(node.url, { token: () => tokenOf(name) })
  const [scope, path, data] = [effectScope(), ref(ROOM), reactive({ typing: false })]
  const { value, failure } = scope.run(() => vue.usePresence(client, path, data))!
  await members(here!).toEqual([['ada', { typing: false }]])
  await members(value).toEqual([['bob', ROOM]])
  data.typing = true
  await members(here!).toEqual([['ada', { typing: true }]])

  name = 'cai'
  await client.refreshUser()
  await members(here!).toEqual([['cai', { typing: true }]])
  path.value = 'bad/*'
  await members(here!).toEqual([])
  expect([value.value, failure.value?.code]).toEqual([[], 'SKERRY_CLIENT_OPTION_INVALID'])
  path.value = 'there'
  await members(there!).toEqual([['cai', { typing: true }]])
  scope.stop()
  await members(there!).toEqual([])
})

test("React's usePresence renders on a server without a client", () => {
  const Viewers = () => react.usePresence(undefined, ROOM, {}).value.length
  expect(renderToString(createElement(Viewers))).toBe('0')
})
